# Suggested by gxsim.
# kubectl -n shop patch resourcequota team --patch-file quota.yaml
# Leave out any limit that is higher already.
apiVersion: v1
kind: ResourceQuota
metadata:
  name: team
  namespace: shop
spec:
  hard:
    requests.cpu: "5500m"
