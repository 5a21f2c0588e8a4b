# What happens to a shop on EKS when AWS reclaims all its Spot nodes?
# A made-up cluster: a managed node group runs Karpenter, whose two NodePools run the shop.
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: cloud}
spec:
  question: What happens to a shop on EKS when AWS reclaims all its Spot nodes?
  manifests: [cloud]
  horizon: 30m
  faults:
    - kind: NodeChaos
      action: spot-interruption
      selector: {nodeSelectors: {karpenter.sh/capacity-type: spot}}
      at: 5m
  expect:
    - pending == 0
    - unavailable(shop/web) == 0s
