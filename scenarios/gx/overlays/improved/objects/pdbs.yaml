# Keeps consecutive drains from evicting both replicas of a pair.
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: coredns, namespace: kube-system}
spec: {maxUnavailable: 1, selector: {matchLabels: {k8s-app: kube-dns}}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: ingress-nginx-controller, namespace: ingress-nginx}
spec: {maxUnavailable: 1, selector: {matchLabels: {app: ingress-nginx}}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: chaincode, namespace: fabric}
spec: {maxUnavailable: 1, selector: {matchLabels: {app: chaincode}}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: ca-org1, namespace: fabric}
spec: {maxUnavailable: 1, selector: {matchLabels: {ca: ca-org1}}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: ca-postgres, namespace: fabric}
spec: {maxUnavailable: 1, selector: {matchLabels: {app: ca-postgres}}}
