# The volumes that the scenario gx/failover moves to Longhorn. Not for kubectl.
---
# Redis, the CAs and their database move to Longhorn. Orderers, peers, PostgreSQL and the monitoring keep their local disks.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: redis, namespace: backend-mainnet}
spec:
  volumeClaimTemplates:
    - metadata: {name: redis-data}
      spec: {accessModes: [ReadWriteOnce], storageClassName: longhorn, resources: {requests: {storage: 20Gi}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: ca-postgres, namespace: fabric}
spec:
  volumeClaimTemplates:
    - metadata: {name: postgres-data}
      spec: {accessModes: [ReadWriteOnce], storageClassName: longhorn, resources: {requests: {storage: 50Gi}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: ca-root, namespace: fabric}
spec:
  volumeClaimTemplates:
    - metadata: {name: ca-data}
      spec: {accessModes: [ReadWriteOnce], storageClassName: longhorn, resources: {requests: {storage: 10Gi}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: ca-tls, namespace: fabric}
spec:
  volumeClaimTemplates:
    - metadata: {name: ca-data}
      spec: {accessModes: [ReadWriteOnce], storageClassName: longhorn, resources: {requests: {storage: 10Gi}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: ca-orderer, namespace: fabric}
spec:
  volumeClaimTemplates:
    - metadata: {name: ca-data}
      spec: {accessModes: [ReadWriteOnce], storageClassName: longhorn, resources: {requests: {storage: 10Gi}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: ca-org1, namespace: fabric}
spec:
  volumeClaimTemplates:
    - metadata: {name: ca-data}
      spec: {accessModes: [ReadWriteOnce], storageClassName: longhorn, resources: {requests: {storage: 10Gi}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: ca-org2, namespace: fabric}
spec:
  volumeClaimTemplates:
    - metadata: {name: ca-data}
      spec: {accessModes: [ReadWriteOnce], storageClassName: longhorn, resources: {requests: {storage: 10Gi}}}
