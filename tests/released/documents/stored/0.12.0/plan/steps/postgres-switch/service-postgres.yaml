# Suggested by gxsim.
# kubectl -n shop patch service postgres --patch-file service-postgres.yaml
apiVersion: v1
kind: Service
metadata:
  name: postgres
  namespace: shop
spec:
  selector:
    app: null
    cnpg.io/cluster: postgres-ha
    cnpg.io/instanceRole: primary
