# What do the documented restores bring back if srv1089618 loses its disk?
# §6.3 restores Fabric from the provider's daily snapshots in 30 to 60 minutes, PostgreSQL from a dump in 10 to 30, and
# Redis from an RDB file in 2 to 5. The dumps and RDB files were on the lost disk, so both databases come back empty.
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: restore}
spec:
  question: What do the documented restores bring back if srv1089618 loses its disk?
  base: gx
  horizon: 130m
  faults:
    # Assumed: the node is back in 50 minutes, as on 13 December. §9.2 allows 4 to 8 hours.
    - {name: disk, kind: NodeChaos, action: node-reinstall, selector: {nodes: [srv1089618]}, at: 5m, duration: 50m,
       parameters: {rejoinsEtcd: true}}
    - name: databases
      kind: Operation
      action: restore
      at: 1h
      selector: {workloads: [backend-mainnet/StatefulSet/postgres, backend-mainnet/StatefulSet/redis]}
    - name: fabric
      kind: Operation
      action: restore
      at: 1h
      selector:
        workloads:
          - fabric/StatefulSet/orderer0
          - fabric/StatefulSet/orderer3
          - fabric/StatefulSet/peer0-org1
          - fabric/StatefulSet/couchdb-peer0-org1
          - fabric/StatefulSet/ca-root
          - fabric/StatefulSet/ca-org1
          - fabric/StatefulSet/ca-postgres
  expect:
    - writes_lost(fabric/peer*) == 0s                      # the other peers have every block
    - writes_lost(fabric/ca-*) <= 1d
    - unavailable(fabric/ca-root) < 2h
    - writes_lost(backend-mainnet/postgres) > 365d         # everything
    - ready(backend-mainnet/postgres) == 3
    - unavailable(backend-mainnet/postgres-primary) > 2h   # Ready, but empty until the end
