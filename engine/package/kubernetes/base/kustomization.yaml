# Three nodes with keys. Change the settings here, and apply ../install.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: thole # The addresses in cluster.ini have it too.
resources:
  - namespace.yaml # ../install leaves it out. That file says why it is listed here.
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
