# Five nodes, for a new cluster or one of three. To shrink again, first remove the nodes 5 and 4
# with `thole member remove`.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../base # Or ../io-uring.
replicas:
  - {name: thole, count: 5}
configMapGenerator:
  - name: thole
    behavior: replace
    files: [cluster.ini]
    options:
      disableNameSuffixHash: true
