apiVersion: gxsim/v1alpha1
kind: Suite
spec:
  expect:
    - unavailable(shop/postgres) < 3m
