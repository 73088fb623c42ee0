# Instances without an ID or a disk, beside the replicas of kubernetes.yaml. The sample's README has the commands.
# Their label differs, so the replicas' Services, disruption budget and anti-affinity do not select them.
apiVersion: v1
kind: ConfigMap
metadata: { name: orders-clients }
data:
  CoreEngine__Replica: "none"
  CoreEngine__TransportSecurity__CertificateFile: "/tls/client.pem"
  CoreEngine__TransportSecurity__KeyFile: "/tls/client.key"
---
apiVersion: v1
kind: Service
metadata: { name: orders-clients }
spec:
  selector: { app: orders-clients }
  ports: [{ name: http, port: 80, targetPort: 8080 }]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: orders-clients }
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow # A client holds no data, so one that is not ready need not block a drain.
  selector: { matchLabels: { app: orders-clients } }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: orders-clients }
spec: # The autoscaler sets the number of pods.
  selector: { matchLabels: { app: orders-clients } }
  template:
    metadata: { labels: { app: orders-clients } }
    spec:
      terminationGracePeriodSeconds: 60
      securityContext: { runAsUser: 1654, fsGroup: 1654 }
      topologySpreadConstraints: # Not a hard rule, so that the pods of a failed node can start on the others.
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: { matchLabels: { app: orders-clients } }
      containers:
        - name: orders
          image: registry.example/orders:1
          envFrom: # The later one overrides the earlier.
            - configMapRef: { name: orders }
            - configMapRef: { name: orders-clients }
          resources:
            requests: { cpu: 250m, memory: 256Mi }
            limits: { memory: 512Mi }
          lifecycle: { preStop: { sleep: { seconds: 10 } } } # Serves until the Service has dropped the pod.
          startupProbe: { httpGet: { path: /health/live, port: 8080 }, periodSeconds: 1, failureThreshold: 60 }
          livenessProbe: { httpGet: { path: /health/live, port: 8080 }, timeoutSeconds: 5 }
          readinessProbe: { httpGet: { path: /health/ready, port: 8080 }, timeoutSeconds: 5 }
          volumeMounts: [{ name: tls, mountPath: /tls, readOnly: true }]
      volumes:
        - name: tls
          secret: # Not the replicas' secret, whose keys would let a client act as a replica.
            secretName: orders-client-tls
            defaultMode: 0440
            items:
              - { key: client.pem, path: client.pem }
              - { key: client.key, path: client.key }
              - { key: trust.pem, path: trust.pem }
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: { name: orders-clients }
spec:
  scaleTargetRef: { apiVersion: apps/v1, kind: Deployment, name: orders-clients }
  minReplicas: 2
  maxReplicas: 12
  metrics:
    - type: Resource
      resource: { name: cpu, target: { type: Utilization, averageUtilization: 70 } }
