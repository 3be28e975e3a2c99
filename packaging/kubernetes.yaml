# Three nodes in three zones: see docs/kubernetes.md. Needs Kubernetes 1.28 or newer.
apiVersion: v1
kind: Service
metadata:
  name: zonemq
spec:
  # For clients: http://zonemq:9324
  selector: { app: zonemq }
  ports: [{ name: api, port: 9324 }]
---
apiVersion: v1
kind: Service
metadata:
  name: zonemq-nodes
spec:
  # Gives each node a name, also before it is ready: the nodes need each other for that.
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: zonemq }
  ports: [{ name: peer, port: 9424 }]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: zonemq
spec:
  # Two of three nodes are a majority.
  maxUnavailable: 1
  selector: { matchLabels: { app: zonemq } }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: zonemq
spec:
  serviceName: zonemq-nodes
  replicas: 3
  # The pods are zonemq-1 to zonemq-3, and start together.
  ordinals: { start: 1 }
  podManagementPolicy: Parallel
  # After a change, run kubernetes-rollout.sh. A RollingUpdate would stop zonemq-3 even while another pod is not ready,
  # because it ignores the disruption budget. `null` removes its settings from a StatefulSet that already exists.
  updateStrategy: { type: OnDelete, rollingUpdate: null }
  selector: { matchLabels: { app: zonemq } }
  template:
    metadata:
      labels: { app: zonemq }
    spec:
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          # With fewer zones, pods stay pending. Otherwise two nodes would share a zone, although their names differ.
          minDomains: 3
          whenUnsatisfiable: DoNotSchedule
          labelSelector: { matchLabels: { app: zonemq } }
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector: { matchLabels: { app: zonemq } }
      # The variables for a service named zonemq would begin with ZONEMQ_, like settings.
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: { type: RuntimeDefault }
      terminationGracePeriodSeconds: 30
      containers:
        - name: zonemq
          image: zonemq
          args: [node]
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
          env:
            - name: ZONEMQ_ID
              valueFrom: { fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" } }
            - name: ZONEMQ_MEMBERS
              value: >-
                1=a@zonemq-1.zonemq-nodes:9324/zonemq-1.zonemq-nodes:9424,2=b@zonemq-2.zonemq-nodes:9324/zonemq-2.zonemq-nodes:9424,3=c@zonemq-3.zonemq-nodes:9324/zonemq-3.zonemq-nodes:9424
            - { name: ZONEMQ_BOOTSTRAP, value: "false" }
            # This can stay if node 1 loses its volume: it creates a cluster only if all nodes answer that they are empty.
            - { name: ZONEMQ_BOOTSTRAP_ON, value: "1" }
            - { name: ZONEMQ_CLUSTER_KEY, value: /key/cluster.key }
            # Enough for five million waiting messages. Unlike a limit, it throttles sends and kills no node.
            # If you add a memory limit, remove this variable: the budget then follows the limit.
            - { name: ZONEMQ_MEMORY_BUDGET, value: 2GiB }
            # The image serves clients over IPv4. If your pods have IPv6 addresses, add:
            # - { name: ZONEMQ_LISTEN, value: "[::]:9324" }
            # Prometheus can read /metrics only from these networks. Name that of your pods:
            # - { name: ZONEMQ_METRICS_FROM, value: 10.0.0.0/8 }
            # Time for the service to stop sending requests to a pod that terminates.
            - { name: ZONEMQ_SHUTDOWN_DELAY, value: 5s }
          ports:
            - { name: api, containerPort: 9324 }
            - { name: peer, containerPort: 9424 }
          startupProbe:
            httpGet: { path: /health/live, port: api }
            periodSeconds: 1
            failureThreshold: 300
          readinessProbe:
            httpGet: { path: /health, port: api }
            periodSeconds: 2
          livenessProbe:
            httpGet: { path: /health/live, port: api }
            periodSeconds: 10
            failureThreshold: 6
          resources:
            requests: { cpu: 500m, memory: 512Mi }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: key, mountPath: /key, readOnly: true }
      volumes:
        - name: key
          secret: { secretName: zonemq, defaultMode: 0440 }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 10Gi } }
