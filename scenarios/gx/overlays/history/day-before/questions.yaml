# What an operator could have asked the day before each incident, and what the answer should have said.
# `says` are words in the default output; `differs` is where it says something else, and why.
# tests/project/test_day_before.py asks them all, and docs/history.md shows them.
- day: 2025-11-16
  command: gxsim lose srv1117946 -f gx/before/2025-11-16 --no-advise
  should: "No request is answered: postgres-0 and its volume are only there. postgres-1 is on the same node."
  says: [OUTAGE, all requests until repair, volume is on this node, only postgres-0]
- day: 2025-11-17
  command: gxsim diff gx/operated gx/before/2025-11-17-taint
  should: postgres-0 and postgres-1 cannot start again once deleted.
  says: [UNSAFE, postgres-0 and postgres-1 cannot be rescheduled once deleted]
- day: 2025-11-18
  command: gxsim diff gx/operated gx/before/2025-11-18-default-deny
  should: "This policy cuts Prometheus from 2 namespaces: all their alerts go blind."
  says: [monitoring/prometheus cannot scrape, 2 namespaces, their alerts cannot fire]
  differs: It is a warning, so that only --fail-on warning stops the change. Alerts on what other exporters show go on.
- day: 2025-11-23
  command: gxsim forecast -f gx/before/2025-11-23-disk
  should: At 12 GB a day, as since the start, the disk meets the limit for images (85 %) in 9 days; 76 of 85 images are unused.
  says: [Image garbage collection on srv1089618 starts in 9 days]
  differs: >-
    The record's 12 GB are those of df, which is 12.9 GB, and Loki adds 0.3. A Model has the share of unused images, not
    their number. It became 4 GB a day.
- day: 2025-11-24
  command: gxsim alerts gx/before/2025-11-24-projector
  should: The projection is 1 h old and grows. In 23 h svc-identity, 3 of 3, gets unready. Who is notified?
  says: [ProjectionLagCritical fires, backend-mainnet/svc-identity, no one is notified]
  differs: The six other API services read the same limit, so that 21 pods get unready, not 3.
- day: 2025-11-24
  command: gxsim diff gx/operated gx/before/2025-11-24-service
  should: postgres-primary selects three databases that do not replicate.
  says: [UNSAFE, postgres-primary routes to three databases that do not share their data]
- day: 2025-12-12
  command: gxsim check -f gx/before/2025-12-12
  should: >-
    These pods run and could not start again: their image is on no other server; their claim does not exist; their quota
    is full.
  says: [cannot restart, PVC not found, image is on no other node]
  differs: No quota is recorded as full on this day, so that none is named.
- day: 2025-12-13
  command: gxsim alerts gx/before/2025-12-13-prometheus
  should: "is Pending, so no alert can fire"
  says: ["is Pending, so no alert can fire"]
- day: 2025-12-24
  command: gxsim diff gx/before/2025-12-24 gx/before/2025-12-24-address
  should: peer0-org2.fabric-mainnet does not exist.
  says: [UNSAFE, "peer0-org2.fabric-mainnet, which does not exist"]
