# Suggested by gxsim.
# To simulate these steps, pass this file or its folder to any gxsim command with --apply.
# Delete the steps that you will not take, and those that need them. This file is not for the cluster.
apiVersion: gxsim/v1alpha1
kind: Plan
metadata:
  name: plan
spec:
  steps:
  - name: nodes-like-gpu-1
    text: 'Add 3 nodes like gpu-1. Gain: no pod is then missing.'
    effort: Setting
    totalNodes: 5
    nodeTaints:
    - nvidia.com/gpu=present:NoSchedule
    nodeResources:
      cpu: "8"
      memory: "32Gi"
      nvidia.com/gpu: "1"
    changes:
    - with: node=gpu-1
    - with: node=gpu-1
    - with: node=gpu-1
  - name: ml-search-replica
    needs:
    - nodes-like-gpu-1
    text: 'If each of ml/search and ml/vision is stateless, change replicas 1 → 2 and add topologySpreadConstraints
      over nodes with ScheduleAnyway. Gain: cuts the downtime to brief errors (ml/search and ml/vision).'
    effort: Setting
    assumes:
    - ml/search is stateless
    - ml/vision is stateless
    changes:
    - with: replica=ml/search
    - with: spread=ml/search
    - with: replica=ml/vision
    - with: spread=ml/vision
