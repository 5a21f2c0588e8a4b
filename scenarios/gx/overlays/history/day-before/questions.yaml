# What an operator could have asked the day before each incident, and what the answer should have said.
# `says` lists phrases in the output. `differs` explains where the output differs from `should`, and why.
# tests/project/test_day_before.py runs all commands, and ../README.md shows them.
- day: 2025-11-16
  command: gxsim lose srv1117946 -f gx/before/2025-11-16 --no-advise
  should: "All requests fail, because postgres-0 and its volume are only on this node. postgres-1 is on the same node."
  says: [OUTAGE, until repair, stops all requests, only to postgres-0, volume is on srv1117946]
- day: 2025-11-17
  command: gxsim diff gx/operated gx/before/2025-11-17-taint
  should: postgres-0 and postgres-1 cannot be recreated once deleted.
  says: [UNSAFE, postgres-0 and postgres-1 cannot be rescheduled once deleted]
- day: 2025-11-18
  command: gxsim diff gx/operated gx/before/2025-11-18-default-deny
  should: This policy blocks Prometheus from 2 namespaces, so none of their alerts can fire.
  says: [monitoring/prometheus cannot scrape, 2 namespaces, their alerts cannot fire]
  differs: It is a warning, so only --fail-on warning stops the change. Alerts based on other exporters keep working.
- day: 2025-11-23
  command: gxsim forecast -f gx/before/2025-11-23-disk
  should: At its average growth of 12 GB a day, the disk reaches the image GC threshold (85%) in 9 days. 76 of 85 images are unused.
  says: [Image garbage collection on srv1089618 starts in 9 days (at 85% full)]
  differs: >-
    The record's 12 GB are in the units of df, which is 12.9 GB, and Loki adds 0.3. A Model has the share of unused
    images, not their number. Actual growth turned out to be 4 GB a day.
- day: 2025-11-24
  command: gxsim alerts gx/before/2025-11-24-projector
  should: The projection is 1 h old and ageing. In 23 h all 3 svc-identity pods become not ready. Who is notified?
  says: [ProjectionLagCritical fires, backend-mainnet/svc-identity, no one is notified]
  differs: The six other API services use the same limit, so 21 pods become not ready, not 3.
- day: 2025-11-24
  command: gxsim diff gx/operated gx/before/2025-11-24-service
  should: postgres-primary selects three databases that do not replicate.
  says: [UNSAFE, postgres-primary routes to three databases that do not share their data]
- day: 2025-12-12
  command: gxsim check -f gx/before/2025-12-12 -o wide
  should: >-
    These pods are running but could not restart, because their image is on no other node, their PVC does not exist
    or their quota is exhausted.
  says: [cannot restart, PVC not found, image is on no other node]
  differs: >-
    No quota is recorded as exhausted on this day, so none is reported. The default screen gives its blocks to
    outages, and says only that Prometheus has an error.
- day: 2025-12-13
  command: gxsim alerts gx/before/2025-12-13-prometheus
  should: "is Pending, so no alert can fire"
  says: ["is Pending, so no alert can fire"]
- day: 2025-12-24
  command: gxsim diff gx/before/2025-12-24 gx/before/2025-12-24-address
  should: peer0-org2.fabric-mainnet does not exist.
  says: [UNSAFE, "peer0-org2.fabric-mainnet, which does not exist"]
