# The pod's name selects the replica: orders-0 is replica 1.
# Applying this file restarts no pod. See docs/operations/systemd-and-kubernetes.md for how to roll a change out.
apiVersion: v1
kind: ConfigMap
metadata: { name: orders }
data:
  ASPNETCORE_URLS: "http://*:8080"
  CoreEngine__Cluster: "orders"
  CoreEngine__Replicas: "3"
  CoreEngine__Address: "orders-{n}.orders-peers:7101"
  # For clients.yaml. A service that does not call AllowClients() refuses to start with it.
  # CoreEngine__ClientAddress: "orders-{n}.orders-peers:7102"
  CoreEngine__Directory: "/data/orders"
  CoreEngine__Backups__Directory: "/backups/orders"
  CoreEngine__TransportSecurity__CertificateFile: "/tls/replica-{id}.pem"
  CoreEngine__TransportSecurity__KeyFile: "/tls/replica-{id}.key"
  CoreEngine__TransportSecurity__TrustFile: "/tls/trust.pem"
---
apiVersion: v1
kind: Service
metadata: { name: orders-peers }
spec:
  clusterIP: None
  publishNotReadyAddresses: true # Replicas must find each other before they are ready.
  selector: { app: orders }
  ports: [{ name: peer, port: 7101 }, { name: client, port: 7102 }]
---
apiVersion: v1
kind: Service
metadata: { name: orders }
spec:
  selector: { app: orders }
  ports: [{ name: http, port: 80, targetPort: 8080 }]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: orders }
spec:
  maxUnavailable: 1
  selector: { matchLabels: { app: orders } }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: orders }
spec:
  serviceName: orders-peers
  replicas: 3 # Raise it with CoreEngine__Replicas. Lower it only after the last pods have been retired.
  podManagementPolicy: Parallel # One pod alone never becomes ready.
  # With Parallel, a rolling update restarts a pod although another one is down, which takes the quorum away.
  updateStrategy: { type: OnDelete }
  selector: { matchLabels: { app: orders } }
  template:
    metadata: { labels: { app: orders } }
    spec:
      terminationGracePeriodSeconds: 60
      securityContext: { runAsUser: 1654, fsGroup: 1654, fsGroupChangePolicy: OnRootMismatch }
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - { topologyKey: kubernetes.io/hostname, labelSelector: { matchLabels: { app: orders } } }
      containers:
        - name: orders
          image: registry.example/orders:1
          envFrom:
            - configMapRef: { name: orders }
            - secretRef: { name: orders-admin } # Holds AdminPassword.
          # The engine derives its memory budget from the limit. There is no CPU limit, because throttling delays
          # heartbeats.
          resources:
            requests: { cpu: 500m, memory: 1Gi }
            limits: { memory: 1Gi }
          lifecycle: { preStop: { sleep: { seconds: 10 } } } # Serves until the Service has dropped the pod.
          startupProbe: { httpGet: { path: /health/live, port: 8080 }, periodSeconds: 5, failureThreshold: 120 }
          livenessProbe: { httpGet: { path: /health/live, port: 8080 }, timeoutSeconds: 5 }
          readinessProbe: { httpGet: { path: /health/ready, port: 8080 }, timeoutSeconds: 5 }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: backups, mountPath: /backups }
            - { name: tls, mountPath: /tls, readOnly: true }
      volumes: [{ name: tls, secret: { secretName: orders-tls, defaultMode: 0440 } }]
  volumeClaimTemplates:
    - metadata: { name: data }
      spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 10Gi } } }
    - metadata: { name: backups } # Give it a storage class that does not fail with the data's.
      spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 50Gi } } }
