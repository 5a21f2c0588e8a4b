# The seven API services, and the other backend objects that the report lacks. svc-identity and svc-tokenomics are
# replaced entirely, because almost every field differs from the report.
# Ports, resources, probes, rollout, spread (none for svc-tax), pull policy: B k8s/backend/deployments/svc-*.yaml, 16 Nov.
# Three replicas each: I audit-outputs/vps2-*, 13 Dec.
# Versions: svc-identity B docs/work-records/work_record_2025-12-10.md, 10 Dec; the others as in their manifests.
# Assumed: the ServiceAccount, the security context and the ConfigMap and Secret names are those of gx.
# B is the repository gx-protocol-backend, and I is gx-infra-arch. Dates are in 2025.
---
apiVersion: v1
kind: List
items:
  - apiVersion: apps/v1
    kind: Deployment
    metadata: {name: svc-identity, namespace: backend-mainnet, labels: {app: svc-identity}}
    spec:
      replicas: 3
      strategy: &rollout {type: RollingUpdate, rollingUpdate: {maxSurge: 1, maxUnavailable: 0}}
      selector: {matchLabels: {app: svc-identity}}
      template:
        metadata: {labels: {app: svc-identity, component: api, tier: backend}}
        spec:
          <<: &pod
            serviceAccountName: service-default
            automountServiceAccountToken: false
            securityContext: {runAsNonRoot: true, runAsUser: 1000, seccompProfile: {type: RuntimeDefault}}
          affinity:
            podAntiAffinity:
              preferredDuringSchedulingIgnoredDuringExecution:
                - weight: 100
                  podAffinityTerm: {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: svc-identity}}}
          containers:
            - name: svc-identity
              image: gx-protocol/svc-identity:2.0.8
              ports: [{name: http, containerPort: 3001}]
              <<: &container
                imagePullPolicy: IfNotPresent
                envFrom: [{configMapRef: {name: backend}}, {secretRef: {name: backend}}]
                resources: {requests: {cpu: 200m, memory: 256Mi}, limits: {cpu: 1000m, memory: 512Mi}}
                startupProbe:
                  {httpGet: {path: /health, port: http}, initialDelaySeconds: 5, periodSeconds: 5, timeoutSeconds: 3, failureThreshold: 10}
                readinessProbe:
                  {httpGet: {path: /readyz, port: http}, initialDelaySeconds: 10, periodSeconds: 5, timeoutSeconds: 3, failureThreshold: 2}
                livenessProbe:
                  {httpGet: {path: /livez, port: http}, initialDelaySeconds: 30, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 3}
                securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
  - apiVersion: apps/v1
    kind: Deployment
    metadata: {name: svc-admin, namespace: backend-mainnet, labels: {app: svc-admin}}
    spec:
      replicas: 3
      strategy: *rollout
      selector: {matchLabels: {app: svc-admin}}
      template:
        metadata: {labels: {app: svc-admin, component: api, tier: backend}}
        spec:
          <<: *pod
          affinity:
            podAntiAffinity:
              preferredDuringSchedulingIgnoredDuringExecution:
                - weight: 100
                  podAffinityTerm: {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: svc-admin}}}
          containers:
            - name: svc-admin
              image: gx-protocol/svc-admin:2.0.6
              ports: [{name: http, containerPort: 3006}]
              <<: *container
  - apiVersion: apps/v1
    kind: Deployment
    metadata: {name: svc-tokenomics, namespace: backend-mainnet, labels: {app: svc-tokenomics}}
    spec:
      replicas: 3
      strategy: *rollout
      selector: {matchLabels: {app: svc-tokenomics}}
      template:
        metadata: {labels: {app: svc-tokenomics, component: api, tier: backend}}
        spec:
          <<: *pod
          affinity:
            podAntiAffinity:
              preferredDuringSchedulingIgnoredDuringExecution:
                - weight: 100
                  podAffinityTerm: {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: svc-tokenomics}}}
          containers:
            - name: svc-tokenomics
              image: gx-protocol/svc-tokenomics:2.0.6
              ports: [{name: http, containerPort: 3002}]
              # 30 days: I WORK_RECORD_2025-12-13.md, session 3
              env: [{name: PROJECTION_LAG_THRESHOLD_MS, value: "2592000000"}]
              <<: *container
  - apiVersion: apps/v1
    kind: Deployment
    metadata: {name: svc-organization, namespace: backend-mainnet, labels: {app: svc-organization}}
    spec:
      replicas: 3
      strategy: *rollout
      selector: {matchLabels: {app: svc-organization}}
      template:
        metadata: {labels: {app: svc-organization, component: api, tier: backend}}
        spec:
          <<: *pod
          affinity:
            podAntiAffinity:
              preferredDuringSchedulingIgnoredDuringExecution:
                - weight: 100
                  podAffinityTerm: {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: svc-organization}}}
          containers:
            - name: svc-organization
              image: gx-protocol/svc-organization:2.0.6
              ports: [{name: http, containerPort: 3003}]
              <<: *container
  - apiVersion: apps/v1
    kind: Deployment
    metadata: {name: svc-loanpool, namespace: backend-mainnet, labels: {app: svc-loanpool}}
    spec:
      replicas: 3
      strategy: *rollout
      selector: {matchLabels: {app: svc-loanpool}}
      template:
        metadata: {labels: {app: svc-loanpool, component: api, tier: backend}}
        spec:
          <<: *pod
          affinity:
            podAntiAffinity:
              preferredDuringSchedulingIgnoredDuringExecution:
                - weight: 100
                  podAffinityTerm: {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: svc-loanpool}}}
          containers:
            - name: svc-loanpool
              image: gx-protocol/svc-loanpool:2.0.6
              ports: [{name: http, containerPort: 3004}]
              <<: *container
  - apiVersion: apps/v1
    kind: Deployment
    metadata: {name: svc-governance, namespace: backend-mainnet, labels: {app: svc-governance}}
    spec:
      replicas: 3
      strategy: *rollout
      selector: {matchLabels: {app: svc-governance}}
      template:
        metadata: {labels: {app: svc-governance, component: api, tier: backend}}
        spec:
          <<: *pod
          affinity:
            podAntiAffinity:
              preferredDuringSchedulingIgnoredDuringExecution:
                - weight: 100
                  podAffinityTerm: {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: svc-governance}}}
          containers:
            - name: svc-governance
              image: gx-protocol/svc-governance:2.0.6
              ports: [{name: http, containerPort: 3005}]
              <<: *container
  - apiVersion: apps/v1
    kind: Deployment
    metadata: {name: svc-tax, namespace: backend-mainnet, labels: {app: svc-tax}}
    spec:
      replicas: 3
      strategy: *rollout
      selector: {matchLabels: {app: svc-tax}}
      template:
        metadata: {labels: {app: svc-tax, component: api, tier: backend}}
        spec:
          <<: *pod
          containers:
            - name: svc-tax
              image: gx-protocol/svc-tax:2.0.6
              ports: [{name: http, containerPort: 3007}]
              <<: *container
