# What runs on the planned worker once testnet and devnet are deployed within their documented quotas?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: testnet-devnet}
spec:
  question: What runs on the planned worker once testnet and devnet are deployed within their documented quotas?
  manifests: [gx/cluster, gx/fabric, gx/backend, gx/monitoring]
  overlays: [gx/overlays/testnet, gx/overlays/devnet]
  model: gx/model.yaml
  placement: gx/placement/documented.yaml
  horizon: 1h
  expect:
    # The quotas allow PVCs for five of the ten StatefulSets in fabric-testnet, and three of the seven in fabric-devnet.
    - missing == 9
    - pending == 0
    - quorum(orderers) == kept
    - tolerates_nodes(orderers) == 1
    - unavailable(backend-mainnet/*) == 0s
    - moved == 0
    - stuck == 0
