# The change that was found on 25 November. Its date is not recorded, and is assumed.
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: 2025-11-24-service}
spec:
  base: gx/operated
  date: "2025-11-24"
  patches: [../postgres-1-empty.yaml, ../one-name-for-three-cause.yaml]
