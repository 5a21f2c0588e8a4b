# Can srv1089618 be drained for an hour of maintenance without an outage?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: node-drain}
spec:
  question: Can srv1089618 be drained for an hour of maintenance without an outage?
  manifests: [gx/cluster, gx/fabric, gx/backend, gx/monitoring]
  model: gx/model.yaml
  placement: gx/placement/documented.yaml
  horizon: 24h
  faults:
    - name: maintenance
      kind: NodeChaos
      action: node-drain
      selector: {nodes: [srv1089618]}
      at: 14h
      duration: 1h                           # then the node is uncordoned
  expect:
    - quorum(orderers) == kept                                  # their PDB allows two of five to be evicted
    - tolerates_members(orderers) == 0
    - quorum(etcd) == kept
    - tolerates_members(etcd) == 1                              # a drain does not affect K3s itself
    - without(backend-mainnet/outbox-submitter) == 0s           # its PDB requires two of two, so the drain is blocked
    - without(backend-mainnet/projector) == 0s
    - moved == 8                                                # three services, the gateway and four cluster services
    - in_place == 9                                             # pods with local volumes wait for the node
    - pending == 0
    - missing == 0
    - stuck == 0
    - no_endpoint(backend-mainnet/svc-*) == 0s
    - no_endpoint(backend-mainnet/api-gateway) == 0s
    - unavailable(backend-mainnet/svc-*) >= 1h                  # every request depends on postgres-primary
    - unavailable(kube-system/kube-dns) < 30s                   # one replica without a PDB
    - unavailable(backend-mainnet/postgres-primary) >= 59m
    - unavailable(backend-mainnet/postgres-primary) <= 61m
    - volumes_unreachable == 0
