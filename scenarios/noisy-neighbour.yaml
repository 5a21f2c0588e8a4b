# Who is affected when a runaway process uses every core of srv1089624, and later when one runs inside each svc-wallet pod?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: noisy-neighbour}
spec:
  question: Who is affected when a runaway process uses every core of srv1089624, and later when one runs inside each svc-wallet pod?
  manifests: [gx/cluster, gx/fabric, gx/backend, gx/monitoring]
  model: gx/model-computing.yaml
  placement: gx/placement/documented.yaml
  horizon: 90m
  dataPlane: [traffic]
  faults:
    - name: beside
      kind: StressChaos
      action: cpu-stress
      selector: {nodes: [srv1089624]}
      parameters: {workers: 64}
      at: 20m
      duration: 20m
    - name: inside
      kind: StressChaos
      action: cpu-stress
      selector: {workloads: [Deployment/svc-wallet]}
      parameters: {workers: 4}
      at: 60m
      duration: 20m
  expect:
    # On the host: the process has the weight of a one-core request, and pods request seven cores. Each pod gets twice
    # its request, which equals its limit, so requests protect the pods.
    - p99(identity) < 70ms                                      # exponential CPU time with a mean of 10 ms gives 46 ms, plus some queueing
    # In the pod: five threads share the cgroup limit of one core, so a request takes 50 ms of CPU time and capacity is halved.
    - p99(wallet) > 300ms
    - answered(all) == 100%
    - moved == 0
    - stuck == 0
