# Why does prometheus not start?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: 2025-12-14-prometheus-claim}
spec:
  question: Why does prometheus not start?
  base: gx/operated
  date: "2025-12-14"
  patches: [gx/overlays/history/after-reinstall.yaml, gx/overlays/history/prometheus-claim-cause.yaml]
  horizon: 10m
  incident:
    happened: The StatefulSet of Prometheus named the claim prometheus-storage, and the one that existed was prometheus-pvc; it was the one pod of monitoring that did not run.
    differs: The real pod had its node from before, and stayed in ContainerCreating; here it is made anew, and stays Pending.
    source: &claim "gx-protocol-backend: docs/work-records/work_record_2025-12-14.md, part 4, 14 Dec 2025"
  expect:
    - {that: "ready(monitoring/prometheus) == 0", source: &audit "gx-infra-arch: WORK_RECORD_2025-12-14.md, part 9, 14 Dec 2025"}
    - {that: "not_ready(monitoring/*) == 1", source: *audit}
    - {that: "not_ready_for(missing claim) == 1", source: *claim}
