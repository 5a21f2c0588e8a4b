# Additional database Services: B k8s/infrastructure/database/postgres-service.yaml and cache/redis-service.yaml, 16 Nov.
# B is the repository gx-protocol-backend, and I is gx-infra-arch. Dates are in 2025.
---
apiVersion: v1
kind: Service
metadata: {name: postgres-headless, namespace: backend-mainnet}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: postgres}
  ports: [{name: postgres, port: 5432}]
---
apiVersion: v1
kind: Service
metadata: {name: postgres-external, namespace: backend-mainnet}
spec:
  type: NodePort
  selector: {app: postgres}
  ports: [{name: postgres, port: 5432, nodePort: 30432}]
---
apiVersion: v1
kind: Service
metadata: {name: redis-headless, namespace: backend-mainnet}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: redis}
  ports: [{name: redis, port: 6379}]
---
apiVersion: v1
kind: Service
metadata: {name: redis-replica, namespace: backend-mainnet}
spec:
  selector: {app: redis}
  ports: [{name: redis, port: 6379}]
