# Lets the nodes use io_uring, which the default seccomp profile denies from containerd 2.0 on.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../base
patches:
  # Only this level admits a container without a profile. ../install leaves your namespace as it
  # is, so that namespace must enforce no stricter level.
  - target: {kind: Namespace}
    patch: |
      - op: replace
        path: /metadata/labels/pod-security.kubernetes.io~1enforce
        value: privileged
  - target: {kind: StatefulSet, name: thole}
    patch: |
      - op: add
        path: /spec/template/spec/containers/0/securityContext/seccompProfile
        value: {type: Unconfined}
