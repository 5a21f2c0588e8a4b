apiVersion: gxsim/v1alpha1
kind: Model
metadata: {name: images}
spec:
  stations:
    - step: images/render
      upstream: {policy: roundRobin, maxFails: 0, tries: 1, readTimeout: 4s}
