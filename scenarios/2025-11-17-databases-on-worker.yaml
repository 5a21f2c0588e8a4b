# Which pods of backend-mainnet/postgres and backend-mainnet/redis survive a failure of srv1117946, and why?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: 2025-11-17-databases-on-worker}
spec:
  question: Which pods of backend-mainnet/postgres and backend-mainnet/redis survive a failure of srv1117946, and why?
  base: gx/operated
  date: "2025-11-17"
  horizon: 30m
  incident:
    happened: Two of three PostgreSQL pods and two of three Redis pods were found on srv1117946, pinned there by local volumes.
    differs: The node did not fail that day; the run simulates the failure that the operator analysed on paper.
    source: &record "gx-protocol-backend: docs/infrastructure/POD_DISTRIBUTION_ANALYSIS.md, 17 Nov 2025"
  faults:                                  # the first failure scenario in the record; pods are placed as in gx/operated
    - {name: worker, kind: NodeChaos, action: node-stop, selector: {nodes: [srv1117946]}, at: 5m}
  expect:
    - {that: "ready(backend-mainnet/postgres) == 1", source: *record}          # postgres-2
    - {that: "ready(backend-mainnet/redis) == 1", source: *record}             # redis-2
    - that: "ready(backend-mainnet/svc-*) == 0"                                # every API operation is blocked
      source: "gx-protocol-backend: docs/work-records/2025-11-17_infrastructure_distribution_analysis.md, 17 Nov 2025"
