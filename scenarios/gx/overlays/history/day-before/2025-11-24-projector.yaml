# The day before the API returned 503. The projection was 24.8 hours old on 25 November, so it had been stalled since
# the previous morning: gx-protocol-backend docs/operations/INFRASTRUCTURE_FIXES_2025-11-25.md, 25 Nov 2025.
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: 2025-11-24-projector}
spec:
  base: gx/operated
  date: "2025-11-24"
  clock: "04:00"      # assumed: as in gx/2025-11-25-projector-cut-off
  horizon: 1h         # assumed: the question is asked an hour after the last event
  patches: [../api-limit-of-a-day.yaml]
  faults:
    - name: connection-reset
      kind: NetworkChaos
      action: partition
      selector: {workloads: [backend-mainnet/projector]}
      target: {namespaces: [fabric]}
