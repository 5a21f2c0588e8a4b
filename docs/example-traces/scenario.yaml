# A recording of a small image service at 3 requests per second. tests/truth/latency/README.md gives the method.
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: images}
spec:
  manifests: [manifests.yaml, traces.jsonl.gz, usage.csv]
  model: model.yaml
  horizon: 1h
