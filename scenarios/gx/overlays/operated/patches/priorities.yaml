# No PriorityClasses: no backend manifest names one (B k8s/, 3 Dec). Assumed: neither did those of Fabric and
# monitoring, which are not public. Workloads with other differences lose their class in their own patch.
# B is the repository gx-protocol-backend, and I is gx-infra-arch. Dates are in 2025.
---
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata: {name: mainnet}
$patch: delete
---
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata: {name: monitoring}
$patch: delete
---
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata: {name: testnet}
$patch: delete
---
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata: {name: devnet}
$patch: delete
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: ca-root, namespace: fabric}
spec: {template: {spec: {priorityClassName: null}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: ca-tls, namespace: fabric}
spec: {template: {spec: {priorityClassName: null}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: ca-orderer, namespace: fabric}
spec: {template: {spec: {priorityClassName: null}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: ca-org1, namespace: fabric}
spec: {template: {spec: {priorityClassName: null}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: ca-org2, namespace: fabric}
spec: {template: {spec: {priorityClassName: null}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: ca-postgres, namespace: fabric}
spec: {template: {spec: {priorityClassName: null}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: loki, namespace: monitoring}
spec: {template: {spec: {priorityClassName: null}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: grafana, namespace: monitoring}
spec: {template: {spec: {priorityClassName: null}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: alertmanager, namespace: monitoring}
spec: {template: {spec: {priorityClassName: null}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: kube-state-metrics, namespace: monitoring}
spec: {template: {spec: {priorityClassName: null}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: postgres-exporter, namespace: monitoring}
spec: {template: {spec: {priorityClassName: null}}}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: node-exporter, namespace: monitoring}
spec: {template: {spec: {priorityClassName: null}}}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: promtail, namespace: monitoring}
spec: {template: {spec: {priorityClassName: null}}}
