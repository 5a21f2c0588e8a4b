# Three pods of Redis Sentinel: B docs/PROJECT-STATUS-V3.md, 17 Nov; their version: B docs/reports/phase1-infrastructure-completion.md, 13 Nov.
# The resources are assumed, because the manifest is not public.
# B is the repository gx-protocol-backend. Dates are in 2025.
apiVersion: apps/v1
kind: Deployment
metadata: {name: redis-sentinel, namespace: backend-mainnet}
spec:
  replicas: 3
  selector: {matchLabels: {app: redis-sentinel}}
  template:
    metadata: {labels: {app: redis-sentinel}}
    spec:
      containers:
        - name: sentinel
          image: redis:7.4.7-alpine
          ports: [{containerPort: 26379}]
          resources: {requests: {cpu: 200m, memory: 256Mi}, limits: {cpu: 200m, memory: 256Mi}}
