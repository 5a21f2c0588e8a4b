# The cluster from the evening of 13 December on, after srv1117946 was reinstalled: I WORK_RECORD_2025-12-13.md, 13 Dec.
# Assumed: the API services keep the replicas and versions of gx/operated, although some ran with fewer.
# B is the repository gx-protocol-backend, and I is gx-infra-arch. Dates are in 2025.
---
# Four control-plane nodes, and a label that keeps the databases off the fourth (session 6). Its local images were lost with its disk.
apiVersion: v1
kind: Node
metadata:
  name: srv1117946
  labels:
    node-role: testdev
    node-role.kubernetes.io/control-plane: "true"
    node-role.kubernetes.io/etcd: "true"
    node-role.kubernetes.io/master: "true"
status: {images: null}
---
apiVersion: v1
kind: Node
metadata: {name: srv1089618, labels: {node-role: primary}}
---
apiVersion: v1
kind: Node
metadata: {name: srv1089624, labels: {node-role: primary}}
---
apiVersion: v1
kind: Node
metadata: {name: srv1092158, labels: {node-role: primary}}
---
# PostgreSQL and Redis must run on the first three control-plane nodes (session 8).
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: postgres, namespace: backend-mainnet}
spec:
  template:
    spec:
      affinity:
        $patch: replace
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms: [{matchExpressions: [{key: node-role, operator: In, values: [primary]}]}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: redis, namespace: backend-mainnet}
spec:
  template:
    spec:
      affinity:
        $patch: replace
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms: [{matchExpressions: [{key: node-role, operator: In, values: [primary]}]}]
---
# The StatefulSets of fabric-testnet were deleted (session 6), and no pod of backend-testnet ran (I
# WORK_RECORD_2025-12-14.md, 14 Dec). Assumed: all have zero replicas, even after testnet was set up again.
apiVersion: v1
kind: List
items:
  - {apiVersion: apps/v1, kind: StatefulSet, metadata: {name: orderer0-ordererorg, namespace: fabric-testnet}, spec: {replicas: 0}}
  - {apiVersion: apps/v1, kind: StatefulSet, metadata: {name: orderer1-ordererorg, namespace: fabric-testnet}, spec: {replicas: 0}}
  - {apiVersion: apps/v1, kind: StatefulSet, metadata: {name: orderer2-ordererorg, namespace: fabric-testnet}, spec: {replicas: 0}}
  - {apiVersion: apps/v1, kind: StatefulSet, metadata: {name: peer0-org1, namespace: fabric-testnet}, spec: {replicas: 0}}
  - {apiVersion: apps/v1, kind: StatefulSet, metadata: {name: peer0-org2, namespace: fabric-testnet}, spec: {replicas: 0}}
  - {apiVersion: apps/v1, kind: StatefulSet, metadata: {name: couchdb0-org1, namespace: fabric-testnet}, spec: {replicas: 0}}
  - {apiVersion: apps/v1, kind: StatefulSet, metadata: {name: couchdb0-org2, namespace: fabric-testnet}, spec: {replicas: 0}}
  - {apiVersion: apps/v1, kind: StatefulSet, metadata: {name: gxtv3-chaincode, namespace: fabric-testnet}, spec: {replicas: 0}}
  - {apiVersion: apps/v1, kind: StatefulSet, metadata: {name: postgres, namespace: backend-testnet}, spec: {replicas: 0}}
  - {apiVersion: apps/v1, kind: StatefulSet, metadata: {name: redis, namespace: backend-testnet}, spec: {replicas: 0}}
  - {apiVersion: apps/v1, kind: Deployment, metadata: {name: svc-identity, namespace: backend-testnet}, spec: {replicas: 0}}
  - {apiVersion: apps/v1, kind: Deployment, metadata: {name: outbox-submitter, namespace: backend-testnet}, spec: {replicas: 0}}
  - {apiVersion: apps/v1, kind: Deployment, metadata: {name: projector, namespace: backend-testnet}, spec: {replicas: 0}}
---
apiVersion: gxsim/v1alpha1
kind: Placement
metadata: {name: after-reinstall}
spec:
  pods:
    # session 8
    - {namespace: backend-mainnet, pod: postgres-0, node: srv1089618}
    - {namespace: backend-mainnet, pod: postgres-1, node: srv1092158}
    - {namespace: backend-mainnet, pod: redis-0, node: srv1089624}
    - {namespace: backend-mainnet, pod: redis-1, node: srv1092158}
    # Assumed, because no record says where the registry ran next. Prometheus stays: B docs/work-records/work_record_2025-12-14.md, part 5
    - {namespace: registry, deployment: registry, nodes: [srv1089624]}
    # testnet
    - {namespace: fabric-testnet, pod: orderer0-ordererorg-0, $patch: delete}
    - {namespace: fabric-testnet, pod: orderer1-ordererorg-0, $patch: delete}
    - {namespace: fabric-testnet, pod: orderer2-ordererorg-0, $patch: delete}
    - {namespace: fabric-testnet, pod: peer0-org1-0, $patch: delete}
    - {namespace: fabric-testnet, pod: peer0-org2-0, $patch: delete}
    - {namespace: fabric-testnet, pod: couchdb0-org1-0, $patch: delete}
    - {namespace: fabric-testnet, pod: couchdb0-org2-0, $patch: delete}
    - {namespace: fabric-testnet, pod: gxtv3-chaincode-0, $patch: delete}
    - {namespace: backend-testnet, pod: postgres-0, $patch: delete}
    - {namespace: backend-testnet, pod: redis-0, $patch: delete}
    - {namespace: backend-testnet, deployment: svc-identity, $patch: delete}
    - {namespace: backend-testnet, deployment: outbox-submitter, $patch: delete}
    - {namespace: backend-testnet, deployment: projector, $patch: delete}
---
apiVersion: gxsim/v1alpha1
kind: Model
metadata: {name: after-reinstall}
spec:
  consensusGroups:
    - {$patch: merge}
    - {name: testnet-orderers, $patch: delete}
