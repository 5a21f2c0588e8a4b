# Can the two remaining nodes run everything when srv1089618 and the worker srv1117946 both fail?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: nodes-loss-srv1089618-srv1117946}
spec:
  question: Can the two remaining nodes run everything when srv1089618 and the worker srv1117946 both fail?
  manifests: [gx/cluster, gx/fabric, gx/backend, gx/monitoring]
  model: gx/model.yaml
  placement: gx/placement/documented.yaml
  dataPlane: [ledger]
  horizon: 24h
  faults:
    - name: loss
      kind: NodeChaos
      action: node-stop
      selector: {nodes: [srv1089618, srv1117946]}
      at: 14h                                # 14:00, because the clock starts at midnight
      duration: 6h                           # §9.2: a node is repaired in four to eight hours
  expect:
    - quorum(etcd) == kept                                      # two of three
    - tolerates_members(etcd) == 0
    - quorum(orderers) == kept
    - tolerates_members(orderers) == 0
    - tolerates_nodes(orderers) == 0
    # The controller manager led on this node. Another takes over after 17 s, and then gives every node a full 50 s grace period.
    - detected(srv1089618) >= 65s
    - detected(srv1089618) <= 75s
    - detected(srv1117946) >= 65s
    - detected(srv1117946) <= 75s
    - moved == 10
    - in_place == 13
    - stuck == 0                                                # everything recovers with the node
    - pending == 0
    - missing == 0
    - volumes_unreachable == 9
    - volumes_lost == 0
    - no_endpoint(backend-mainnet/svc-*) == 0s
    - unavailable(backend-mainnet/svc-*) >= 6h                  # every request depends on postgres-primary
    - without(backend-mainnet/svc-*) <= 20m                     # delayed by the quota; see node-loss.yaml
    - unavailable(kube-system/kube-dns) >= 367s
    - unavailable(kube-system/kube-dns) <= 390s                 # two zones, so neither eviction waits for the other
    - requests(cpu) < 75%                                       # two nodes run everything
