# Gives each pod a name. A Service with an address of its own would keep sending to a former pod.
apiVersion: v1
kind: Service
metadata:
  name: thole
  labels:
    app.kubernetes.io/name: thole
spec:
  clusterIP: None
  ipFamilyPolicy: PreferDualStack # The name then has the same addresses as in the pod's /etc/hosts.
  publishNotReadyAddresses: true # A pod is ready only after the leader has reached it.
  selector:
    app.kubernetes.io/name: thole
  ports:
    - {name: frames, port: 7001, protocol: UDP}
    - {name: lifelines, port: 7001, protocol: TCP}
    - {name: metrics, port: 9701, protocol: TCP}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: thole
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: thole
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: thole
  labels:
    app.kubernetes.io/name: thole
spec:
  serviceName: thole
  replicas: 3 # Before you lower it, remove the nodes with `thole member remove`.
  ordinals:
    start: 1 # The pod thole-N is node N.
  podManagementPolicy: Parallel # No pod is ready before a majority runs.
  selector:
    matchLabels:
      app.kubernetes.io/name: thole
  template:
    metadata:
      labels:
        app.kubernetes.io/name: thole
      annotations:
        kubectl.kubernetes.io/default-container: node
        prometheus.io/scrape: "true"
        prometheus.io/port: "9701"
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false # Their variables would begin with THOLE_.
      securityContext:
        runAsNonRoot: true
        runAsUser: 7001
        runAsGroup: 7001
        fsGroup: 7001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          # Two voters on one machine are no two copies. A trial needs ../one-machine.
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: thole
      containers:
        - name: node
          image: thole
          imagePullPolicy: IfNotPresent
          args: [start, --node, auto, --format, --join, --io, auto, --new-log-if, /etc/thole/new-log]
          readinessProbe:
            exec:
              command: [thole, check, --node, auto]
            periodSeconds: 2
            timeoutSeconds: 10
            failureThreshold: 2 # One probe may fall into an election.
          resources:
            requests: {cpu: 250m, memory: 256Mi}
            limits: {memory: 512Mi} # The probe and `kubectl exec` share it with the node.
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: config, mountPath: /etc/thole, readOnly: true}
            - {name: log, mountPath: /var/lib/thole}
        - name: metrics
          image: thole
          imagePullPolicy: IfNotPresent
          args: [metrics, --node, auto, --listen, ":9701"]
          ports:
            - {name: metrics, containerPort: 9701}
          resources:
            requests: {cpu: 10m, memory: 128Mi}
            limits: {memory: 128Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: config, mountPath: /etc/thole, readOnly: true}
      volumes:
        - name: config
          projected:
            defaultMode: 0440 # thole refuses a key file that other users can read.
            sources:
              - configMap: {name: thole}
              - secret: {name: thole-keys}
              # It exists only during the first start, and while you add groups.
              - configMap: {name: thole-new-log, optional: true}
  volumeClaimTemplates:
    - metadata:
        name: log
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 1Gi}
