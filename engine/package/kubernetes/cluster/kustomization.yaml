# Three nodes with keys. No folder may list the namespace or a claim: `kubectl delete -k` and tools
# that prune would delete the records in them.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: thole # The addresses in cluster.ini have it too.
resources:
  - nodes.yaml
  # - archiver.yaml
components:
  # - ../one-machine
  # - ../allow-io-uring
images:
  - name: thole
    newName: thole # The image that you have built, with its registry.
    newTag: latest
configMapGenerator:
  - name: thole
    files: [cluster.ini]
    options:
      # Clients can mount it by its name, and a new node restarts no other.
      disableNameSuffixHash: true
