# What happens when srv1089624, which runs the monitoring, is down for six hours?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: node-loss-srv1089624}
spec:
  question: What happens when srv1089624, which runs the monitoring, is down for six hours?
  manifests: [gx/cluster, gx/fabric, gx/backend, gx/monitoring]
  model: gx/model.yaml
  placement: gx/placement/documented.yaml
  horizon: 24h
  faults:
    - name: loss
      kind: NodeChaos
      action: node-stop
      selector: {nodes: [srv1089624]}
      at: 14h                                # 14:00, because the clock starts at midnight
      duration: 6h                           # §9.2: a node is repaired in four to eight hours
  expect:
    - quorum(orderers) == kept                                  # four of five
    - tolerates_members(orderers) == 1
    - tolerates_nodes(orderers) == 0                            # each of the other nodes runs two orderers
    - quorum(etcd) == kept
    - tolerates_members(etcd) == 0
    - detected(srv1089624) >= 40s                               # lease up to 10 s old, 50 s grace period, checked every 5 s
    - detected(srv1089624) <= 55s
    - moved == 11                                               # six mainnet pods and five monitoring pods
    - in_place == 10                                            # six StatefulSets, Prometheus, Loki and two DaemonSet pods
    - stuck == 0                                                # everything recovers with the node
    - pending == 0
    - missing == 0
    - volumes_unreachable == 8
    - volumes_lost == 0
    - unavailable(backend-mainnet/svc-*) == 0s
    - unavailable(backend-mainnet/postgres-primary) == 0s       # postgres-0 runs on another node
    - unavailable(fabric/chaincode) >= 342s                     # one replica, so nothing is endorsed meanwhile
    - unavailable(fabric/chaincode) <= 370s
    - unavailable(monitoring/prometheus) >= 6h                  # no alert would report this failure
    - unavailable(monitoring/loki) >= 6h                        # a Deployment, but its volume is on this node
    # Both quotas are too small for all replacements at once; see node-loss.yaml.
    - without(backend-mainnet/svc-*) <= 20m
    - without(monitoring/grafana) <= 20m
    - without(monitoring/alertmanager) <= 20m
