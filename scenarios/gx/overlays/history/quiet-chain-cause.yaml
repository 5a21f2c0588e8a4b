# Nothing is written. The last event was on 11 December at 05:49:52 (I WORK_RECORD_2025-12-13.md, session 3, 13 Dec).
# B is the repository gx-protocol-backend, and I is gx-infra-arch. Dates are in 2025.
apiVersion: gxsim/v1alpha1
kind: Model
metadata: {name: quiet-chain}
spec:
  paths:
    - {$patch: merge}
    - {name: identity, share: 0.95}
    - {name: identity-write, share: 0}
  ledgers:
    - {$patch: merge}
    - {name: mainnet, projectionAge: 23h50m}      # at 05:40 on 12 December, when the run starts
