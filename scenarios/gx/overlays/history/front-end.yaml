# The web front end, with the label `tier: api` that fixed the incident: I WORK_RECORD_2025-12-25.md, 25 Dec.
# The policy: I k8s/mainnet/messaging/network-policy.yaml, 25 Dec.
# Assumed: one replica, port 3000, its resources, the host name, and that its image is in a registry.
# B is the repository gx-protocol-backend, and I is gx-infra-arch. Dates are in 2025.
apiVersion: apps/v1
kind: Deployment
metadata: {name: gx-wallet-frontend, namespace: backend-mainnet}
spec:
  selector: {matchLabels: {app: gx-wallet-frontend}}
  template:
    metadata: {labels: {app: gx-wallet-frontend, tier: api}}
    spec:
      containers:
        - name: frontend
          image: gx-wallet-frontend:mainnet-messaging
          ports: [{name: http, containerPort: 3000}]
          resources: {requests: {cpu: 100m, memory: 256Mi}, limits: {cpu: 500m, memory: 512Mi}}
---
apiVersion: v1
kind: Service
metadata: {name: gx-wallet-frontend, namespace: backend-mainnet}
spec:
  selector: {app: gx-wallet-frontend}
  ports: [{name: http, port: 3000}]
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: gx-wallet-frontend, namespace: backend-mainnet}
spec:
  ingressClassName: nginx
  rules:
    - host: wallet.example.com
      http:
        paths: [{path: /, pathType: Prefix, backend: {service: {name: gx-wallet-frontend, port: {number: 3000}}}}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: allow-ingress-to-services, namespace: backend-mainnet}
spec:
  podSelector: {matchLabels: {tier: api}}
  policyTypes: [Ingress]
  ingress:
    - from:
        - namespaceSelector:
            matchExpressions: [{key: kubernetes.io/metadata.name, operator: In, values: [ingress-nginx, backend-mainnet]}]
      ports: [{protocol: TCP, port: 3000, endPort: 3008}]
