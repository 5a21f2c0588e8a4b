# Do writes reach the mainnet ledger?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: 2025-12-25-peers-misaddressed}
spec:
  question: Do writes reach the mainnet ledger?
  base: gx/operated
  date: "2025-12-25"
  patches: [gx/overlays/history/after-reinstall.yaml, gx/overlays/history/submitter-asks-both.yaml, gx/overlays/history/peer-address-cause.yaml]
  horizon: 10m
  dataPlane: [traffic, ledger]
  incident:
    happened: The mainnet submitter was configured with a peer in the namespace fabric-mainnet, which did not exist. No write reached a chain, although registration and login worked.
    differs: The real error was that no peer endorsed for two new organisations that the submitter also named. gxsim does not model identities, so it stops at the address.
    source: &record "gx-infra-arch: CRITICAL_FINDINGS_2025-12-25.md, 25 Dec 2025"
  expect:
    - {that: "stood_still(mainnet) >= 10m", source: *record}      # the whole run
    - {that: "answered(identity*) == 100%", source: *record}
