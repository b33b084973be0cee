# Five nodes, for installations that use this overlay already. Others add nodes in the base, which
# needs no second cluster.ini. Before you apply the base again, remove the nodes 5 and 4 with
# `thole member remove`.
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
