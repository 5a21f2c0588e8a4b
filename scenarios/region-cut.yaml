# What happens when the region in Asia is cut off from the other two for an hour?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: region-cut}
spec:
  question: What happens when the region in Asia is cut off from the other two for an hour?
  manifests: [gx/cluster, gx/fabric, gx/backend, gx/monitoring]
  model: gx/model.yaml
  placement: gx/placement/documented.yaml
  horizon: 24h
  faults:
    - name: cut
      kind: NetworkChaos
      action: partition
      selector: {nodeSelectors: {topology.kubernetes.io/region: asia-southeast}}
      at: 14h
      duration: 1h
  expect:
    - quorum(orderers) == kept                                  # three of five, in the other regions
    - tolerates_nodes(orderers) == 0
    - quorum(etcd) == kept                                      # the member in Asia is in the minority
    - tolerates_members(etcd) == 0
    # The controller manager led on this node. Another takes over after 17 s, and then gives every node a full 50 s grace period.
    - detected(srv1089618) >= 65s
    - detected(srv1089618) <= 75s
    - moved == 10
    - in_place == 11                                            # they keep running on the isolated node, but no client reaches them
    - stuck == 0                                                # everything recovers with the node
    - pending == 0
    - missing == 0
    - volumes_unreachable == 9
    - volumes_lost == 0
    - no_endpoint(backend-mainnet/svc-*) == 0s                  # as seen from the other regions
    - unavailable(backend-mainnet/svc-*) >= 1h                  # every request depends on postgres-primary
    - unavailable(kube-system/kube-dns) >= 367s
    - unavailable(kube-system/kube-dns) <= 390s
    - unavailable(backend-mainnet/postgres-primary) >= 1h
    - unavailable(backend-mainnet/postgres-primary) <= 61m
