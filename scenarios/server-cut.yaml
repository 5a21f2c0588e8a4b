# What happens when a control-plane node is cut off from the other two for ten minutes, and later when one can send but not receive?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: server-cut}
spec:
  question: What happens when a control-plane node is cut off from the other two for ten minutes, and later when one can send but not receive?
  manifests: [gx/cluster, gx/fabric, gx/backend, gx/monitoring]
  model: gx/model.yaml
  placement: gx/placement/documented.yaml
  horizon: 24h
  faults:
    - name: torn
      kind: NetworkChaos
      action: partition
      selector: {nodes: [srv1092158]}
      target: {nodes: [srv1089618, srv1089624]}
      at: 14h
      duration: 10m
    - name: deaf
      kind: NetworkChaos
      action: partition
      direction: from                                           # packets from the others do not arrive
      selector: {nodes: [srv1089624]}
      target: {nodes: [srv1089618, srv1092158]}
      at: 16h
      duration: 10m
  expect:
    - quorum(orderers) == kept                                  # three of five, then four
    - quorum(etcd) == kept                                      # two of three
    # If the isolated side had the leader, the others elect one after one to two timeouts (1 s for orderers, 5 s for etcd). A
    # leader that can still send suppresses elections with heartbeats until it checks its quorum, which takes twice as long.
    - write_gap(orderers) < 10s
    - write_gap(etcd) < 40s
    # With PreVote, no isolated member returns with a higher term, so each fault costs at most one election. If that
    # side had the leader, restarting its isolated pods when the partition heals may cost another.
    - elections(etcd) <= 2
    - elections(orderers) <= 4
    - stuck == 0
    - pending == 0
    - volumes_lost == 0
