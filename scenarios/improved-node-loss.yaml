# Do requests and ledger writes of the improved design recover within two minutes when srv1089618 fails?
# That node holds both primaries, a gateway peer, two orderers and the entry point of half the users. It is not repaired.
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: improved-node-loss}
spec:
  question: Do requests and ledger writes of the improved design recover within two minutes when srv1089618 fails?
  base: gx/improved
  horizon: 10m
  dataPlane: [traffic, ledger]
  faults:
    - {name: loss, kind: NodeChaos, action: node-stop, selector: {nodes: [srv1089618]}, at: 1m}
  expect:
    - unavailable(backend-mainnet/svc-*) < 2m
    - answered(identity*) > 80%              # two of the ten minutes; this includes users with a cached DNS answer
    - answered(admin*) > 80%
    - answered(tokenomics*) > 80%
    - stood_still(mainnet) < 2m              # no commit, as the clients of the gateway see it
    - projection_age(mainnet) < 2m
    - writes_lost(backend-mainnet/*) <= 5s   # the lag of asynchronous replication
    - missing == 0                           # the quota admits every replacement pod
