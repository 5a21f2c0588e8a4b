apiVersion: gxsim/v1alpha1
kind: Suite
metadata: {name: gate}
spec:
  failOn: outcomes
  cases:
    - {name: shop, files: [snapshot.json]}
