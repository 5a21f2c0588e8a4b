# What goes down while the disk of srv1089618 fills up from 09:10, and what recovers when space is freed 20 minutes later?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: disk-full}
spec:
  question: What goes down while the disk of srv1089618 fills up from 09:10, and what recovers when space is freed 20 minutes later?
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
      parameters: {percent: 97%, rate: 2G}                      # a runaway dump; the K3s kubelet evicts below 5% free, until 15% is free
  expect:
    # At 2 GB per second, usage goes from 1% to 95% in eight minutes. Eviction frees the logs of pods but not their
    # volumes, so all pods are evicted, one second apart. Removing unused images does not help either.
    - full(*) == 0s                                             # 3% stays free, so no write fails
    - quorum(orderers) == kept                                  # three of five: two were on this node
    - tolerates_members(orderers) == 0
    - quorum(etcd) == kept                                      # K3s itself keeps running
    - tolerates_members(etcd) == 1
    - moved == 7                                                # Deployment pods are rescheduled to other nodes
    - no_endpoint(backend-mainnet/svc-*) == 0s
    - unavailable(backend-mainnet/svc-*) >= 15m                 # every request depends on postgres-primary
    - unavailable(backend-mainnet/postgres-primary) >= 16m      # its volume is here, so it waits until the taint is removed,
    - unavailable(backend-mainnet/postgres-primary) <= 19m      # five minutes after disk pressure was last observed
    - unavailable(backend-mainnet/redis-master) >= 16m
    - unavailable(fabric/orderer0) >= 16m
    - unavailable(fabric/peer0-org1) >= 16m                     # the event peer, so the projector receives nothing new
    - unavailable(fabric/ca-root) >= 16m
    - answered(identity-write) <= 75%                           # every path depends on postgres-primary, so all fail
    - answered(identity) <= 75%
    - stood_still(mainnet) >= 16m                               # no write reaches the outbox, so none reaches a block
    - stood_still(mainnet) <= 19m
    - pending == 0
    - missing == 0
    - volumes_lost == 0
    - volumes_unreachable == 0
