# Differences in Fabric. Its manifests are not public. Assumed: resources, probes and placement rules are as in the report.
# Volumes of orderers and peers: I backup-strategy/BACKUP_AUDIT_20251214.md, 14 Dec.
# Volumes of CouchDB: B docs/work-records/work-record-2025-12-20.md, 20 Dec.
# B is the repository gx-protocol-backend, and I is gx-infra-arch. Dates are in 2025.
---
# The chaincode was a StatefulSet: objects/fabric.yaml.
apiVersion: apps/v1
kind: Deployment
metadata: {name: chaincode, namespace: fabric}
$patch: delete
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: orderer0, namespace: fabric}
spec:
  template: {spec: {priorityClassName: null}}
  volumeClaimTemplates:
    - metadata: {name: orderer-data}
      spec: {accessModes: [ReadWriteOnce], storageClassName: local-path, resources: {requests: {storage: 10Gi}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: orderer1, namespace: fabric}
spec:
  template: {spec: {priorityClassName: null}}
  volumeClaimTemplates:
    - metadata: {name: orderer-data}
      spec: {accessModes: [ReadWriteOnce], storageClassName: local-path, resources: {requests: {storage: 10Gi}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: orderer2, namespace: fabric}
spec:
  template: {spec: {priorityClassName: null}}
  volumeClaimTemplates:
    - metadata: {name: orderer-data}
      spec: {accessModes: [ReadWriteOnce], storageClassName: local-path, resources: {requests: {storage: 10Gi}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: orderer3, namespace: fabric}
spec:
  template: {spec: {priorityClassName: null}}
  volumeClaimTemplates:
    - metadata: {name: orderer-data}
      spec: {accessModes: [ReadWriteOnce], storageClassName: local-path, resources: {requests: {storage: 10Gi}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: orderer4, namespace: fabric}
spec:
  template: {spec: {priorityClassName: null}}
  volumeClaimTemplates:
    - metadata: {name: orderer-data}
      spec: {accessModes: [ReadWriteOnce], storageClassName: local-path, resources: {requests: {storage: 10Gi}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: peer0-org1, namespace: fabric}
spec:
  template: {spec: {priorityClassName: null}}
  volumeClaimTemplates:
    - metadata: {name: peer-data}
      spec: {accessModes: [ReadWriteOnce], storageClassName: local-path, resources: {requests: {storage: 10Gi}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: peer1-org1, namespace: fabric}
spec:
  template: {spec: {priorityClassName: null}}
  volumeClaimTemplates:
    - metadata: {name: peer-data}
      spec: {accessModes: [ReadWriteOnce], storageClassName: local-path, resources: {requests: {storage: 10Gi}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: peer0-org2, namespace: fabric}
spec:
  template: {spec: {priorityClassName: null}}
  volumeClaimTemplates:
    - metadata: {name: peer-data}
      spec: {accessModes: [ReadWriteOnce], storageClassName: local-path, resources: {requests: {storage: 10Gi}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: peer1-org2, namespace: fabric}
spec:
  template: {spec: {priorityClassName: null}}
  volumeClaimTemplates:
    - metadata: {name: peer-data}
      spec: {accessModes: [ReadWriteOnce], storageClassName: local-path, resources: {requests: {storage: 10Gi}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: couchdb-peer0-org1, namespace: fabric}
spec:
  template: {spec: {priorityClassName: null}}
  volumeClaimTemplates:
    - metadata: {name: couchdb-data}
      spec: {accessModes: [ReadWriteOnce], storageClassName: local-path, resources: {requests: {storage: 2Gi}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: couchdb-peer1-org1, namespace: fabric}
spec:
  template: {spec: {priorityClassName: null}}
  volumeClaimTemplates:
    - metadata: {name: couchdb-data}
      spec: {accessModes: [ReadWriteOnce], storageClassName: local-path, resources: {requests: {storage: 2Gi}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: couchdb-peer0-org2, namespace: fabric}
spec:
  template: {spec: {priorityClassName: null}}
  volumeClaimTemplates:
    - metadata: {name: couchdb-data}
      spec: {accessModes: [ReadWriteOnce], storageClassName: local-path, resources: {requests: {storage: 2Gi}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: couchdb-peer1-org2, namespace: fabric}
spec:
  template: {spec: {priorityClassName: null}}
  volumeClaimTemplates:
    - metadata: {name: couchdb-data}
      spec: {accessModes: [ReadWriteOnce], storageClassName: local-path, resources: {requests: {storage: 2Gi}}}
