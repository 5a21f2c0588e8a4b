# The result of a sync that renders the policy chart without its values. Every allow policy in fabric and
# backend-mainnet keeps its name but loses its rules, so only the default deny of §5.1 remains.
# Adding another default-deny policy would change nothing, because NetworkPolicies are additive.
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: dns, namespace: fabric}
spec: {podSelector: {}, policyTypes: [Egress]}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: enrol, namespace: fabric}
spec: {podSelector: {}, policyTypes: [Egress]}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: peer, namespace: fabric}
spec: {podSelector: {matchLabels: {app: peer}}, policyTypes: [Ingress, Egress]}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: orderer, namespace: fabric}
spec: {podSelector: {matchLabels: {app: orderer}}, policyTypes: [Ingress, Egress]}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: couchdb, namespace: fabric}
spec: {podSelector: {matchLabels: {app: couchdb}}, policyTypes: [Ingress]}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: chaincode, namespace: fabric}
spec: {podSelector: {matchLabels: {app: chaincode}}, policyTypes: [Ingress]}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: ca, namespace: fabric}
spec: {podSelector: {matchLabels: {app: ca}}, policyTypes: [Ingress, Egress]}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: ca-postgres, namespace: fabric}
spec: {podSelector: {matchLabels: {app: ca-postgres}}, policyTypes: [Ingress]}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: dns, namespace: backend-mainnet}
spec: {podSelector: {}, policyTypes: [Egress]}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: to-fabric, namespace: backend-mainnet}
spec: {podSelector: {}, policyTypes: [Egress]}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: internal, namespace: backend-mainnet}
spec: {podSelector: {}, policyTypes: [Ingress, Egress]}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: gateway-from-ingress, namespace: backend-mainnet}
spec: {podSelector: {matchLabels: {app: api-gateway}}, policyTypes: [Ingress]}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: api-from-nodes, namespace: backend-mainnet}
spec: {podSelector: {matchLabels: {tier: api}}, policyTypes: [Ingress]}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: metrics, namespace: backend-mainnet}
spec: {podSelector: {matchExpressions: [{key: tier, operator: In, values: [api, gateway, worker]}]}, policyTypes: [Ingress]}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: postgres-exporter, namespace: backend-mainnet}
spec: {podSelector: {matchLabels: {app: postgres}}, policyTypes: [Ingress]}
