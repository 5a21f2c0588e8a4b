# The policies of backend-testnet, none of which allows monitoring: B docs/work-records/2025-11-19-monitoring-and-chaincode-mint.md, 19 Nov.
# The rule of allow-dns is assumed. A policy for a gateway that was not running is omitted.
# B is the repository gx-protocol-backend. Dates are in 2025.
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: default-deny-all, namespace: backend-testnet}
spec:
  podSelector: {}
  policyTypes: [Ingress, Egress]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: allow-dns, namespace: backend-testnet}
spec:
  podSelector: {}
  policyTypes: [Egress]
  egress:
    - to: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: kube-system}}}]
      ports: [{protocol: UDP, port: 53}, {protocol: TCP, port: 53}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: allow-internal-backend, namespace: backend-testnet}
spec:
  podSelector: {}
  policyTypes: [Ingress, Egress]
  ingress: [{from: [{podSelector: {}}]}]
  egress:
    - to: [{podSelector: {}}]
      ports: [{port: 5432}, {port: 6379}, {port: 9090}]
    - to: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: fabric-testnet}}}]
      ports: [{port: 7050}, {port: 7051}, {port: 7053}, {port: 7054}]
