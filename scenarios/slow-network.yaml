# How are users and consensus groups affected when every link of the node in Asia has 200 ms more delay and packet loss for an hour?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: slow-network}
spec:
  question: How are users and consensus groups affected when every link of the node in Asia has 200 ms more delay and packet loss for an hour?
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
    - elections(etcd) == 0                                      # heartbeats are delayed but just as frequent, so none is missed
    - elections(orderers) <= 2                                  # only if consecutive packets are lost: 1 s of silence is enough
    - commit(etcd) < 700ms                                      # if the leader is in Asia, every follower is 0.4 s further away
    - commit(orderers) < 700ms
    - stuck == 0                                                # a heartbeat has ten seconds to get through
    - moved == 0
    # A call from Boston holds its connection for 0.63 s, so the pool of 15 serves 24 of the 30 requests per second that
    # the svc-identity pod receives. Once its queue is longer than the response timeout of a minute, its requests fail.
    # The svc-wallet pod there is just above the same limit.
    - p99(all/asia) > 30s
    - p99(all/emea) > 1s                                        # requests that pass through a pod in Asia
    - answered(all) > 75%
    - answered(all) < 85%                                       # 100% in the baseline
