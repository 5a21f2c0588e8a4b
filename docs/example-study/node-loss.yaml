# The made-up shop of ../example loses the node of its cart.
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: node-loss}
spec:
  manifests: [../example/shop.yaml]
  model: ../example/model.yaml
  ties: name  # the same pods run on worker-1 with every seed
  horizon: 2h
  faults:
    - {name: loss, kind: NodeChaos, action: node-stop, selector: {nodes: [worker-1]}, at: 10m, duration: 1h}
  expect:
    - unavailable(shop/cart) < 6m
