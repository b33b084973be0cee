# Lets the nodes use io_uring, which the default seccomp profile denies from containerd 2.0 on. Only
# the pod security level `privileged` admits a container without a profile.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target: {kind: StatefulSet, name: thole}
    patch: |
      - op: add
        path: /spec/template/spec/containers/0/securityContext/seccompProfile
        value: {type: Unconfined}
