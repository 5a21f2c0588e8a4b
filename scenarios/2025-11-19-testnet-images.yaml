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
  horizon: 30m                             # chosen: no duration is recorded
  incident:
    happened: The pods of testnet's five backend Deployments were down and were scaled to 0; srv1117946 lacked their images.
    differs: Some pods stood on other servers and crashed there, as the database refused them; the record counts 11 pods and lists 10.
    source: &record "gx-protocol-backend: docs/work-records/2025-11-19-resource-cleanup-and-image-transfer.md, 19 Nov 2025"
  expect:
    - {that: "not_ready(backend-testnet/svc-*) == 6", source: *record}
    - {that: "not_ready(backend-testnet/outbox-submitter) == 3", source: *record}
    - {that: "not_ready(backend-testnet/projector) == 1", source: *record}
    - {that: "not_ready_for(image*) >= 1", source: *record}                    # ImagePullBackOff; of how many is not recorded
