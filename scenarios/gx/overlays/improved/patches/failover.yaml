# Failover for Redis, the ledger's gateway and the backend's CA. PostgreSQL's is in ../../failover/patroni-patches.yaml.
---
# One Sentinel beside each Redis, on three different nodes, so that a majority survives any node failure.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: redis, namespace: backend-mainnet}
spec:
  template:
    metadata: {labels: {application: sentinel}}
    spec:
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: redis}}}
      containers:
        - name: redis
        - name: sentinel
          image: redis:7
          args: [redis-sentinel, /data/sentinel.conf]
          ports: [{name: sentinel, containerPort: 26379}]
          resources: {requests: {cpu: 100m, memory: 128Mi}, limits: {cpu: 200m, memory: 256Mi}}      # assumed
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts: [{name: redis-data, mountPath: /data}]
---
# The Service follows the master instead of redis-0.
apiVersion: v1
kind: Service
metadata: {name: redis-master, namespace: backend-mainnet}
spec:
  selector: {statefulset.kubernetes.io/pod-name: null, role: master}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: backend, namespace: backend-mainnet}
data: {FABRIC_EVENT_PEER: "gateway-org1.fabric.svc.cluster.local:7051"}
---
# The backend enrols users at ca-org1. Its two servers share a database, and need the same signing key.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: ca-org1, namespace: fabric}
spec:
  replicas: 2
  template:
    spec:
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {ca: ca-org1}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: ca-postgres, namespace: fabric}
spec:
  replicas: 2
  template:
    metadata: {labels: {application: patroni}}
    spec:
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: ca-postgres}}}
---
apiVersion: v1
kind: Service
metadata: {name: ca-postgres, namespace: fabric}
spec:
  selector: {role: primary}
