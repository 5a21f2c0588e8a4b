# A Model of two services with impatient users, for questions about retries. Each service has three pods at 70% utilisation.
apiVersion: gxsim/v1alpha1
kind: Model
metadata: {name: gx-retrying}
spec:
  edges:
    - {name: nginx, nodes: [srv1089618, srv1089624, srv1092158], source: "§3.2, without its rate limit"}
  populations:
    - name: impatient
      latitude: 48.86
      longitude: 2.35
      edge: srv1092158
      rate: 70
      clients: 1000
      retries: {attempts: 3, backoff: 500ms, jitter: 0.5, source: "chosen: 0.5, 1 and 2 s, as SDKs do by default"}
      source: chosen
  paths:
    - name: identity
      steps: [nginx, backend-mainnet/svc-identity]
      connectTimeout: 1s
      patience: 3s
      share: 0.5
      source: "chosen: tuned time-outs, where nginx's own is 60 s"
    - name: wallet
      steps: [nginx, backend-mainnet/svc-wallet]
      connectTimeout: 1s
      patience: 3s
      share: 0.5
      source: chosen
  stations:
    - {step: nginx, serviceTime: 200us, servers: 16, source: "as in model.yaml"}
    - step: backend-mainnet/svc-identity
      serviceTime: 300ms
      servers: 5
      source: "chosen: a pod does 16.7/s, so 70 % of three and 105 % of two"
    - step: backend-mainnet/svc-wallet
      serviceTime: 300ms
      servers: 5
      places: 25
      source: "chosen: the same, and a request that would wait longer than about 1.2 s is refused"
