# Labels for scenarios/gx/overlays/history/README.md. Model-labelled, from the operator's records.
# The records were searched for incidents before any scenario was written, and gave 27: those below, and the scenarios.

# Scenarios that are not among the 27.
foundLater: [gx/2025-12-13-quiet-chain]

# Scenarios that do not agree with the record: the expectations that fail, and why.
disagree:
  gx/2025-12-14-pods-cut-off:
    fails: ["ready(backend-mainnet/svc-governance) == 3"]
    why: >-
      The record says that the pods of srv1089618 reached no other node, and that svc-governance, whose probe asks the database,
      had 3 of 3 pods ready. In gxsim it has none ready, though none runs there: postgres-0 and the one CoreDNS pod are on the
      cut node, so the probes on the other nodes fail, too. The real cut must have spared something; the record does not say what.

notReplayed:
  - day: 2025-11-16
    happened: API and worker pods were in a crash loop for two days, as their image lacked its generated database client.
    why: gxsim does not know what is in an image. Given the crashes, it would only repeat that.
  - day: 2025-11-23
    happened: The disk of srv1089618 was 76 % full, of build cache and archives; 68 GB were freed.
    why: No manifest shows what is written to the host outside Kubernetes. Given the level, `forecast` extrapolates from it.
  - day: 2025-12-11
    happened: Fees were shown as 0, because new chaincode ran with an old projector.
    why: gxsim does not know the content of events or responses.
  - day: 2025-12-13
    happened: The same disk was 79 % full again; the next day 535 GB of images were removed from three servers.
    why: No manifest shows how many images are built. The rate fell to a third after 23 November.
  - day: 2025-12-13
    happened: Four API services had 1 of 3 pods ready, because their Secret had the wrong database password.
    why: gxsim does not know which password a database accepts.
  - day: 2025-12-14
    happened: outbox-submitter had restarted 149 times in 56 hours, and in testnet 1353 times in 19 days.
    why: Several causes overlap, and the record does not say when each held. A crash every 20 minutes would have to be given.
  - day: 2025-12-17
    happened: Two of four servers were found NotReady, while the API server answered.
    why: No cause is recorded. Had both been down, etcd would have lost quorum, so node failures do not explain it.
  - day: 2025-12-25
    happened: Ports 80 and 443 were refused on three of four servers, as only the fourth announced the address of the load balancer.
    why: gxsim does not model the forwarding rules of a host.
