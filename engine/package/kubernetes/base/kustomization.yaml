# Three nodes with keys. docs/operating/kubernetes.md has the steps.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: thole # The addresses in cluster.ini have it too.
resources:
  # - namespace.yaml # Keep it if version 0.8.0 has installed it, or a tool may prune it: see there.
  - nodes.yaml
  # - archiver.yaml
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
