# Which pods are OOM-killed when a service leaks memory at 10:00, and when a process uses all the memory of srv1089618 at 14:00?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: memory-leak}
spec:
  question: Which pods are OOM-killed when a service leaks memory at 10:00, and when a process uses all the memory of srv1089618 at 14:00?
  manifests: [gx/cluster, gx/fabric, gx/backend, gx/monitoring]
  model: gx/model.yaml
  placement: gx/placement/documented.yaml
  horizon: 8h
  clock: "09:00"
  faults:
    - name: leak
      kind: StressChaos
      action: memory-stress
      selector: {namespaces: [backend-mainnet], labelSelectors: {app: svc-identity}}
      at: 1h
      duration: 2h
      parameters: {size: 1Gi, time: 1h}                         # 408Mi of headroom below the limit, used up after 24 minutes
    - name: runaway
      kind: StressChaos
      action: memory-stress
      selector: {nodes: [srv1089618]}
      at: 5h
      duration: 30m
      parameters: {size: 60Gi, time: 20m, oomScoreAdj: -500}    # so the kernel first kills any pod that is not Guaranteed
  expect:
    # Replicas that leak at the same rate reach their limits at the same time, so all three are killed together.
    - no_endpoint(backend-mainnet/svc-identity) > 0s
    - no_endpoint(backend-mainnet/svc-identity) < 60s
    # K3s sets no memory eviction threshold, so no pod moves to the three nodes with spare capacity. The kernel kills
    # pods on srv1089618, those furthest above their requests first. They restart there and are killed again.
    - moved == 0
    - stuck == 0
    - unavailable(backend-mainnet/postgres-primary) > 10m       # it is furthest above its request
    - unavailable(backend-mainnet/postgres-primary) < 25m
    - unavailable(backend-mainnet/redis-master) > 10m
    - no_endpoint(backend-mainnet/api-gateway) == 0s            # two of its three replicas are elsewhere
    - no_endpoint(backend-mainnet/svc-wallet) == 0s
    - unavailable(backend-mainnet/svc-wallet) >= 15m            # every request depends on postgres-primary
    - quorum(orderers) == kept                                  # two of five are on this node
    - quorum(etcd) == kept                                      # K3s itself is the last process that the kernel would kill
    - pending == 0
    - missing == 0
    - volumes_lost == 0
