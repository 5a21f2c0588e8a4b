# Devnet NetworkPolicies (§2.1). Devnet is isolated from production, and otherwise like testnet.
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: default-deny, namespace: fabric-devnet}
spec:
  podSelector: {}
  policyTypes: [Ingress, Egress]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: dns, namespace: fabric-devnet}
spec:
  podSelector: {}
  policyTypes: [Egress]
  egress:
    - to:
        - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: kube-system}}
          podSelector: {matchLabels: {k8s-app: kube-dns}}
      ports: [{protocol: UDP, port: 53}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: internal, namespace: fabric-devnet}
spec:                              # only isolation is documented (§2.1); assumed: all internal traffic is allowed
  podSelector: {}
  policyTypes: [Ingress, Egress]
  ingress: [{from: [{podSelector: {}}]}]
  egress: [{to: [{podSelector: {}}]}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: orderer-from-backend, namespace: fabric-devnet}
spec:
  podSelector: {matchLabels: {app: orderer}}
  policyTypes: [Ingress]
  ingress:
    - from: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: backend-devnet}}}]
      ports: [{protocol: TCP, port: 7050}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: peer-from-backend, namespace: fabric-devnet}
spec:
  podSelector: {matchLabels: {app: peer}}
  policyTypes: [Ingress]
  ingress:
    - from: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: backend-devnet}}}]
      ports: [{protocol: TCP, port: 7051}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: ca-from-backend, namespace: fabric-devnet}
spec:
  podSelector: {matchLabels: {app: ca}}
  policyTypes: [Ingress]
  ingress:
    - from: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: backend-devnet}}}]
      ports: [{protocol: TCP, port: 7054}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: metrics, namespace: fabric-devnet}
spec:                              # §2.1: monitoring covers all environments
  podSelector: {matchExpressions: [{key: app, operator: In, values: [orderer, peer]}]}
  policyTypes: [Ingress]
  ingress:
    - from:
        - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}
          podSelector: {matchLabels: {app: prometheus}}
      ports: [{protocol: TCP, port: 9443}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: default-deny, namespace: backend-devnet}
spec:
  podSelector: {}
  policyTypes: [Ingress, Egress]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: dns, namespace: backend-devnet}
spec:
  podSelector: {}
  policyTypes: [Egress]
  egress:
    - to:
        - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: kube-system}}
          podSelector: {matchLabels: {k8s-app: kube-dns}}
      ports: [{protocol: UDP, port: 53}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: to-fabric, namespace: backend-devnet}
spec:
  podSelector: {}
  policyTypes: [Egress]
  egress:
    - to:
        - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: fabric-devnet}}
          podSelector: {matchLabels: {app: orderer}}
      ports: [{protocol: TCP, port: 7050}]
    - to:
        - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: fabric-devnet}}
          podSelector: {matchLabels: {app: peer}}
      ports: [{protocol: TCP, port: 7051}]
    - to:
        - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: fabric-devnet}}
          podSelector: {matchLabels: {app: ca}}
      ports: [{protocol: TCP, port: 7054}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: internal, namespace: backend-devnet}
spec:
  podSelector: {}
  policyTypes: [Ingress, Egress]
  ingress:
    - from: [{podSelector: {}}]
      ports:
        - {protocol: TCP, port: 5432}
        - {protocol: TCP, port: 6379}
        - {protocol: TCP, port: 3001, endPort: 3007}
  egress:
    - to: [{podSelector: {}}]
      ports:
        - {protocol: TCP, port: 5432}
        - {protocol: TCP, port: 6379}
        - {protocol: TCP, port: 3001, endPort: 3007}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: metrics, namespace: backend-devnet}
spec:                              # §2.1: monitoring covers all environments
  podSelector: {matchExpressions: [{key: tier, operator: In, values: [api, gateway, worker]}]}
  policyTypes: [Ingress]
  ingress:
    - from:
        - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}
          podSelector: {matchLabels: {app: prometheus}}
      ports: [{protocol: TCP, port: 9090}]
