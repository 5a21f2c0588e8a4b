# How often does redis-sentinel restart in a day if it crashes on every start?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: 2025-11-19-sentinel-restarts}
spec:
  question: How often does redis-sentinel restart in a day if it crashes on every start?
  base: gx/operated
  date: "2025-11-16"
  overlays: [gx/overlays/history/redis-sentinel.yaml]
  horizon: 23h30m                          # kubectl showed the age of the pods as 23h, which means up to 24 h
  incident:
    happened: Sentinel could not resolve its master and exited on every start. It restarted 280 to 285 times in 23 hours, and 797 times before it was scaled to 0.
    differs: The scenario injects the crash; it is not derived. The run covers only the first day, because the age of the pods at 797 restarts is not recorded.
    source: "gx-protocol-backend: docs/work-records/2025-11-19-resource-cleanup-and-image-transfer.md, 19 Nov 2025"
  faults:                                  # a configuration error: docs/reports/phase1-infrastructure-completion.md, 13 Nov
    - {name: no-master, kind: PodChaos, action: crash-loop, selector: {workloads: [backend-mainnet/redis-sentinel]}}
  expect:                                  # 280 to 285, plus or minus 6 for the half hour of uncertainty in the age
    - {that: "restarts(backend-mainnet/redis-sentinel) >= 274", source: &status "gx-protocol-backend: docs/PROJECT-STATUS-V3.md, 17 Nov 2025"}
    - {that: "restarts(backend-mainnet/redis-sentinel) <= 291", source: *status}
    - {that: "ready(backend-mainnet/redis) == 3", source: *status}
