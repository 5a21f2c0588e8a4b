# postgres-1 had no tables, so one of the three databases was unusable: B docs/operations/INFRASTRUCTURE_FIXES_2025-11-25.md, 25 Nov.
# B is the repository gx-protocol-backend. Dates are in 2025.
apiVersion: gxsim/v1alpha1
kind: Model
metadata: {name: postgres-1-empty}
spec:
  stores:
    - {$patch: merge}
    - {name: independent, podsWithData: [postgres-0, postgres-2], source: "B docs/operations/INFRASTRUCTURE_FIXES_2025-11-25.md, 25 Nov"}
