# The policies of backend-testnet, of which none admits monitoring: B docs/work-records/2025-11-19-monitoring-and-chaincode-mint.md, 19 Nov.
# chosen: the rule of allow-dns. Left out: one for a gateway that did not run.
# B is the repository gx-protocol-backend; dates are of 2025.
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
