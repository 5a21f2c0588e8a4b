# Users entered through a single ingress-nginx pod. Nginx on the hosts was only planned. Apache held their ports 80 and
# 443 and served nothing (I audit-outputs/vps3-*, vps5-*, 13 Dec).
# B is the repository gx-protocol-backend, and I is gx-infra-arch. Dates are in 2025.
---
# B k8s/ingress/backend-ingress.yaml, 17 Nov
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: gx-backend-ingress
  namespace: backend-mainnet
  annotations:
    nginx.ingress.kubernetes.io/limit-rps: "100"
    nginx.ingress.kubernetes.io/limit-burst-multiplier: "5"
    nginx.ingress.kubernetes.io/proxy-connect-timeout: "300"
    nginx.ingress.kubernetes.io/proxy-read-timeout: "300"
spec:
  ingressClassName: nginx
  rules:
    - host: api.gxcoin.example
      http:
        paths:
          - {path: /api/v1/auth, pathType: Prefix, backend: {service: {name: svc-identity, port: {number: 3001}}}}
          - {path: /api/v1/users, pathType: Prefix, backend: {service: {name: svc-identity, port: {number: 3001}}}}
          - {path: /api/v1/admin, pathType: Prefix, backend: {service: {name: svc-admin, port: {number: 3002}}}}
          - {path: /api/v1/wallets, pathType: Prefix, backend: {service: {name: svc-tokenomics, port: {number: 3003}}}}
          - {path: /api/v1/transactions, pathType: Prefix, backend: {service: {name: svc-tokenomics, port: {number: 3003}}}}
          - {path: /api/v1/balances, pathType: Prefix, backend: {service: {name: svc-tokenomics, port: {number: 3003}}}}
          - {path: /api/v1/organizations, pathType: Prefix, backend: {service: {name: svc-organization, port: {number: 3004}}}}
          - {path: /api/v1/loans, pathType: Prefix, backend: {service: {name: svc-loanpool, port: {number: 3005}}}}
          - {path: /api/v1/proposals, pathType: Prefix, backend: {service: {name: svc-governance, port: {number: 3006}}}}
          - {path: /api/v1/votes, pathType: Prefix, backend: {service: {name: svc-governance, port: {number: 3006}}}}
          - {path: /api/v1/fees, pathType: Prefix, backend: {service: {name: svc-tax, port: {number: 3007}}}}
          - {path: /api/v1/velocity-tax, pathType: Prefix, backend: {service: {name: svc-tax, port: {number: 3007}}}}
---
# Assumed: no such policy is public, but user requests did succeed on this route
# (B docs/operations/INFRASTRUCTURE_FIXES_2025-11-25.md, 25 Nov).
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: api-from-ingress, namespace: backend-mainnet}
spec:
  podSelector: {matchLabels: {component: api}}
  policyTypes: [Ingress]
  ingress:
    - from: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: ingress-nginx}}}]
      ports: [{protocol: TCP, port: 3001, endPort: 3007}]
