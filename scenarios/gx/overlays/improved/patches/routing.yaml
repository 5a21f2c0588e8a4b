# Keeps a request in the region where it entered. PreferClose routes by zone, and falls back to other zones when its own
# has no ready pod. externalTrafficPolicy: Local is as fast, but would drop a region's requests while its node is drained.
---
apiVersion: v1
kind: Node
metadata: {name: srv1089618, labels: {topology.kubernetes.io/zone: asia-southeast}}
---
apiVersion: v1
kind: Node
metadata: {name: srv1089624, labels: {topology.kubernetes.io/zone: americas}}
---
apiVersion: v1
kind: Node
metadata: {name: srv1092158, labels: {topology.kubernetes.io/zone: europe}}
---
apiVersion: v1
kind: Node
metadata: {name: srv1117946, labels: {topology.kubernetes.io/zone: europe}}
---
apiVersion: v1
kind: Service
metadata: {name: svc-identity, namespace: backend-mainnet}
spec: {trafficDistribution: PreferClose}
---
apiVersion: v1
kind: Service
metadata: {name: svc-wallet, namespace: backend-mainnet}
spec: {trafficDistribution: PreferClose}
---
apiVersion: v1
kind: Service
metadata: {name: svc-tokenomics, namespace: backend-mainnet}
spec: {trafficDistribution: PreferClose}
---
apiVersion: v1
kind: Service
metadata: {name: chaincode, namespace: fabric}
spec: {trafficDistribution: PreferClose}
