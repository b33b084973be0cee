# The archiver's volume. Make it with `kubectl create`, and list it in no kustomization: it may hold
# the only copy of old records.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: thole-archive
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 1Gi}
