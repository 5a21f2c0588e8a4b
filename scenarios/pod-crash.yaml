# Do users see an outage when a container crashes, and does it recover within the documented minute?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: pod-crash}
spec:
  question: Do users see an outage when a container crashes, and does it recover within the documented minute?
  manifests: [gx/cluster, gx/fabric, gx/backend, gx/monitoring]
  model: gx/model.yaml
  placement: gx/placement/documented.yaml
  horizon: 24h
  faults:
    - name: service
      kind: PodChaos
      action: container-kill
      mode: one
      selector: {namespaces: [backend-mainnet], labelSelectors: {app: svc-identity}}
      at: 14h
    - name: database
      kind: PodChaos
      action: container-kill
      selector: {pods: {backend-mainnet: [postgres-0]}}
      at: 15h
    - name: orderer
      kind: PodChaos
      action: container-kill
      selector: {pods: {fabric: [orderer0-0]}}
      at: 16h
  expect:
    - no_endpoint(backend-mainnet/svc-identity) == 0s           # two of three replicas are left
    - unavailable(backend-mainnet/svc-identity) >= 3s           # while postgres-primary restarts
    - without(backend-mainnet/svc-identity) < 60s               # §3.5
    - unavailable(backend-mainnet/postgres-primary) > 0s        # the Service selects a single instance
    - unavailable(backend-mainnet/postgres-primary) < 60s
    - without(fabric/orderer0) < 60s
    - quorum(orderers) == kept
    - tolerates_members(orderers) == 1                          # while one of five restarts
    - moved == 0
    - in_place == 3                                             # the first restart is immediate, on the same node
    - stuck == 0
