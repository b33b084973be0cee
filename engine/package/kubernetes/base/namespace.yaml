# An installation of version 0.8.0 applies this folder, and owns its namespace. A tool that prunes
# would delete that namespace with all logs if this file were missing. `kubectl delete -k` of this
# folder deletes it too. To end both, apply this file once, which stops Argo CD and Flux from
# pruning, and run these commands for `kubectl apply --prune`. From then on, apply ../install.
#
#     kubectl annotate namespace thole kubectl.kubernetes.io/last-applied-configuration-
#     kubectl label namespace thole applyset.kubernetes.io/part-of-
apiVersion: v1
kind: Namespace
metadata:
  name: thole
  labels:
    pod-security.kubernetes.io/enforce: restricted
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
