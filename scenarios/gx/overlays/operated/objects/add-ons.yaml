# cert-manager, MetalLB and a registry that no workload used yet: I audit-outputs/vps2-*, vps4-*, 13 Dec.
# Version of cert-manager: B docs/reports/2025-11-17-ssl-ingress-deployment.md, 17 Nov.
# Assumed: the other versions, no requests, and no dependency on these pods. They only occupy pod slots.
# B is the repository gx-protocol-backend, and I is gx-infra-arch. Dates are in 2025.
---
apiVersion: v1
kind: List
items:
  - apiVersion: v1
    kind: Namespace
    metadata: {name: cert-manager}
  - apiVersion: v1
    kind: Namespace
    metadata: {name: metallb-system}
  - apiVersion: v1
    kind: Namespace
    metadata: {name: registry}
  - apiVersion: apps/v1
    kind: Deployment
    metadata: {name: cert-manager, namespace: cert-manager}
    spec:
      selector: {matchLabels: {app: cert-manager}}
      template:
        metadata: {labels: {app: cert-manager}}
        spec:
          containers:
            - name: controller
              image: quay.io/jetstack/cert-manager-controller:v1.19.1
  - apiVersion: apps/v1
    kind: Deployment
    metadata: {name: cert-manager-cainjector, namespace: cert-manager}
    spec:
      selector: {matchLabels: {app: cert-manager-cainjector}}
      template:
        metadata: {labels: {app: cert-manager-cainjector}}
        spec:
          containers:
            - name: cainjector
              image: quay.io/jetstack/cert-manager-cainjector:v1.19.1
  - apiVersion: apps/v1
    kind: Deployment
    metadata: {name: cert-manager-webhook, namespace: cert-manager}
    spec:
      selector: {matchLabels: {app: cert-manager-webhook}}
      template:
        metadata: {labels: {app: cert-manager-webhook}}
        spec:
          containers:
            - name: webhook
              image: quay.io/jetstack/cert-manager-webhook:v1.19.1
  - apiVersion: apps/v1
    kind: Deployment
    metadata: {name: controller, namespace: metallb-system}
    spec:
      selector: {matchLabels: {app: metallb, component: controller}}
      template:
        metadata: {labels: {app: metallb, component: controller}}
        spec:
          containers:
            - name: controller
              image: quay.io/metallb/controller:v0.14.9
  - apiVersion: apps/v1
    kind: DaemonSet
    metadata: {name: speaker, namespace: metallb-system}
    spec:
      selector: {matchLabels: {app: metallb, component: speaker}}
      template:
        metadata: {labels: {app: metallb, component: speaker}}
        spec:
          containers:
            - name: speaker
              image: quay.io/metallb/speaker:v0.14.9
  - apiVersion: apps/v1
    kind: Deployment
    metadata: {name: registry, namespace: registry}
    spec:
      selector: {matchLabels: {app: registry}}
      template:
        metadata: {labels: {app: registry}}
        spec:
          containers:
            - name: registry
              image: registry:2
