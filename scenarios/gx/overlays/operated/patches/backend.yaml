# Differences in the backend's Services, configuration and workers.
# B is the repository gx-protocol-backend, and I is gx-infra-arch. Dates are in 2025.
---
# Neither svc-wallet nor api-gateway ran: I audit-outputs/vps2-*, 13 Dec.
apiVersion: apps/v1
kind: Deployment
metadata: {name: svc-wallet, namespace: backend-mainnet}
$patch: delete
---
apiVersion: v1
kind: Service
metadata: {name: svc-wallet, namespace: backend-mainnet}
$patch: delete      # I audit-outputs/vps2-*, 13 Dec
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: api-gateway, namespace: backend-mainnet}
$patch: delete      # I audit-outputs/vps2-*, 13 Dec
---
apiVersion: v1
kind: Service
metadata: {name: api-gateway, namespace: backend-mainnet}
$patch: delete      # I audit-outputs/vps2-*, 13 Dec
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: api-gateway, namespace: backend-mainnet}
$patch: delete      # I audit-outputs/vps2-*, 13 Dec
---
# Deleting it is chosen, not recorded: it allows Nginx on the hosts, which was not running; see objects/entry.yaml.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: api-from-nodes, namespace: backend-mainnet}
$patch: delete
---
# B docs/reports/2025-11-17-ssl-ingress-deployment.md, 17 Nov
apiVersion: v1
kind: Service
metadata: {name: ingress-nginx-controller, namespace: ingress-nginx}
spec: {type: LoadBalancer}
---
# Every Service targets its own port: B k8s/backend/services/svc-*-nodeport.yaml, 16 Nov. Only the pods of svc-identity
# and svc-tax declare and probe that port. The other Services of gx match the records.
apiVersion: v1
kind: Service
metadata: {name: svc-tokenomics, namespace: backend-mainnet}
spec:
  ports: [{port: 3003, targetPort: 3003}]
---
# The only configured Fabric address is that of peer0-org1: B k8s/backend/config/backend-config.yaml, 13 Nov.
apiVersion: v1
kind: ConfigMap
metadata: {name: backend, namespace: backend-mainnet}
data:
  PROJECTION_LAG_THRESHOLD_MS: "31536000000"    # a year: B docs/operations/INFRASTRUCTURE_FIXES_2025-11-25.md, 25 Nov
  FABRIC_ORDERERS: null
  FABRIC_CA: null
---
# B k8s/backend/deployments/outbox-submitter.yaml, 16 Nov
apiVersion: apps/v1
kind: Deployment
metadata: {name: outbox-submitter, namespace: backend-mainnet}
spec:
  replicas: 1                      # I audit-reports/INFRASTRUCTURE_AUDIT_REPORT.md, 13 Dec
  strategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 1, maxUnavailable: 0}}
  template:
    metadata: {labels: {component: worker, tier: backend}}
    spec:
      priorityClassName: null
      affinity:
        nodeAffinity: null
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm: {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: outbox-submitter}}}
      containers:
        - name: outbox-submitter
          image: gx-protocol/outbox-submitter:2.0.8      # it ran on 14 Dec (I WORK_RECORD_2025-12-14.md); assumed: also on 13 Dec
          imagePullPolicy: IfNotPresent
          # A default in its code, made explicit for the port: B workers/outbox-submitter/src/index.ts, 10 Dec
          env: [{name: FABRIC_ORG2_PEER_ENDPOINT, value: "peer0-org2.fabric.svc.cluster.local:7051"}]
          resources: {requests: {cpu: 250m, memory: 512Mi}, limits: {memory: 1Gi}}
          startupProbe: null
          readinessProbe:
            {$patch: replace, httpGet: {path: /health, port: 9090}, initialDelaySeconds: 10, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 2}
          livenessProbe:
            {$patch: replace, httpGet: {path: /health, port: 9090}, initialDelaySeconds: 30, periodSeconds: 30, timeoutSeconds: 5, failureThreshold: 3}
---
# B k8s/backend/deployments/projector.yaml, 23 Nov
apiVersion: apps/v1
kind: Deployment
metadata: {name: projector, namespace: backend-mainnet}
spec:
  replicas: 1
  strategy: {type: Recreate}
  template:
    metadata: {labels: {component: worker, tier: backend}}
    spec:
      priorityClassName: null
      affinity: null
      terminationGracePeriodSeconds: 60
      containers:
        - name: projector
          image: gx-protocol/projector:2.0.8      # B docs/work-records/work_record_2025-12-11.md, 11 Dec
          imagePullPolicy: IfNotPresent
          ports: [{containerPort: 9090, $patch: delete}, {name: metrics, containerPort: 9091}]
          resources: {limits: {cpu: 2000m}}
          startupProbe: null
          readinessProbe:
            {$patch: replace, httpGet: {path: /health, port: 9091}, initialDelaySeconds: 30, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 3}
          livenessProbe:
            {$patch: replace, httpGet: {path: /health, port: 9091}, initialDelaySeconds: 60, periodSeconds: 30, timeoutSeconds: 5, failureThreshold: 5}
---
# The plan has the same quota as gx (B docs/architecture/DEPLOYMENT_ARCHITECTURE.md, 16 Nov). The 29 pods that ran on 13
# Dec have CPU limits totalling 33, so its limit of 32 cannot have applied. Assumed: no quota on CPU limits.
apiVersion: v1
kind: ResourceQuota
metadata: {name: backend-mainnet, namespace: backend-mainnet}
spec:
  hard: {limits.cpu: null}
