# How are users and the ledger affected when the disk of srv1089618 is completely full for 20 minutes?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: no-space}
spec:
  question: How are users and the ledger affected when the disk of srv1089618 is completely full for 20 minutes?
  manifests: [gx/cluster, gx/fabric, gx/backend, gx/monitoring]
  model: gx/model.yaml
  placement: gx/placement/documented.yaml
  horizon: 1h
  dataPlane: [traffic, ledger]
  clock: "09:00"
  faults:
    - name: full
      kind: IOChaos
      action: disk-fill
      selector: {nodes: [srv1089618]}
      at: 10m
      duration: 20m
      parameters: {percent: 100%}                               # instantly, before the kubelet's next check
  expect:
    # PostgreSQL, the orderers and the peer exit on their first failed write and on every restart. CouchDB, Redis and
    # the CAs keep running but reject writes. The K3s server exits, with its etcd, its kubelet and the leading
    # controllers, so no kubelet evicts or reports. The node is Unknown after 65 to 75 s, once new leaders have given it
    # a full grace period. Its pods are evicted five minutes later, and wait for a kubelet to terminate them.
    - full(srv1089618) == 20m
    - quorum(etcd) == kept
    - tolerates_members(etcd) == 0                              # one more control-plane failure would stop scheduling
    - quorum(orderers) == kept
    - tolerates_members(orderers) == 0
    - undetected(backend-mainnet/postgres-primary) >= 65s
    - undetected(backend-mainnet/postgres-primary) <= 75s
    - unavailable(backend-mainnet/postgres-primary) >= 20m      # recovers with the K3s server, seconds after space is freed
    - unavailable(backend-mainnet/postgres-primary) <= 21m
    - unavailable(fabric/orderer0) >= 20m
    - unavailable(fabric/peer0-org1) >= 20m
    - no_endpoint(backend-mainnet/svc-*) == 0s                  # other nodes have replicas, but they have no database
    - unavailable(backend-mainnet/svc-*) >= 20m                 # every request depends on postgres-primary
    - answered(identity-write) <= 70%
    - answered(identity) <= 70%
    - stood_still(mainnet) >= 20m
    - stood_still(mainnet) <= 22m
    - pending == 0
    - missing == 0
    - volumes_lost == 0
    - volumes_unreachable == 0                                  # the node stays up throughout
