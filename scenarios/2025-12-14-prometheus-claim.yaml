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
    happened: The Prometheus StatefulSet referred to the PVC prometheus-storage, but the existing one was prometheus-pvc. It was the only monitoring pod that was not running.
    differs: The real pod was already bound to a node and stayed in ContainerCreating. Here it is recreated and stays Pending.
    source: &claim "gx-protocol-backend: docs/work-records/work_record_2025-12-14.md, part 4, 14 Dec 2025"
  expect:
    - {that: "ready(monitoring/prometheus) == 0", source: &audit "gx-infra-arch: WORK_RECORD_2025-12-14.md, part 9, 14 Dec 2025"}
    - {that: "not_ready(monitoring/*) == 1", source: *audit}
    - {that: "not_ready_for(missing claim) == 1", source: *claim}
