# For a trial: lets voters share a machine. Its failure can then lose acknowledged records.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target: {kind: StatefulSet, name: thole}
    patch: |
      - {op: remove, path: /spec/template/spec/affinity/podAntiAffinity}
