# Why does cm-acme-http-solver not start, leaving the API without a certificate?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: 2025-11-17-solver-refused}
spec:
  question: Why does cm-acme-http-solver not start, leaving the API without a certificate?
  base: gx/operated
  date: "2025-11-17"
  overlays: [gx/overlays/history/acme-solver.yaml, gx/overlays/history/limit-range-cause.yaml]
  horizon: 13m                             # the time it took to resolve
  incident:
    happened: The solver pod of cert-manager requested 10m of CPU and was rejected by a LimitRange with a minimum of 100m, until the minimum was lowered.
    differs: cert-manager creates a bare pod, but the run uses a Deployment. Certificates are not simulated.
    source: &record "gx-protocol-backend: docs/reports/2025-11-17-ssl-ingress-deployment.md, 17 Nov 2025"
  expect:
    - {that: "ready(backend-mainnet/cm-acme-http-solver) == 0", source: *record}
    - {that: "not_ready_for(admission) == 1", source: *record}                 # rejected by admission, not Pending
