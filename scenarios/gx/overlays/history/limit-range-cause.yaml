# The minimum requests of a backend container and pod: B docs/reports/2025-11-17-ssl-ingress-deployment.md, 17 Nov.
# B is the repository gx-protocol-backend. Dates are in 2025.
apiVersion: v1
kind: LimitRange
metadata: {name: backend-mainnet-limits, namespace: backend-mainnet}
spec:
  limits:
    - {type: Container, min: {cpu: 100m, memory: 128Mi}}
    - {type: Pod, min: {cpu: 200m, memory: 256Mi}}
