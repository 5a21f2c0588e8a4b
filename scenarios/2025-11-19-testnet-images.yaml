# Why do the pods of backend-testnet not start on srv1117946?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: 2025-11-19-testnet-images}
spec:
  question: Why do the pods of backend-testnet not start on srv1117946?
  base: gx/operated
  date: "2025-11-19"
  overlays: [gx/overlays/history/testnet-api.yaml]
  patches: [gx/overlays/history/testnet-pods.yaml, gx/overlays/history/testnet-images-cause.yaml]
  horizon: 30m                             # assumed: no duration is recorded
  incident:
    happened: The pods of the five testnet backend Deployments were down and were scaled to 0. srv1117946 did not have their images.
    differs: Some pods ran on other nodes and crashed there because the database refused them. The record counts 11 pods but lists 10.
    source: &record "gx-protocol-backend: docs/work-records/2025-11-19-resource-cleanup-and-image-transfer.md, 19 Nov 2025"
  expect:
    - {that: "not_ready(backend-testnet/svc-*) == 6", source: *record}
    - {that: "not_ready(backend-testnet/outbox-submitter) == 3", source: *record}
    - {that: "not_ready(backend-testnet/projector) == 1", source: *record}
    - {that: "not_ready_for(image*) >= 1", source: *record}                    # ImagePullBackOff; the number of pods is not recorded
