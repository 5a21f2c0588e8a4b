# Does svc-tokenomics stay up while nothing is written to the chain?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: 2025-12-13-quiet-chain}
spec:
  question: Does svc-tokenomics stay up while nothing is written to the chain?
  base: gx/operated
  date: "2025-12-12"
  clock: "05:40"      # ten minutes before the last event is a day old
  patches: [gx/overlays/history/tokenomics-limit-of-a-day.yaml, gx/overlays/history/quiet-chain-cause.yaml]
  horizon: 1h
  incident:
    happened: There had been no transaction for two days. svc-tokenomics had 0 of 3 pods ready because its probe allowed a projection age of at most 24 h. The projector was healthy.
    differs: The run ends 50 minutes after the limit is exceeded. The real pods were found a day later, and the limit was raised to 30 days.
    source: "gx-infra-arch: WORK_RECORD_2025-12-13.md, sessions 2 and 3, 13 Dec 2025"
  expect:
    - {that: "ready(backend-mainnet/svc-tokenomics) == 0", source: &two "gx-infra-arch: WORK_RECORD_2025-12-13.md, session 2, 13 Dec 2025"}
    - {that: "not_ready(backend-mainnet/svc-tokenomics) == 3", source: *two}
    - {that: "ready(backend-mainnet/projector) == 1", source: &three "gx-infra-arch: WORK_RECORD_2025-12-13.md, session 3, 13 Dec 2025"}
    - {that: "ready(backend-mainnet/svc-identity) == 3", source: *three}
