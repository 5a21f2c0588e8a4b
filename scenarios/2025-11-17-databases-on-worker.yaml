# What is left of backend-mainnet/postgres and backend-mainnet/redis without srv1117946, and why?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: 2025-11-17-databases-on-worker}
spec:
  question: What is left of backend-mainnet/postgres and backend-mainnet/redis without srv1117946, and why?
  base: gx/operated
  date: "2025-11-17"
  horizon: 30m
  incident:
    happened: Two of three PostgreSQL and two of three Redis pods were found on srv1117946, bound to it by local volumes.
    differs: The server did not fail on that day; the run plays the loss that the operator worked out on paper.
    source: &record "gx-protocol-backend: docs/infrastructure/POD_DISTRIBUTION_ANALYSIS.md, 17 Nov 2025"
  faults:                                  # the record's first failure scenario; the pods stand as in gx/operated
    - {name: worker, kind: NodeChaos, action: node-stop, selector: {nodes: [srv1117946]}, at: 5m}
  expect:
    - {that: "ready(backend-mainnet/postgres) == 1", source: *record}          # postgres-2
    - {that: "ready(backend-mainnet/redis) == 1", source: *record}             # redis-2
    - that: "ready(backend-mainnet/svc-*) == 0"                                # every operation of the API is blocked
      source: "gx-protocol-backend: docs/work-records/2025-11-17_infrastructure_distribution_analysis.md, 17 Nov 2025"
