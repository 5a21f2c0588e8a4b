# Suggested by gxsim.
# kubectl apply -f store.yaml
apiVersion: postgresql.cnpg.io/v1
kind: Cluster
metadata:
  name: postgres-ha
  namespace: shop
  annotations:
    gxsim/replaces: postgres
spec:
  instances: 3
  imageName: ghcr.io/cloudnative-pg/postgresql:17-standard-trixie
  resources:
    requests:
      cpu: "1"
      memory: "2Gi"
  storage:
    size: "50Gi"
    storageClass: local-path
  affinity:
    podAntiAffinityType: required
  bootstrap:
    initdb:
      import:
        type: monolith
        databases:
        - '*'
        roles:
        - '*'
        source:
          externalCluster: old
  externalClusters:
  - name: old
    connectionParameters:
      host: postgres
      port: "5432"
      user: postgres
      dbname: postgres
    password:
      name: postgres-ha-password
      key: password
