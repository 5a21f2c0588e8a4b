apiVersion: gxsim/v1alpha1
kind: Study
metadata: {name: yearly}
spec:
  input: ../example/shop.yaml
  set:
    model:failureRates: [{target: node, mtbf: 180d, mttr: [1h, 4h], source: chosen}]
  axes:
    - {name: mtbf, field: "model:failureRates[0].mtbf", values: [90d, 180d, 365d]}
    - {name: carts, field: "deploy/cart:spec.replicas", values: [1, 2]}
  measures: [yearly_downtime(product), yearly_downtime(shop/cart) < 5m]
  runs: 1
