# How often does redis-sentinel restart in a day if it ends at every start?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: 2025-11-19-sentinel-restarts}
spec:
  question: How often does redis-sentinel restart in a day if it ends at every start?
  base: gx/operated
  date: "2025-11-16"
  overlays: [gx/overlays/history/redis-sentinel.yaml]
  horizon: 23h30m                          # kubectl gave the pods' age as 23h, which is up to 24 h
  incident:
    happened: Sentinel could not resolve its master and ended at every start, 280 to 285 times in 23 hours, 797 times until it was scaled to 0.
    differs: The crash is a fault of the scenario, not derived; the run has the first day only, as the pods' age at 797 restarts is not recorded.
    source: "gx-protocol-backend: docs/work-records/2025-11-19-resource-cleanup-and-image-transfer.md, 19 Nov 2025"
  faults:                                  # an error in its configuration: docs/reports/phase1-infrastructure-completion.md, 13 Nov
    - {name: no-master, kind: PodChaos, action: crash-loop, selector: {workloads: [backend-mainnet/redis-sentinel]}}
  expect:                                  # 280 to 285, and 6 more or fewer for the half hour by which the age is open
    - {that: "restarts(backend-mainnet/redis-sentinel) >= 274", source: &status "gx-protocol-backend: docs/PROJECT-STATUS-V3.md, 17 Nov 2025"}
    - {that: "restarts(backend-mainnet/redis-sentinel) <= 291", source: *status}
    - {that: "ready(backend-mainnet/redis) == 3", source: *status}
