# Three nodes on Kubernetes 1.28 or later. Set the image below; see docs/install.md.
apiVersion: v1
kind: Service
metadata:
  name: lockstep
spec:
  clusterIP: None
  # A node is ready only after it has reached the others by their names.
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: lockstep}
  ports:
    - {name: clients, port: 7400}
    - {name: peers, port: 7500}
    - {name: http, port: 7480}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: lockstep
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: lockstep}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: lockstep
spec:
  serviceName: lockstep
  replicas: 3
  # Pod lockstep-N is node N, and node numbers begin at 1.
  ordinals: {start: 1}
  # The first start needs all nodes at once. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector:
    matchLabels: {app.kubernetes.io/name: lockstep}
  template:
    metadata:
      labels: {app.kubernetes.io/name: lockstep}
    spec:
      automountServiceAccountToken: false
      # A service named lockstepd would set variables LOCKSTEPD_*, which the node rejects.
      enableServiceLinks: false
      # At least 15 s more than shutdown-timeout.
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 7400
        runAsGroup: 7400
        fsGroup: 7400
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      # One pod per machine, if there are enough machines.
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels: {app.kubernetes.io/name: lockstep}
      containers:
        - name: lockstepd
          image: lockstep
          imagePullPolicy: IfNotPresent
          env:
            - name: LOCKSTEPD_NODE_ID
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            - {name: DOMAIN, value: "lockstep.$(NAMESPACE).svc"}
            - {name: LOCKSTEPD_CLUSTER, value: "$(NAMESPACE)"}
            # The top of a volume belongs to root, and may contain lost+found.
            - {name: LOCKSTEPD_DATA_DIR, value: /var/lib/lockstep/data}
            - {name: LOCKSTEPD_LISTEN, value: "0.0.0.0:7400"}
            - {name: LOCKSTEPD_PEER_LISTEN, value: "0.0.0.0:7500"}
            - {name: LOCKSTEPD_HTTP_LISTEN, value: "0.0.0.0:7480"}
            - name: LOCKSTEPD_PEERS
              value: >-
                1=lockstep-1.$(DOMAIN):7500/lockstep-1.$(DOMAIN):7400,
                2=lockstep-2.$(DOMAIN):7500/lockstep-2.$(DOMAIN):7400,
                3=lockstep-3.$(DOMAIN):7500/lockstep-3.$(DOMAIN):7400
            # For the command line in kubectl exec.
            - name: LOCKSTEP_ENDPOINTS
              value: lockstep-1.$(DOMAIN),lockstep-2.$(DOMAIN),lockstep-3.$(DOMAIN)
          ports:
            - {name: clients, containerPort: 7400}
            - {name: peers, containerPort: 7500}
            - {name: http, containerPort: 7480}
          # A node may read its snapshot and log for minutes.
          startupProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 2
            timeoutSeconds: 3
            failureThreshold: 900
          livenessProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 2
            timeoutSeconds: 3
          # No CPU limit: a throttled leader delays every lock.
          resources:
            requests: {cpu: 250m, memory: 1Gi}
            limits: {memory: 1Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/lockstep}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 8Gi}
