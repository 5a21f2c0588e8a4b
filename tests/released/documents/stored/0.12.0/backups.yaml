apiVersion: gxsim/v1alpha1
kind: Model
spec:
  backups:
    - {name: dump, namespace: shop, workload: postgres, every: 6h, keep: 4, restore: [5m, 10m]}
