# What do users see while the pods on srv1089618 cannot reach other nodes or DNS?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: 2025-12-14-pods-cut-off}
spec:
  question: What do users see while the pods on srv1089618 cannot reach other nodes or DNS?
  base: gx/operated
  date: "2025-12-14"
  patches: [gx/overlays/history/after-reinstall.yaml]
  horizon: 8m         # assumed: the duration is unknown
  incident:
    happened: Pods on srv1089618 could not reach other nodes, Service addresses or DNS. On that node, outbox-submitter was in CrashLoopBackOff and svc-admin failed its database check until K3s was restarted.
    differs: The record shows svc-governance with 3 of 3 pods ready. Here none is ready, although none runs on srv1089618, because postgres-0 and the only CoreDNS pod do, so probes also fail on the other nodes. The record does not say which traffic still worked.
    source: &record "gx-infra-arch: WORK_RECORD_20251214.md, health check of 11:05, 14 Dec 2025"
  faults:
    - name: other-nodes
      kind: NetworkChaos
      action: partition
      at: 1m
      selector: {nodes: [srv1089618], namespaces: [backend-mainnet, fabric, kube-system, monitoring]}
      target: {nodes: [srv1089624, srv1092158, srv1117946]}
    # No Service address was reachable. Assumed: the fault cuts off the two that the record names, whose pods are on the same node.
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
