# Namespaces and quotas of the planned devnet (§2.1). GB is read as Gi.
---
apiVersion: v1
kind: Namespace
metadata:
  name: fabric-devnet
  labels: {kubernetes.io/metadata.name: fabric-devnet, environment: development, component: blockchain}    # §2.1
---
apiVersion: v1
kind: Namespace
metadata:
  name: backend-devnet
  labels: {kubernetes.io/metadata.name: backend-devnet, environment: development, component: backend}    # not documented; as in fabric-devnet
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: fabric-devnet, namespace: fabric-devnet}
spec:
  hard:
    requests.cpu: "4"
    requests.memory: 8Gi
    persistentvolumeclaims: "3"    # its seven StatefulSets need one PVC each, so four get no PVC and no pod
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: backend-devnet, namespace: backend-devnet}
spec:
  hard:
    requests.cpu: "4"
    requests.memory: 8Gi
