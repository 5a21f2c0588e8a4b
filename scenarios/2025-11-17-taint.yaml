# Why does the deleted postgres-0 not move to another node when srv1117946 is tainted?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: 2025-11-17-taint}
spec:
  question: Why does the deleted postgres-0 not move to another node when srv1117946 is tainted?
  base: gx/operated
  date: "2025-11-17"
  horizon: 1h
  incident:
    happened: postgres-0 stayed Pending because its local volume was on the tainted node. It ran there again once the taint was removed.
    differs: The record gives 45 minutes for the whole investigation, not for the taint alone, and does not say what users saw.
    source: &record "gx-protocol-backend: docs/work-records/2025-11-17_infrastructure_distribution_analysis.md, 17 Nov 2025"
  faults:                                  # both are recorded; assumed: the times, and that the taint lasts for the whole investigation
    - name: taint
      kind: NodeChaos
      action: node-taint
      selector: {nodes: [srv1117946]}
      parameters: {key: workload, value: testnet, effect: NoSchedule}
      at: 5m
      duration: 45m
    - {name: delete, kind: PodChaos, action: pod-kill, selector: {pods: {backend-mainnet: [postgres-0]}}, at: 6m}
  expect:
    - {that: "without(backend-mainnet/postgres) >= 44m", source: *record}      # Pending for as long as the taint exists
    - {that: "moved == 0", source: *record}
    - {that: "ready(backend-mainnet/postgres) == 3", source: *record}          # recovers once the taint is removed
