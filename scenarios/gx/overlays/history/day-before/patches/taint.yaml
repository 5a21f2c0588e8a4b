# gx-protocol-backend docs/work-records/2025-11-17_infrastructure_distribution_analysis.md, 17 Nov 2025
apiVersion: v1
kind: Node
metadata: {name: srv1117946}
spec:
  taints: [{key: workload, value: testnet, effect: NoSchedule}]
