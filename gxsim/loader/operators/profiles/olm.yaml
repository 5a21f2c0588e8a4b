apiVersion: gxsim/v1alpha1
kind: OperatorProfile
metadata:
  name: olm
spec:
  title: Operator Lifecycle Manager
  operator:
    - labels: {app: catalog-operator}
  components:
    # The operator force-deletes a pod as soon as it is evicted, so a failed node does not hold back its replacement.
    - name: catalog pod
      source: >-
        operator-framework/operator-lifecycle-manager: ensurePod in pkg/controller/registry/reconciler/grpc.go, and
        detectAndDeleteDeadPods in configmap.go
      match:
        labels: {olm.catalogSource: "*"}
        owners: [CatalogSource]
      groupByOwner: true
      internal: true
      background: true  # Only the installation and the upgrade of operators read a catalog.
      recreate: {like: ReplicaSet}
