# Only for the kustomization.yaml of version 0.8.0, which lists this file. While it does,
# `kubectl delete -k` deletes the namespace with all that is in it. But a tool that prunes deletes the
# namespace when that line goes. So apply this file once, which stops Argo CD and Flux from that, and
# run these commands for `kubectl apply --prune`. Only then remove the line.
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
