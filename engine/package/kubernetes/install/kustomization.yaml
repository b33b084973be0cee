# What a new installation applies: everything but the Namespace. So `apply` does not change your
# namespace, and `delete` does not delete it. docs/operating/kubernetes.md has the steps.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../base # Or ../io-uring.
patches:
  - target: {kind: Namespace}
    patch: '{$patch: delete, apiVersion: v1, kind: Namespace, metadata: {name: thole}}'
