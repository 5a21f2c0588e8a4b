# Namespaces and quotas of the planned testnet (§2.1). GB is read as Gi. No limits are documented for testnet or devnet.
# Assumed: twice the request, as in §4.1 for orderers, peers and services.
---
apiVersion: v1
kind: Namespace
metadata:
  name: fabric-testnet
  labels: {kubernetes.io/metadata.name: fabric-testnet, environment: testnet, component: blockchain}    # §2.1
---
apiVersion: v1
kind: Namespace
metadata:
  name: backend-testnet
  labels: {kubernetes.io/metadata.name: backend-testnet, environment: testnet, component: backend}       # §2.1
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: fabric-testnet, namespace: fabric-testnet}
spec:
  hard:
    requests.cpu: "8"
    requests.memory: 16Gi
    persistentvolumeclaims: "5"    # its ten StatefulSets need one PVC each, so five get no PVC and no pod
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: backend-testnet, namespace: backend-testnet}
spec:
  hard:
    requests.cpu: "8"
    requests.memory: 16Gi
    persistentvolumeclaims: "5"
