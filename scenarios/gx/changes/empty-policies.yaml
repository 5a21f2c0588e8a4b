# What a sync leaves when the chart of the policies is rendered without its values: every policy of fabric and
# backend-mainnet that allows something keeps its name and loses its rules, so that only the default of §5.1 is left.
# One more default-deny would change nothing, as NetworkPolicies only add to what is allowed.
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
