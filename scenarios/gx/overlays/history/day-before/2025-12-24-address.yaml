# The change that was found on 25 December. Its date is not recorded, and is assumed.
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: 2025-12-24-address}
spec:
  base: gx/before/2025-12-24
  date: "2025-12-24"
  patches: [../peer-address-cause.yaml]
