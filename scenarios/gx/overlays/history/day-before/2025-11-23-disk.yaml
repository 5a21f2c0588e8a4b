# The evening of the first clean-up of srv1089618, 20 days before its disk was at 79 % again.
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: 2025-11-23-disk}
spec:
  base: gx/operated
  patches: [patches/disks.yaml]
