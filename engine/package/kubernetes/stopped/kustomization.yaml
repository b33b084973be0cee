# For commands that need a stopped node. Applying it restarts no node, but a pod that is created anew
# gets its volume and a /tmp, and runs no node. The archiver pauses at once.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../cluster
patches:
  - target: {kind: StatefulSet, name: thole}
    patch: |
      - {op: add, path: /spec/updateStrategy, value: {type: OnDelete, rollingUpdate: null}}
  - target: {kind: StatefulSet|Deployment, name: thole|thole-archive}
    patch: |
      - {op: add, path: /spec/template/spec/containers/0/command, value: [sleep, infinity]}
      - {op: remove, path: /spec/template/spec/containers/0/args}
      - {op: add, path: /spec/template/spec/terminationGracePeriodSeconds, value: 1}
      - {op: add, path: /spec/template/spec/volumes/-, value: {name: tmp, emptyDir: {}}}
      - op: add
        path: /spec/template/spec/containers/0/volumeMounts/-
        value: {name: tmp, mountPath: /tmp}
