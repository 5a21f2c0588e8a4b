# Recovery targets for both designs: gxsim survive -f gx --suite gx/suite, and likewise for gx/improved.
# The targets are this study's own, not GX's.
apiVersion: gxsim/v1alpha1
kind: Suite
metadata:
  name: gx
spec:
  expect:
    - unavailable(*) < 2m
    - writes_lost(*) < 1m
  exceptions:
    - object: fabric/ca-*
      rule: node-loss
      reason: Issued certificates stay valid while a CA is down.
      lastDay: 2099-12-31
    - object: monitoring/*
      rule: node-loss
      reason: No request needs the monitoring stack.
      lastDay: 2099-12-31
    - object: fabric/ca-*
      rule: data-loss
      reason: A CA's keys rarely change, and a daily snapshot has them.
      lastDay: 2099-12-31
    - object: monitoring/*
      rule: data-loss
      reason: Metrics and logs are not backed up.
      lastDay: 2099-12-31
