# In which order does the cluster recover after all control-plane nodes lose power for half an hour?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: power-cut}
spec:
  question: In which order does the cluster recover after all control-plane nodes lose power for half an hour?
  manifests: [gx/cluster, gx/fabric, gx/backend, gx/monitoring]
  model: gx/model.yaml
  placement: gx/placement/documented.yaml
  clock: "13:00"
  horizon: 3h
  faults:
    - name: power
      kind: NodeChaos
      action: node-stop
      selector: {nodes: [srv1089618, srv1089624, srv1092158, srv1117946]}
      at: 1h
      duration: 30m
  expect:
    - quorum(etcd) == lost
    - quorum_lost(etcd) == 30m                                  # the control-plane nodes return together
    - quorum_lost(orderers) <= 31m
    - unavailable(kube-system/kube-dns) <= 31m
    - unavailable(backend-mainnet/svc-*) <= 31m
    - moved == 0                                                # without a control plane nothing is evicted
    - in_place == 61
    - stuck == 0
    - volumes_lost == 0
