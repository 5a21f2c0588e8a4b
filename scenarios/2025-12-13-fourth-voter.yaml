# With srv1117946 as a fourth control-plane node, how many members can etcd lose without losing quorum?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: 2025-12-13-fourth-voter}
spec:
  question: With srv1117946 as a fourth control-plane node, how many members can etcd lose without losing quorum?
  base: gx/operated
  date: "2025-12-13"
  patches: [gx/overlays/history/fourth-voter-cause.yaml]
  horizon: 10m
  incident:
    happened: srv1117946 became a control-plane node, which gave etcd four voters. It could tolerate one failure, the same as with three.
    differs: The record calculates this number; no node was stopped to test it. The run starts with the fourth voter in place.
    source: "gx-infra-arch: WORK_RECORD_2025-12-13.md, session 6, 13 Dec 2025"
  expect:
    - {that: "members(etcd) == 4", source: &six "gx-infra-arch: WORK_RECORD_2025-12-13.md, session 6, 13 Dec 2025"}
    - {that: "tolerates_nodes(etcd) == 1", source: *six}
