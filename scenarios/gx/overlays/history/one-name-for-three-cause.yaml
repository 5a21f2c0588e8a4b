# postgres-primary spread connections over all three pods: B docs/operations/INFRASTRUCTURE_FIXES_2025-11-25.md, 25 Nov.
# The public manifest selects only postgres-0, so the live Service differed from it.
# B is the repository gx-protocol-backend. Dates are in 2025.
apiVersion: v1
kind: Service
metadata: {name: postgres-primary, namespace: backend-mainnet}
spec:
  selector: {statefulset.kubernetes.io/pod-name: null}