---
# B k8s/backend/services/svc-admin-nodeport.yaml, 16 Nov
apiVersion: v1
kind: Service
metadata: {name: svc-admin, namespace: backend-mainnet}
spec:
  type: NodePort
  selector: {app: svc-admin}
  ports: [{name: http, port: 3002, targetPort: 3002, nodePort: 30002}]
---
# B k8s/backend/deployments/hpa.yaml, 13 Nov
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: svc-identity-hpa, namespace: backend-mainnet}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: svc-identity}
  minReplicas: 3
  maxReplicas: 10
  metrics:
    - {type: Resource, resource: {name: cpu, target: {type: Utilization, averageUtilization: 70}}}
    - {type: Resource, resource: {name: memory, target: {type: Utilization, averageUtilization: 80}}}
  behavior:
    scaleUp:
      stabilizationWindowSeconds: 60
      policies: [{type: Percent, value: 100, periodSeconds: 60}, {type: Pods, value: 2, periodSeconds: 60}]
    scaleDown:
      stabilizationWindowSeconds: 300
      selectPolicy: Min
      policies: [{type: Percent, value: 50, periodSeconds: 60}, {type: Pods, value: 1, periodSeconds: 60}]
---
# B k8s/backend/deployments/outbox-submitter.yaml, 16 Nov
apiVersion: v1
kind: Service
metadata: {name: outbox-submitter-metrics, namespace: backend-mainnet}
spec:
  selector: {app: outbox-submitter}
  ports: [{name: metrics, port: 9090}]
---
# B k8s/backend/deployments/projector.yaml, 23 Nov
apiVersion: v1
kind: Service
metadata: {name: projector-metrics, namespace: backend-mainnet}
spec:
  selector: {app: projector}
  ports: [{name: metrics, port: 9091}]
---
# B docs/architecture/DEPLOYMENT_ARCHITECTURE.md, 16 Nov; the minimums as lowered on 17 Nov
# (B docs/reports/2025-11-17-ssl-ingress-deployment.md). Assumed: they were not raised again.
apiVersion: v1
kind: LimitRange
metadata: {name: backend-mainnet-limits, namespace: backend-mainnet}
spec:
  limits:
    - type: Container
      min: {cpu: 10m, memory: 64Mi}
      max: {cpu: "4", memory: 8Gi}
      defaultRequest: {cpu: 250m, memory: 256Mi}
      default: {cpu: 500m, memory: 512Mi}
