apiVersion: gxsim/v1alpha1
kind: Study
metadata: {name: cart}
spec:
  input: node-loss.yaml
  set:
    deploy/cart:spec.template.spec.tolerations:
      - {key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 300}
  axes:
    - name: toleration
      field: deploy/cart:spec.template.spec.tolerations[0].tolerationSeconds
      values: [30, 60, 120, 300]
    - name: grace
      field: model:controlPlane.nodeMonitorGracePeriod
      from: 20s
      to: 60s
      steps: 3
  measures: [unavailable(shop/cart)]
  precision: 5%
