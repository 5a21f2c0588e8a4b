# Differences in the Model. A list replaces the one in gx, unless it begins with `$patch: merge`.
# B is the repository gx-protocol-backend, and I is gx-infra-arch. Dates are in 2025.
apiVersion: gxsim/v1alpha1
kind: Model
metadata: {name: operated}
spec:
  network:
    regions:
      - {$patch: merge}
      - {name: americas, latitude: 33.45, longitude: -112.07, source: "Phoenix: B docs/infrastructure/LOADBALANCING.md, 16 Nov"}
    links: []      # the report's 1-5 ms is refuted by a 208 ms round trip from Kuala Lumpur to Phoenix (I audit-reports/2025-12-17-*, 17 Dec)

  # ---- usage --------------------------------------------------------------------------------------------------------
  # Only the memory of whole nodes is recorded. Assumed: typical usage of these programs when nearly idle; the hosts use the rest.
  usage:
    - {namespace: fabric, workload: "peer*", cpu: 50m, memory: 300Mi, source: chosen}
    - {namespace: fabric, workload: "*", cpu: 20m, memory: 100Mi, source: chosen}
    - {namespace: fabric-testnet, workload: "peer*", cpu: 50m, memory: 300Mi, source: chosen}
    - {namespace: fabric-testnet, workload: "*", cpu: 20m, memory: 100Mi, source: chosen}
    - {namespace: backend-mainnet, workload: "*", cpu: 20m, memory: 120Mi, source: chosen}
    - {namespace: backend-testnet, workload: "*", cpu: 20m, memory: 120Mi, source: chosen}
    - {namespace: monitoring, workload: prometheus, cpu: 100m, memory: 1Gi, source: chosen}
    - {namespace: monitoring, workload: loki, cpu: 50m, memory: 300Mi, source: chosen}
    - {namespace: monitoring, workload: "*", cpu: 10m, memory: 50Mi, source: chosen}
    - {namespace: kube-system, workload: "*", cpu: 10m, memory: 50Mi, source: chosen}
    - {namespace: ingress-nginx, workload: "*", cpu: 10m, memory: 90Mi, source: chosen}
    - {namespace: cert-manager, workload: "*", cpu: 10m, memory: 50Mi, source: chosen}
    - {namespace: metallb-system, workload: "*", cpu: 10m, memory: 50Mi, source: chosen}
    - {namespace: registry, workload: "*", cpu: 10m, memory: 50Mi, source: chosen}
  hostUsage:
    - {nodeSelector: {kubernetes.io/hostname: srv1089618}, cpu: 900m, memory: 19.3Gi,
       source: "the rest of 21Gi, with a second Fabric in Docker: I audit-outputs/vps3-*, 13 Dec; chosen: cpu"}
    - {nodeSelector: {kubernetes.io/hostname: srv1089624}, cpu: 900m, memory: 4.45Gi,
       source: "the rest of 7.0Gi: I audit-outputs/vps2-*, 13 Dec; chosen: cpu"}
    - {nodeSelector: {kubernetes.io/hostname: srv1092158}, cpu: 900m, memory: 4.25Gi,
       source: "the rest of 6.7Gi: I audit-outputs/vps5-*, 13 Dec; chosen: cpu"}
    - {nodeSelector: {kubernetes.io/hostname: srv1117946}, cpu: 300m, memory: 1.65Gi,
       source: "the rest of 5.2Gi: I audit-outputs/vps4-*, 13 Dec; chosen: cpu"}
  nodeUsage: []    # each entry needs a CPU value, and none is recorded

  consensusGroups:
    - {$patch: merge}
    - {name: devnet-orderers, $patch: delete}      # there was no devnet: I audit-outputs/vps2-*, 13 Dec

  # nodes.yaml lists the images on each node.
  localImages:
    - {image: "gx-protocol/*", source: "I WORK_RECORD_2025-12-13.md, session 3, 13 Dec"}

  # ---- dependencies -------------------------------------------------------------------------------------------------
  needs:
    # The API services connect at start-up, and /readyz runs a query. REDIS_HOST and the peer's address come from the
    # shared ConfigMap, but their code does not use them.
    - {from: backend-mainnet/Deployment/svc-identity, to: Service/postgres-primary, start: true,
       source: &api "B apps/*/src/controllers/health.controller.ts, 13 Nov"}
    - {from: backend-mainnet/Deployment/svc-identity, to: Service/postgres-primary, kind: ready, source: *api}
    - {from: backend-mainnet/Deployment/svc-identity, to: nothing, source: *api}
    - {from: backend-mainnet/Deployment/svc-admin, to: Service/postgres-primary, start: true, source: *api}
    - {from: backend-mainnet/Deployment/svc-admin, to: Service/postgres-primary, kind: ready, source: *api}
    - {from: backend-mainnet/Deployment/svc-admin, to: nothing, source: *api}
    - {from: backend-mainnet/Deployment/svc-tokenomics, to: Service/postgres-primary, start: true, source: *api}
    - {from: backend-mainnet/Deployment/svc-tokenomics, to: Service/postgres-primary, kind: ready, source: *api}
    - {from: backend-mainnet/Deployment/svc-tokenomics, to: nothing, source: *api}
    - {from: backend-mainnet/Deployment/svc-organization, to: Service/postgres-primary, start: true, source: *api}
    - {from: backend-mainnet/Deployment/svc-organization, to: Service/postgres-primary, kind: ready, source: *api}
    - {from: backend-mainnet/Deployment/svc-organization, to: nothing, source: *api}
    - {from: backend-mainnet/Deployment/svc-loanpool, to: Service/postgres-primary, start: true, source: *api}
    - {from: backend-mainnet/Deployment/svc-loanpool, to: Service/postgres-primary, kind: ready, source: *api}
    - {from: backend-mainnet/Deployment/svc-loanpool, to: nothing, source: *api}
    - {from: backend-mainnet/Deployment/svc-governance, to: Service/postgres-primary, start: true, source: *api}
    - {from: backend-mainnet/Deployment/svc-governance, to: Service/postgres-primary, kind: ready, source: *api}
    - {from: backend-mainnet/Deployment/svc-governance, to: nothing, source: *api}
    - {from: backend-mainnet/Deployment/svc-tax, to: Service/postgres-primary, start: true, source: *api}
    - {from: backend-mainnet/Deployment/svc-tax, to: Service/postgres-primary, kind: ready, source: *api}
    - {from: backend-mainnet/Deployment/svc-tax, to: nothing, source: *api}
    - {from: backend-testnet/Deployment/svc-identity, to: Service/postgres-primary, start: true, source: *api}
    - {from: backend-testnet/Deployment/svc-identity, to: Service/postgres-primary, kind: ready, source: *api}
    # /readyz also fails when the projector has saved nothing for longer than PROJECTION_LAG_THRESHOLD_MS.
    - {from: backend-mainnet/Deployment/svc-identity, to: Projection/mainnet, kind: ready, olderThan: 365d,
       source: &year "B docs/operations/INFRASTRUCTURE_FIXES_2025-11-25.md, 25 Nov"}
    - {from: backend-mainnet/Deployment/svc-admin, to: Projection/mainnet, kind: ready, olderThan: 365d, source: *year}
    - {from: backend-mainnet/Deployment/svc-organization, to: Projection/mainnet, kind: ready, olderThan: 365d, source: *year}
    - {from: backend-mainnet/Deployment/svc-loanpool, to: Projection/mainnet, kind: ready, olderThan: 365d, source: *year}
    - {from: backend-mainnet/Deployment/svc-governance, to: Projection/mainnet, kind: ready, olderThan: 365d, source: *year}
    - {from: backend-mainnet/Deployment/svc-tax, to: Projection/mainnet, kind: ready, olderThan: 365d, source: *year}
    - {from: backend-mainnet/Deployment/svc-tokenomics, to: Projection/mainnet, kind: ready, olderThan: 30d,
       source: "I WORK_RECORD_2025-12-13.md, session 3, 13 Dec"}
    # Both probes of the submitter count rows. The projector exits unless it gets a lock in the database. Each uses one peer.
    - {from: backend-mainnet/Deployment/outbox-submitter, to: Service/postgres-primary,
       source: &submitter "B workers/outbox-submitter/src/index.ts, 10 Dec"}
    - {from: backend-mainnet/Deployment/outbox-submitter, to: Service/postgres-primary, kind: ready, source: *submitter}
    - {from: backend-mainnet/Deployment/outbox-submitter, to: Service/postgres-primary, kind: alive, source: *submitter}
    - {from: backend-mainnet/Deployment/outbox-submitter, to: Service/peer0-org1, namespace: fabric, source: *submitter}
    - {from: backend-mainnet/Deployment/outbox-submitter, to: Service/peer0-org2, namespace: fabric, kind: degrades,
       source: *submitter}
    - {from: backend-mainnet/Deployment/outbox-submitter, to: nothing, source: *submitter}
    - {from: backend-mainnet/Deployment/projector, to: Service/postgres-primary, start: true,
       source: &projector "B workers/projector/src/index.ts, 10 Dec"}
    - {from: backend-mainnet/Deployment/projector, to: Service/peer0-org1, namespace: fabric, source: *projector}
    - {from: backend-mainnet/Deployment/projector, to: nothing, source: *projector}
    - {from: backend-testnet/Deployment/outbox-submitter, to: Service/postgres-primary, source: *submitter}
    - {from: backend-testnet/Deployment/outbox-submitter, to: Service/postgres-primary, kind: ready, source: *submitter}
    - {from: backend-testnet/Deployment/outbox-submitter, to: Service/postgres-primary, kind: alive, source: *submitter}
    - {from: backend-testnet/Deployment/outbox-submitter, to: Service/peer0-org1, namespace: fabric-testnet, source: *submitter}
    - {from: backend-testnet/Deployment/projector, to: Service/postgres-primary, start: true, source: *projector}
    - {from: backend-testnet/Deployment/projector, to: Service/peer0-org1, namespace: fabric-testnet, source: *projector}
    # A peer without the chaincode cannot endorse, but still delivers blocks.
    - {from: fabric/StatefulSet/peer0-org1, to: Service/couchdb-peer0-org1, start: true,
       source: &fabric "chosen: what Fabric 2.5 needs, as the manifests are not public"}
    - {from: fabric/StatefulSet/peer0-org1, to: Service/chaincode, kind: degrades, source: *fabric}
    - {from: fabric/StatefulSet/peer1-org1, to: Service/couchdb-peer1-org1, start: true, source: *fabric}
    - {from: fabric/StatefulSet/peer1-org1, to: Service/chaincode, kind: degrades, source: *fabric}
    - {from: fabric/StatefulSet/peer0-org2, to: Service/couchdb-peer0-org2, start: true, source: *fabric}
    - {from: fabric/StatefulSet/peer0-org2, to: Service/chaincode, kind: degrades, source: *fabric}
    - {from: fabric/StatefulSet/peer1-org2, to: Service/couchdb-peer1-org2, start: true, source: *fabric}
    - {from: fabric/StatefulSet/peer1-org2, to: Service/chaincode, kind: degrades, source: *fabric}
    - {from: fabric-testnet/StatefulSet/peer0-org1, to: Service/couchdb0-org1, start: true, source: *fabric}
    - {from: fabric-testnet/StatefulSet/peer0-org1, to: Service/chaincode, kind: degrades, source: *fabric}
    - {from: fabric-testnet/StatefulSet/peer0-org2, to: Service/couchdb0-org2, start: true, source: *fabric}
    - {from: fabric-testnet/StatefulSet/peer0-org2, to: Service/chaincode, kind: degrades, source: *fabric}
    - {from: fabric/StatefulSet/gxtv3-chaincode, to: nothing, source: *fabric}
    - {from: fabric-testnet/StatefulSet/gxtv3-chaincode, to: nothing, source: *fabric}
    - {from: fabric/StatefulSet/ca-root, to: Service/ca-postgres, start: true, source: *fabric}
    - {from: fabric/StatefulSet/ca-tls, to: Service/ca-postgres, start: true, source: *fabric}
    - {from: fabric/StatefulSet/ca-orderer, to: Service/ca-postgres, start: true, source: *fabric}
    - {from: fabric/StatefulSet/ca-org1, to: Service/ca-postgres, start: true, source: *fabric}
    - {from: fabric/StatefulSet/ca-org2, to: Service/ca-postgres, start: true, source: *fabric}

  # ---- users and request paths --------------------------------------------------------------------------------------
  # On 17 Nov the public name had three A records behind Cloudflare's proxy, and the load balancer had one address, that
  # of srv1089618 (B docs/reports/2025-11-17-ssl-ingress-deployment.md). On 25 Dec it had the address of srv1089624, and
  # ports 80 and 443 of the other three nodes were not accessible (I WORK_RECORD_2025-12-25.md, 10). On 13 Dec no Nginx
  # ran on the hosts (objects/entry.yaml). So both records show a single entry node. When it changed is not recorded.
  # Assumed: on 13 Dec it is still srv1089618, all users reach it, and there is no failover.
  dns: null
  edges: []
  meanWrites: null
  plannedServices: null
  populations:
    - {name: asia, latitude: 1.35, longitude: 103.82, edge: srv1089618, rate: 0.2, clients: 10,
       source: "B docs/reports/2025-11-17-ssl-ingress-deployment.md, 17 Nov: the load balancer's address; chosen: that it holds on 13 Dec; a few testers, in Asia"}
  # No API service calls another one or Redis. Assumed: one write per 100 s, so that an hour without commits is visible.
  # The record shows 103 blocks in six weeks (I WORK_RECORD_2025-12-13.md, session 5). No request goes to the five
  # Services that target a port which their pods do not declare.
  paths:
    - name: identity
      steps: [ingress-nginx/ingress-nginx-controller, backend-mainnet/svc-identity, backend-mainnet/postgres-primary]
      share: 0.9
      <<: &ingress
        connectTimeout: 300s
        answerTimeout: 300s
        rateLimits: [{rate: 100, burst: 500, delay: 500, zone: ingress, source: "B k8s/ingress/backend-ingress.yaml, 17 Nov"}]
        source: "B k8s/ingress/backend-ingress.yaml, 17 Nov; chosen: the share"
    - name: identity-write
      steps: [ingress-nginx/ingress-nginx-controller, backend-mainnet/svc-identity, backend-mainnet/postgres-primary]
      share: 0.05
      writes: true
      <<: *ingress
    - name: tax
      steps: [ingress-nginx/ingress-nginx-controller, backend-mainnet/svc-tax, backend-mainnet/postgres-primary]
      share: 0.05
      <<: *ingress
    - name: admin
      steps: [ingress-nginx/ingress-nginx-controller, backend-mainnet/svc-admin, backend-mainnet/postgres-primary]
      share: 0
      <<: *ingress
    - name: tokenomics
      steps: [ingress-nginx/ingress-nginx-controller, backend-mainnet/svc-tokenomics, backend-mainnet/postgres-primary]
      share: 0
      <<: *ingress
    - name: organization
      steps: [ingress-nginx/ingress-nginx-controller, backend-mainnet/svc-organization, backend-mainnet/postgres-primary]
      share: 0
      <<: *ingress
    - name: loanpool
      steps: [ingress-nginx/ingress-nginx-controller, backend-mainnet/svc-loanpool, backend-mainnet/postgres-primary]
      share: 0
      <<: *ingress
    - name: governance
      steps: [ingress-nginx/ingress-nginx-controller, backend-mainnet/svc-governance, backend-mainnet/postgres-primary]
      share: 0
      <<: *ingress
  stations:
    - {step: ingress-nginx/ingress-nginx-controller, serviceTime: 200us, servers: 8, source: "chosen: as in gx, on 8 vCPU"}
    - {step: "backend-mainnet/svc-*", serviceTime: 3ms, servers: 8, source: "chosen: as in gx"}
    - {step: backend-mainnet/postgres-primary, serviceTime: 1ms, servers: 8, source: "chosen: as in gx, on 8 vCPU"}

  # The single submitter sends a command, waits for its commit, and then takes the next.
  ledgers:
    - {$patch: merge}
    - name: mainnet
      waitsForCommit: true
      costs: {submitters: 1, outboxBatch: 10}
      source: "B workers/outbox-submitter/src/index.ts, 10 Dec; chosen: all else as in gx"

  # ---- storage ------------------------------------------------------------------------------------------------------
  # Assumed: each grows at its average rate over the six weeks since the cluster was created, or up to twice as fast.
  growth:
    - {name: ledger, namespace: fabric, workload: "orderer*", level: [820k, 820k], perDay: [20k, 40k],
       source: &ledger "I WORK_RECORD_2025-12-13.md, session 2, 13 Dec"}
    - {name: ledger, namespace: fabric, workload: "peer*", level: [820k, 820k], perDay: [20k, 40k], source: *ledger}
    - {name: state, namespace: fabric, workload: "couchdb-*", level: [3500k, 3500k], perDay: [80k, 160k],
       source: &backups "I backup-strategy/BACKUP_AUDIT_20251214.md, 14 Dec"}
    - {name: identities, namespace: fabric, workload: "ca-*", level: [10M, 50M], source: "chosen: as in gx"}
    - {name: rows, namespace: backend-mainnet, workload: postgres, ordinal: 0, level: [182k, 10M], perDay: [4k, 500k],
       source: "a dump had 182 KB: I backup-strategy/BACKUP_AUDIT_20251214.md, 14 Dec; chosen: the most"}
    - {name: wal, namespace: backend-mainnet, workload: postgres, level: [80M, 1Gi], saved: false, source: "chosen: as in gx"}
    - {name: cache, namespace: backend-mainnet, workload: redis, level: [0, 1M],
       source: "a dump had 88 bytes: I backup-strategy/BACKUP_AUDIT_20251214.md, 14 Dec; chosen: the most"}
    - {name: logs, namespace: monitoring, workload: loki, level: [6600M, 6600M], perDay: [180M, 360M],
       source: "37 days, none removed: I WORK_RECORD_2025-12-14.md, 14 Dec"}
    - {name: testnet chain, namespace: fabric-testnet, workload: "*", level: [1M, 4M], source: "chosen: as mainnet"}
    - {name: testnet rows, namespace: backend-testnet, workload: "*", level: [0, 100M], source: "chosen: as mainnet"}
  # Images, and the share that the first pruning freed: I WORK_RECORD_2025-12-14.md, 14 Dec. The rest makes up the usage
  # at noon, excluding volumes: 312, 234, 205 and 75 Gi (I audit-outputs, 13 Dec). Growth is measured since 23 Nov (B
  # docs/reports/disk-cleanup-report-2025-11-23.md). Assumed: all growth is images.
  hostGrowth:
    - {name: images, nodeSelector: {kubernetes.io/hostname: srv1089618}, level: [210Gi, 210Gi], unusedShare: [0.6, 0.6],
       perDay: [4Gi, 4Gi], source: &images "I WORK_RECORD_2025-12-14.md, 14 Dec"}
    - {name: system, nodeSelector: {kubernetes.io/hostname: srv1089618}, level: [95Gi, 95Gi],
       source: "the rest, with 76 GB of build cache: I audit-outputs/vps3-*, 13 Dec"}
    - {name: images, nodeSelector: {kubernetes.io/hostname: srv1089624}, level: [181Gi, 181Gi], unusedShare: [0.72, 0.72],
       perDay: [3Gi, 3Gi], source: *images}
    - {name: system, nodeSelector: {kubernetes.io/hostname: srv1089624}, level: [49Gi, 49Gi],
       source: "the rest: I audit-outputs/vps2-*, 13 Dec"}
    - {name: images, nodeSelector: {kubernetes.io/hostname: srv1092158}, level: [178Gi, 178Gi], unusedShare: [0.78, 0.78],
       perDay: [3.1Gi, 3.1Gi], source: *images}
    - {name: system, nodeSelector: {kubernetes.io/hostname: srv1092158}, level: [26Gi, 26Gi],
       source: "the rest: I audit-outputs/vps5-*, 13 Dec"}
    - {name: images, nodeSelector: {kubernetes.io/hostname: srv1117946}, level: [60Gi, 60Gi], unusedShare: [0.7, 0.7],
       perDay: [1.6Gi, 1.6Gi], source: "chosen: most of the 68 GB under /var (I audit-outputs/vps4-*, 13 Dec)"}
    - {name: system, nodeSelector: {kubernetes.io/hostname: srv1117946}, level: [14Gi, 14Gi],
       source: "the rest: I audit-outputs/vps4-*, 13 Dec"}
    - {name: etcd, nodeSelector: {node-role.kubernetes.io/etcd: "true"}, level: [484M, 484M], source: *images}
  # Backup Jobs for PostgreSQL and Redis ran every 6 h but never made a valid copy. There was no other working scheduled backup.
  backups: []
  stores:
    - {name: independent, namespace: backend-mainnet, workload: postgres, podsWithData: [postgres-0], noBackup: true,
       source: "B docs/operations/INFRASTRUCTURE_FIXES_2025-11-25.md, 25 Nov; I backup-strategy/BACKUP_AUDIT_20251214.md, 14 Dec"}
    # Neither the configuration nor the command of Redis has replicaof, so all three are masters.
    - {name: append-only file, namespace: backend-mainnet, workload: redis, powerLoss: [0s, 2s], noBackup: true,
       source: "B k8s/infrastructure/cache/redis-config.yaml, 16 Nov; I backup-strategy/BACKUP_AUDIT_20251214.md, 14 Dec"}
    - {name: Raft group, namespace: fabric, workload: "orderer*", replicas: 4, failover: [1s, 10s], restoreRate: [20M, 100M],
       noBackup: true, source: &copies "I backup-strategy/BACKUP_AUDIT_20251214.md, 14 Dec; chosen: times and rates as in gx"}
    - {name: ledger copies, namespace: fabric, workload: "peer*", replicas: 3, failover: [0s, 30s], restoreRate: [5M, 20M],
       noBackup: true, source: *copies}
    - {name: state database, namespace: fabric, workload: "couchdb-*", replicas: 3, failover: [0s, 30s], restoreRate: [1M, 5M],
       noBackup: true, source: *copies}
    - {name: CA database, namespace: fabric, workload: "ca-*", noBackup: true, source: *backups}
    - {name: one node, namespace: fabric-testnet, workload: "*", noBackup: true, source: &none "I audit-outputs/vps4-*, 13 Dec"}
    - {name: one instance, namespace: backend-testnet, workload: "*", noBackup: true, source: *none}
    - {name: metrics and logs, namespace: monitoring, workload: "*", noBackup: true,
       source: "I audit-reports/INFRASTRUCTURE_AUDIT_REPORT.md, 13 Dec"}
  storageStatements: []      # the report's values describe gx
  failureRates:
    - {target: node, mttr: [4h, 8h], source: "chosen: as in gx"}
    - {target: disk, mtbf: 1825d, mttr: [4h, 8h], source: "chosen: as in gx"}

  # ---- monitoring ---------------------------------------------------------------------------------------------------
  # Rules and receivers are in monitoring.yaml.
  monitoring:
    routes: []
    source: "B docs/reports/2025-11-19-enterprise-monitoring-implementation.md, 19 Nov; chosen: periods and series as in gx"
  alerts: []

  # ---- pod timings --------------------------------------------------------------------------------------------------
  # None are recorded. These are the ones in gx, without devnet.
  podTimings:
    - {labels: {app: orderer}, ready: 5s, stop: 2s, source: chosen}
    - {labels: {app: peer}, ready: 10s, stop: 5s, source: chosen}
    - {labels: {app: couchdb}, ready: 3s, stop: 2s, source: chosen}
    - {labels: {app: ca-postgres}, ready: 3s, stop: 2s, source: chosen}
    - {labels: {app: ca}, ready: 2s, stop: 1s, source: chosen}
    - {labels: {app: postgres}, ready: 3s, stop: 2s, source: chosen}
    - {labels: {app: redis}, ready: 2s, stop: 1s, source: chosen}
    - {labels: {app: prometheus}, ready: 20s, stop: 5s, source: chosen}
    - {labels: {app: loki}, ready: 25s, stop: 5s, source: chosen}
    - {labels: {app: grafana}, ready: 5s, stop: 2s, source: chosen}
    - {namespaces: [backend-mainnet, backend-testnet], ready: 5s, stop: 2s, source: chosen}
    - {namespaces: [kube-system, ingress-nginx], ready: 2s, stop: 2s, source: chosen}
    - {ready: 1s, stop: 1s, source: chosen}
