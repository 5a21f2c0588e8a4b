# What fails, and which data is lost, if srv1117946 is reinstalled?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: 2025-12-13-reinstall}
spec:
  question: What fails, and which data is lost, if srv1117946 is reinstalled?
  base: gx/operated
  date: "2025-12-13"
  clock: "15:55"
  horizon: 140m       # until 18:15, when the PVCs were deleted
  incident:
    happened: K3s was reinstalled on srv1117946. postgres-0 and -1 and redis-0 and -1 stayed in ContainerCreating, no API pod was ready, and the mainnet database and all of testnet were lost.
    differs: The node rejoined as a fourth control-plane node, without the label that testnet pods select. The record later shows the API and the submitter not ready because of a wrong password, and the projector crashing.
    source: "gx-infra-arch: WORK_RECORD_2025-12-13.md, sessions 6 and 8 to 10, 13 Dec 2025"
  faults:
    # Session 6 lasted from 16:00 to 16:50. Assumed: the node is down for all of it.
    - {name: reinstall, kind: NodeChaos, action: node-reinstall, at: 5m, duration: 50m, selector: {nodes: [srv1117946]}}
  expect:
    - {that: "data_lost(backend-mainnet/postgres) == 2", source: &eight "gx-infra-arch: WORK_RECORD_2025-12-13.md, session 8, 13 Dec 2025"}
    - {that: "data_lost(backend-mainnet/redis) == 2", source: *eight}
    - {that: "not_ready(backend-mainnet/postgres) == 2", source: *eight}
    - {that: "not_ready(backend-mainnet/redis) == 2", source: *eight}
    - {that: "ready(backend-mainnet/svc-*) == 0", source: &nine "gx-infra-arch: WORK_RECORD_2025-12-13.md, session 9, 13 Dec 2025"}
    - {that: "ready(backend-mainnet/outbox-submitter) == 0", source: *nine}
    - {that: "data_lost(monitoring/prometheus) == 1", source: &ten "gx-infra-arch: WORK_RECORD_2025-12-13.md, session 10, 13 Dec 2025"}
    - {that: "ready(monitoring/prometheus) == 0", source: *ten}
    - {that: "ready(fabric-testnet/orderer*) == 0", source: &six "gx-infra-arch: WORK_RECORD_2025-12-13.md, session 6, 13 Dec 2025"}
    - {that: "data_lost(fabric-testnet/orderer*) == 3", source: *six}
    - {that: "ready(fabric/orderer*) == 5", source: *six}
    - {that: "ready(fabric/peer*) == 4", source: *six}
