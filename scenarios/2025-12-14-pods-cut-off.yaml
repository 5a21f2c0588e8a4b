# What do users meet while the pods of srv1089618 reach no other server and no DNS?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: 2025-12-14-pods-cut-off}
spec:
  question: What do users meet while the pods of srv1089618 reach no other server and no DNS?
  base: gx/operated
  date: "2025-12-14"
  patches: [gx/overlays/history/after-reinstall.yaml]
  horizon: 8m         # chosen: how long it lasted is not known
  incident:
    happened: Pods of srv1089618 reached no other node, no Service address and no DNS; outbox-submitter was in CrashLoopBackOff and svc-admin failed its check of the database there, until K3s was restarted.
    differs: The record has svc-governance at 3 of 3 ready; here none is, though none runs on srv1089618, as postgres-0 and the one CoreDNS pod do, so that probes on the other nodes fail, too; the record does not say what the cut spared.
    source: &record "gx-infra-arch: WORK_RECORD_20251214.md, health check of 11:05, 14 Dec 2025"
  faults:
    - name: other-nodes
      kind: NetworkChaos
      action: partition
      at: 1m
      selector: {nodes: [srv1089618], namespaces: [backend-mainnet, fabric, kube-system, monitoring]}
      target: {nodes: [srv1089624, srv1092158, srv1117946]}
    # No Service address was reached; chosen: the cut is from the two that the record names, whose pods are on the same node.
    - name: service-addresses
      kind: NetworkChaos
      action: partition
      at: 1m
      selector: {nodes: [srv1089618], namespaces: [backend-mainnet], expressionSelectors: [{key: app, operator: NotIn, values: [postgres]}]}
      target: {workloads: [kube-system/coredns, backend-mainnet/postgres]}
  expect:
    - {that: "ready(backend-mainnet/outbox-submitter) == 0", source: *record}
    - {that: "restarts(backend-mainnet/outbox-submitter) > 1", source: *record}
    - {that: "not_ready(backend-mainnet/svc-admin) >= 1", source: *record}
    - {that: "ready(backend-mainnet/svc-governance) == 3", source: *record}
