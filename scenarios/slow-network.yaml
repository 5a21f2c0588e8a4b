# What do users and consensus groups feel when every link of the server in Asia is 200 ms slower for an hour, and lossy too?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: slow-network}
spec:
  question: What do users and consensus groups feel when every link of the server in Asia is 200 ms slower for an hour, and lossy too?
  manifests: [gx/cluster, gx/fabric, gx/backend, gx/monitoring]
  model: gx/model.yaml
  placement: gx/placement/documented.yaml
  clock: "13:30"
  horizon: 2h
  dataPlane: [traffic]
  faults:
    - name: slow
      kind: NetworkChaos
      action: delay
      selector: {nodeSelectors: {topology.kubernetes.io/region: asia-southeast}}
      parameters: {latency: 200ms, jitter: 20ms}
      at: 30m
      duration: 1h
    - name: lossy
      kind: NetworkChaos
      action: loss
      selector: {nodeSelectors: {topology.kubernetes.io/region: asia-southeast}}
      parameters: {loss: 2}
      at: 45m
      duration: 30m
  expect:
    - quorum(orderers) == kept
    - quorum(etcd) == kept
    - elections(etcd) == 0                                      # heartbeats come later, but as often: no member misses one
    - elections(orderers) <= 2                                  # unless packets are lost in a row: 1 s without is enough
    - commit(etcd) < 700ms                                      # where Asia leads every follower is 0.4 s further away
    - commit(orderers) < 700ms
    - stuck == 0                                                # a heartbeat has ten seconds to get through
    - moved == 0
    # A call from Boston holds its connection for 0.63 s: the pool of 15 serves 24 of the 28 a second that the pod of
    # svc-identity is sent. After the hour some 14,000 wait there, for up to ten minutes.
    - p99(all/asia) > 5m
    - p99(all/asia) < 12m
    - p99(all/emea) > 1s                                        # those whose request goes by a pod in Asia
    - answered(all) > 91%                                       # as before: routes without a workload are refused, no more
