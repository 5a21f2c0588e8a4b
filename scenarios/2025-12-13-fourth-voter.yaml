# With srv1117946 as a fourth server, how many may etcd lose and keep its quorum?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: 2025-12-13-fourth-voter}
spec:
  question: With srv1117946 as a fourth server, how many may etcd lose and keep its quorum?
  base: gx/operated
  date: "2025-12-13"
  patches: [gx/overlays/history/fourth-voter-cause.yaml]
  horizon: 10m
  incident:
    happened: srv1117946 was made a server, so that etcd had four voters; it could lose one of them, as it could with three.
    differs: The record works the figure out, and no server was stopped to try it; the run starts with the fourth voter in place.
    source: "gx-infra-arch: WORK_RECORD_2025-12-13.md, session 6, 13 Dec 2025"
  expect:
    - {that: "members(etcd) == 4", source: &six "gx-infra-arch: WORK_RECORD_2025-12-13.md, session 6, 13 Dec 2025"}
    - {that: "tolerates_nodes(etcd) == 1", source: *six}
