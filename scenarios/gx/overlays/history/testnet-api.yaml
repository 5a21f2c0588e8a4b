# Two more API services of testnet, with their images and pods: B docs/work-records/2025-11-19-resource-cleanup-and-image-transfer.md, 19 Nov.
# Assumed: the node, and requests that let all pods of that day fit on it.
# B is the repository gx-protocol-backend. Dates are in 2025.
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: svc-admin, namespace: backend-testnet}
spec:
  replicas: 2
  selector: {matchLabels: {app: svc-admin}}
  template:
    metadata: {labels: {app: svc-admin}}
    spec:
      nodeSelector: {kubernetes.io/hostname: srv1117946}
      containers:
        - name: svc-admin
          image: gx-protocol/svc-admin:2.0.14
          resources: {requests: {cpu: 100m, memory: 256Mi}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: svc-tokenomics, namespace: backend-testnet}
spec:
  replicas: 2
  selector: {matchLabels: {app: svc-tokenomics}}
  template:
    metadata: {labels: {app: svc-tokenomics}}
    spec:
      nodeSelector: {kubernetes.io/hostname: srv1117946}
      containers:
        - name: svc-tokenomics
          image: gx-protocol/svc-tokenomics:2.0.14
          resources: {requests: {cpu: 100m, memory: 256Mi}}
