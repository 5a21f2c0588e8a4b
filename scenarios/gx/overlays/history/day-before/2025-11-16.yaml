# The day before the databases were found on srv1117946. They were placed as in gx/operated:
# gx-protocol-backend docs/infrastructure/POD_DISTRIBUTION_ANALYSIS.md, 17 Nov 2025. Assumed: the rest is as on 13 December.
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: 2025-11-16}
spec:
  base: gx/operated
  date: "2025-11-16"
