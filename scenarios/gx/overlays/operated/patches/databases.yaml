# Differences in the backend's PostgreSQL and Redis.
# Assumed: one pod per node is only preferred. The operator's manifests require it, but two pods of each shared srv1117946
# (I audit-outputs/vps4-*, 13 Dec), and after postgres-0 was deleted it ran there again next to postgres-1
# (B docs/work-records/2025-11-17_infrastructure_distribution_analysis.md, 17 Nov). The scheduler never violates a
# required rule, so the live objects differed from the manifests.
# B is the repository gx-protocol-backend, and I is gx-infra-arch. Dates are in 2025.
---
# B k8s/infrastructure/database/postgres-statefulset.yaml, 16 Nov
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: postgres, namespace: backend-mainnet}
spec:
  serviceName: postgres-headless
  template:
    spec:
      priorityClassName: null
      terminationGracePeriodSeconds: 30
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution: null
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm: {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: postgres}}}
      containers:
        - name: postgres
          image: postgres:15-alpine
          startupProbe: null
          readinessProbe: {initialDelaySeconds: 5, timeoutSeconds: 3, failureThreshold: 3}
          livenessProbe: {initialDelaySeconds: 30, periodSeconds: 10, timeoutSeconds: 5, terminationGracePeriodSeconds: null}
---
# One address for all three: B k8s/infrastructure/database/postgres-service.yaml, 16 Nov. The backend calls postgres-primary
# (I WORK_RECORD_2025-12-13.md, session 9), which is postgres-0 in that manifest, as in gx.
apiVersion: v1
kind: Service
metadata: {name: postgres, namespace: backend-mainnet}
spec:
  clusterIP: null
  sessionAffinity: ClientIP
---
# B k8s/infrastructure/cache/redis-statefulset.yaml, 16 Nov
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: redis, namespace: backend-mainnet}
spec:
  serviceName: redis-headless
  template:
    spec:
      priorityClassName: null
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm: {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: redis}}}
      containers:
        - name: redis
          image: redis:7-alpine
          # B k8s/infrastructure/cache/redis-config.yaml, 16 Nov
          args: [redis-server, --appendonly, "yes", --save, "900 1 300 10 60 10000", --maxmemory, 1500mb, --dir, /data]
          resources: {limits: {cpu: 1000m, memory: 2Gi}}
          startupProbe: null
          readinessProbe: {initialDelaySeconds: 5, timeoutSeconds: 3, failureThreshold: 3}
          livenessProbe: {initialDelaySeconds: 30, periodSeconds: 10, timeoutSeconds: 5, terminationGracePeriodSeconds: null}
---
# B k8s/infrastructure/cache/redis-service.yaml, 16 Nov
apiVersion: v1
kind: Service
metadata: {name: redis, namespace: backend-mainnet}
spec:
  clusterIP: null
  sessionAffinity: ClientIP
