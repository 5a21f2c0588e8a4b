apiVersion: v1
kind: Node
metadata:
  name: system-1
  labels:
    kubernetes.io/hostname: system-1
    kubernetes.io/os: linux
    kubernetes.io/arch: amd64
    node.kubernetes.io/instance-type: m6i.large
    topology.kubernetes.io/region: us-east-1
    topology.kubernetes.io/zone: us-east-1a
    topology.ebs.csi.aws.com/zone: us-east-1a
    eks.amazonaws.com/nodegroup: system
spec:
  providerID: aws:///us-east-1a/system-1
  taints: [{key: CriticalAddonsOnly, value: "true", effect: NoSchedule}]
status:
  capacity: {cpu: "2", memory: 7780Mi, pods: "29"}
  allocatable: {cpu: 1930m, memory: 6972Mi, pods: "29"}
  nodeInfo: {kubeletVersion: v1.33.5-eks-113cf36}
---
apiVersion: v1
kind: Node
metadata:
  name: system-2
  labels:
    kubernetes.io/hostname: system-2
    kubernetes.io/os: linux
    kubernetes.io/arch: amd64
    node.kubernetes.io/instance-type: m6i.large
    topology.kubernetes.io/region: us-east-1
    topology.kubernetes.io/zone: us-east-1b
    topology.ebs.csi.aws.com/zone: us-east-1b
    eks.amazonaws.com/nodegroup: system
spec:
  providerID: aws:///us-east-1b/system-2
  taints: [{key: CriticalAddonsOnly, value: "true", effect: NoSchedule}]
status:
  capacity: {cpu: "2", memory: 7780Mi, pods: "29"}
  allocatable: {cpu: 1930m, memory: 6972Mi, pods: "29"}
  nodeInfo: {kubeletVersion: v1.33.5-eks-113cf36}
---
apiVersion: v1
kind: Node
metadata:
  name: apps-1
  labels:
    kubernetes.io/hostname: apps-1
    kubernetes.io/os: linux
    kubernetes.io/arch: amd64
    node.kubernetes.io/instance-type: m6i.xlarge
    topology.kubernetes.io/region: us-east-1
    topology.kubernetes.io/zone: us-east-1a
    topology.ebs.csi.aws.com/zone: us-east-1a
    karpenter.sh/nodepool: apps
    karpenter.sh/capacity-type: on-demand
spec:
  providerID: aws:///us-east-1a/apps-1
status:
  capacity: {cpu: "4", memory: 15700Mi, pods: "58"}
  allocatable: {cpu: 3920m, memory: 14632Mi, pods: "58"}
  nodeInfo: {kubeletVersion: v1.33.5-eks-113cf36}
---
apiVersion: v1
kind: Node
metadata:
  name: apps-2
  labels:
    kubernetes.io/hostname: apps-2
    kubernetes.io/os: linux
    kubernetes.io/arch: amd64
    node.kubernetes.io/instance-type: m6i.xlarge
    topology.kubernetes.io/region: us-east-1
    topology.kubernetes.io/zone: us-east-1b
    topology.ebs.csi.aws.com/zone: us-east-1b
    karpenter.sh/nodepool: apps
    karpenter.sh/capacity-type: on-demand
spec:
  providerID: aws:///us-east-1b/apps-2
status:
  capacity: {cpu: "4", memory: 15700Mi, pods: "58"}
  allocatable: {cpu: 3920m, memory: 14632Mi, pods: "58"}
  nodeInfo: {kubeletVersion: v1.33.5-eks-113cf36}
---
apiVersion: v1
kind: Node
metadata:
  name: apps-3
  labels:
    kubernetes.io/hostname: apps-3
    kubernetes.io/os: linux
    kubernetes.io/arch: amd64
    node.kubernetes.io/instance-type: m6i.xlarge
    topology.kubernetes.io/region: us-east-1
    topology.kubernetes.io/zone: us-east-1c
    topology.ebs.csi.aws.com/zone: us-east-1c
    karpenter.sh/nodepool: apps
    karpenter.sh/capacity-type: on-demand
spec:
  providerID: aws:///us-east-1c/apps-3
status:
  capacity: {cpu: "4", memory: 15700Mi, pods: "58"}
  allocatable: {cpu: 3920m, memory: 14632Mi, pods: "58"}
  nodeInfo: {kubeletVersion: v1.33.5-eks-113cf36}
---
apiVersion: v1
kind: Node
metadata:
  name: spot-1
  labels:
    kubernetes.io/hostname: spot-1
    kubernetes.io/os: linux
    kubernetes.io/arch: amd64
    node.kubernetes.io/instance-type: m6i.large
    topology.kubernetes.io/region: us-east-1
    topology.kubernetes.io/zone: us-east-1a
    topology.ebs.csi.aws.com/zone: us-east-1a
    karpenter.sh/nodepool: spot
    karpenter.sh/capacity-type: spot
spec:
  providerID: aws:///us-east-1a/spot-1
  taints: [{key: spot, value: "true", effect: NoSchedule}]
status:
  capacity: {cpu: "2", memory: 7780Mi, pods: "29"}
  allocatable: {cpu: 1930m, memory: 6972Mi, pods: "29"}
  nodeInfo: {kubeletVersion: v1.33.5-eks-113cf36}
---
apiVersion: v1
kind: Node
metadata:
  name: spot-2
  labels:
    kubernetes.io/hostname: spot-2
    kubernetes.io/os: linux
    kubernetes.io/arch: amd64
    node.kubernetes.io/instance-type: m6i.large
    topology.kubernetes.io/region: us-east-1
    topology.kubernetes.io/zone: us-east-1b
    topology.ebs.csi.aws.com/zone: us-east-1b
    karpenter.sh/nodepool: spot
    karpenter.sh/capacity-type: spot
spec:
  providerID: aws:///us-east-1b/spot-2
  taints: [{key: spot, value: "true", effect: NoSchedule}]
status:
  capacity: {cpu: "2", memory: 7780Mi, pods: "29"}
  allocatable: {cpu: 1930m, memory: 6972Mi, pods: "29"}
  nodeInfo: {kubeletVersion: v1.33.5-eks-113cf36}
