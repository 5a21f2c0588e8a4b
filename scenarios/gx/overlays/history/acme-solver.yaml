# The cert-manager pod that solves a challenge. Requests and memory limit: B docs/reports/2025-11-17-ssl-ingress-deployment.md, 17 Nov.
# Assumed: the image, port and CPU limit, and a Deployment in place of cert-manager, which keeps recreating the pod.
# B is the repository gx-protocol-backend. Dates are in 2025.
apiVersion: apps/v1
kind: Deployment
metadata: {name: cm-acme-http-solver, namespace: backend-mainnet}
spec:
  selector: {matchLabels: {app: cm-acme-http-solver}}
  template:
    metadata: {labels: {app: cm-acme-http-solver}}
    spec:
      containers:
        - name: acmesolver
          image: quay.io/jetstack/cert-manager-acmesolver:v1.19.1
          ports: [{containerPort: 8089}]
          resources: {requests: {cpu: 10m, memory: 64Mi}, limits: {cpu: 100m, memory: 64Mi}}
