# Does the outage end when srv1089624 recovers, if users time out after three seconds and retry three times?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: retry-storm}
spec:
  question: Does the outage end when srv1089624 recovers, if users time out after three seconds and retry three times?
  manifests: [gx/cluster, gx/fabric, gx/backend, gx/monitoring]
  model: gx/model-retrying.yaml
  placement: gx/placement/documented.yaml
  horizon: 40m
  dataPlane: [traffic]
  faults:
    - name: loss
      kind: NodeChaos
      action: node-stop
      selector: {nodes: [srv1089624]}
      at: 10m
      duration: 10m
  expect:
    # Two of three pods can serve 95% of the load, and users send each request up to four times. Abandoned requests are
    # still served, so the unbounded queue never drains. Only requests sent before the failure succeed.
    - answered(identity) < 30%
    - attempts(impatient) > 2
    # The same load, with the queue limited to what users will wait for. Rejected requests cost nothing.
    - answered(wallet) > 98%
    - p99(wallet) < 8s
    - stuck == 0
