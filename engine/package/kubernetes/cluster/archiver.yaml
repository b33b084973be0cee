# Copies the log to the volume of ../archive-claim.yaml. kustomization.yaml must list this file.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: thole-archive
spec:
  replicas: 1
  strategy:
    type: Recreate # A folder has one archiver.
  selector:
    matchLabels:
      app.kubernetes.io/name: thole-archive
  template:
    metadata:
      labels:
        app.kubernetes.io/name: thole-archive
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 7001
        runAsGroup: 7001
        fsGroup: 7001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: archiver
          image: thole
          imagePullPolicy: IfNotPresent
          args: [archive, write, /var/lib/thole/archive, --every, 10s]
          resources:
            requests: {cpu: 50m, memory: 128Mi}
            limits: {memory: 256Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: config, mountPath: /etc/thole, readOnly: true}
            - {name: archive, mountPath: /var/lib/thole}
      volumes:
        - name: config
          projected:
            defaultMode: 0440
            sources:
              - configMap: {name: thole}
              - secret: {name: thole-keys}
        - name: archive
          persistentVolumeClaim: {claimName: thole-archive}
