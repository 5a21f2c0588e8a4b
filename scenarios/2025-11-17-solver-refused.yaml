# Why does cm-acme-http-solver not start, so that the API gets no certificate?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: 2025-11-17-solver-refused}
spec:
  question: Why does cm-acme-http-solver not start, so that the API gets no certificate?
  base: gx/operated
  date: "2025-11-17"
  overlays: [gx/overlays/history/acme-solver.yaml, gx/overlays/history/limit-range-cause.yaml]
  horizon: 13m                             # the time that it took to resolve
  incident:
    happened: The solver pod of cert-manager asked for 10m of CPU and was refused by a LimitRange that wants 100m, until that was lowered.
    differs: cert-manager creates a bare pod, where the run has a Deployment; certificates are not simulated.
    source: &record "gx-protocol-backend: docs/reports/2025-11-17-ssl-ingress-deployment.md, 17 Nov 2025"
  expect:
    - {that: "ready(backend-mainnet/cm-acme-http-solver) == 0", source: *record}
    - {that: "not_ready_for(admission) == 1", source: *record}                 # forbidden, not Pending
