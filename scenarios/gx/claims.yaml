# What the report on the GX cluster states (README.md here names it), one entry for each statement that can be checked.
# Sections are the report's own. `value` is what it states; docs/audit.md has the format and the measures.
# GB of memory, quotas and volumes are read as Gi, as in the manifests; a disk of 1 TB has 10^12 bytes.
apiVersion: gxsim/v1alpha1
kind: Claims
metadata: {name: gx}
spec:
  input: [../gx.yaml]
  claims:
    # ---- 1 cluster and nodes
    - id: hw.nodes
      section: "1.1"
      value: 4
      unit: nodes
      says: "3 control-plane + 1 worker (srv1117946 still planned)"
    - id: hw.node_shape
      section: "1.1"
      value: {vcpu: 16, memory_gb: 64, ssd_tb: 1}
    - id: hw.totals
      section: "1.1"
      value: {vcpu: 64, memory_gb: 256, storage_tb: 4}
      says: "64 vCPU active"
    - id: hw.load.srv1089618
      section: "1.1"
      value: {cpu_pct: 60, memory_gb: 32}
    - id: hw.load.srv1089624
      section: "1.1"
      value: {cpu_pct: 55, memory_gb: 30}
    - id: hw.load.srv1092158
      section: "1.1"
      value: {cpu_pct: 65, memory_gb: 31}
    - id: hw.regions
      section: "3.1-3.2"
      value: {srv1089618: Malaysia, srv1089624: USA, srv1092158: "Germany/Europe"}
      says: "three continents"
    - id: sys.versions
      section: "1.1"
      value: {k3s: v1.33.5, containerd: 2.1.4, os: AlmaLinux 10}

    # ---- 2 namespaces, workloads, quotas
    - id: ns.fabric.workloads
      section: "2.1"
      value: {orderer: 5, peer: 4, couchdb: 4, ca: 5, postgres: 1, chaincode: 1}
    - id: ns.fabric.pods
      section: "2.1"
      value: 35
      unit: pods
    - id: ns.fabric.cpu_used
      section: "2.1"
      value: 35
      unit: cores
    - id: ns.fabric.memory_used
      section: "2.1"
      value: 160
      unit: GB
    - id: ns.fabric.pvc
      section: "2.1"
      value: 80
      unit: GB
    - id: ns.fabric.policy
      section: "2.1, 5.1"
      value: "default deny + explicit allow"
    - id: ns.fabric_testnet.workloads
      section: "2.1"
      value: {orderer: 3, peer: 2, couchdb: 2, ca: 3}
    - id: ns.fabric_testnet.pods
      section: "2.1"
      value: 10
      unit: pods
    - id: ns.fabric_testnet.quota
      section: "2.1"
      value: {cpu_requests: 8, memory_requests_gb: 16, pvc: 5}
    - id: ns.fabric_testnet.affinity
      section: "2.1"
      value: "prefer srv1117946"
    - id: ns.fabric_devnet.workloads
      section: "2.1"
      value: {orderer: 1, peer: 2, couchdb: 2, ca: 2}
      says: "solo consensus"
    - id: ns.fabric_devnet.pods
      section: "2.1"
      value: 7
      unit: pods
    - id: ns.fabric_devnet.quota
      section: "2.1"
      value: {cpu_requests: 4, memory_requests_gb: 8, pvc: 3}
    - id: ns.fabric_devnet.affinity
      section: "2.1"
      value: "required srv1117946"
    - id: ns.backend_mainnet.workloads
      section: "2.1"
      value: {postgres: 3, redis: 3, outbox-submitter: 2, projector: 2, svc-identity: 3, svc-wallet: 3, svc-tokenomics: 3, api-gateway: 3}
    - id: ns.backend_mainnet.pods
      section: "2.1"
      value: 22
      unit: pods
    - id: ns.backend_mainnet.quota
      section: "2.1"
      value: {cpu_requests: 16, cpu_limits: 32, memory_requests_gb: 32, memory_limits_gb: 64, pvc: 10}
    - id: ns.backend_mainnet.storage
      section: "2.1"
      value: {postgres_gb: 300, redis_gb: 60, total_gb: 360}
    - id: ns.backend_mainnet.affinity
      section: "2.1"
      value: "prefer control-plane nodes"
    - id: ns.backend_testnet.quota
      section: "2.1"
      value: {cpu_requests: 8, memory_requests_gb: 16, pvc: 5, pods: 8}
    - id: ns.backend_testnet.affinity
      section: "2.1"
      value: "required srv1117946"
    - id: ns.backend_devnet.quota
      section: "2.1"
      value: {cpu_requests: 4, memory_requests_gb: 8}
      says: planned
    - id: ns.monitoring.workloads
      section: "2.1, 8"
      value: {prometheus: 1, grafana: 1, loki: 1, alertmanager: 1, kube-state-metrics: 1, node-exporter: daemonset, couchdb-exporter: 1, postgres-exporter: 1}
    - id: ns.monitoring.quota
      section: "2.1"
      value: {cpu: 2, memory_gb: 6}
    - id: ns.monitoring.storage
      section: "2.1, 8"
      value: {prometheus_gi: 100, loki_gb: 50}
    - id: ns.system
      section: "2.1"
      value: [coredns, metrics-server, ingress-controller]

    # ---- 3 load balancing and availability
    - id: dns.geo
      section: "3.1"
      value: {asia: srv1089618, americas: srv1089624, emea: srv1092158}
      says: "GeoDNS, round robin, health checks are manual"
    - id: nginx.rate_limit
      section: "3.2"
      value: 10
      unit: "requests/s per client IP"
    - id: nginx.routes
      section: "3.2"
      value: {identity: 30001, admin: 30002, tokenomics: 30003, organization: 30004, loanpool: 30005, governance: 30006, tax: 30007}
    - id: path.api_latency_asia
      section: "3.2"
      value: [20, 50]
      unit: ms
    - id: svc.lb
      section: "3.3"
      value: "round robin, iptables"
    - id: svc.spread
      section: "3.3"
      value: "one svc-identity pod on each of the three nodes"
    - id: raft.orderers
      section: "3.4"
      value: {orderer0: srv1089618, orderer1: srv1092158, orderer2: srv1089624, orderer3: srv1089618, orderer4: srv1092158}
    - id: raft.tolerance
      section: "3.4"
      value: 2
      unit: orderers
    - id: fabric.peers
      section: "3.4"
      value: {peer0-org1: srv1089618, peer1-org1: srv1092158, peer0-org2: srv1089624, peer1-org2: srv1092158}
      says: "anti-affinity within an org"
    - id: ha.pod_crash
      section: "3.5"
      value: 60
      unit: "s, at most"
    - id: ha.pod_unresponsive
      section: "3.5"
      value: 30
      unit: "s, at most"
    - id: ha.node_failure
      section: "3.5"
      value: [120, 300]
      unit: s
      says: "pods rescheduled to the other nodes"
    - id: ha.pdb
      section: "3.5"
      value: 2
      unit: "pods always available"
    - id: ha.uptime_service
      section: "3.5, 9.2"
      value: 99.9
      unit: "%, at least"
    - id: ha.uptime_summary
      section: "summary"
      value: 95
      unit: "%, at least"
    - id: pg.anti_affinity
      section: "3.5"
      value: "one per node, mandatory"
    - id: pg.crash_loss
      section: "3.5"
      value: 5
      unit: "s of writes lost, at most"
    - id: pg.independent
      section: "3.5"
      value: "independent instances, no replication"
    - id: pg.snapshots
      section: "3.5"
      value: 6
      unit: h
    - id: ha.mttr_pod
      section: "9.2"
      value: [120, 300]
      unit: s
    - id: ha.mttr_node
      section: "9.2"
      value: [14400, 28800]
      unit: s
    - id: ha.pod_crash_rate
      section: "9.2"
      value: 0.001

    # ---- 4 resources
    - id: res.orderer
      section: "4.1"
      value: {cpu: [500m, 1000m], memory: [1Gi, 2Gi], pvc: 50Gi}
    - id: res.peer
      section: "4.1"
      value: {cpu: [500m, 1000m], memory: [1Gi, 2Gi], pvc: 100Gi}
    - id: res.couchdb
      section: "4.1"
      value: {cpu: [250m, 500m], memory: [512Mi, 1Gi], pvc: 50Gi}
    - id: res.ca
      section: "4.1"
      value: {cpu: [200m, 1000m], memory: [512Mi, 1Gi], pvc: 10Gi}
    - id: res.ca_postgres
      section: "4.1"
      value: {cpu: [500m, 1000m], memory: [1Gi, 2Gi], pvc: 50Gi}
    - id: res.postgres
      section: "4.1"
      value: {cpu: [1000m, 2000m], memory: [2Gi, 4Gi], pvc: 100Gi}
    - id: res.redis
      section: "4.1"
      value: {cpu: [500m, 2000m], memory: [1Gi, 4Gi], pvc: 20Gi}
    - id: res.service
      section: "4.1"
      value: {cpu: [500m, 1000m], memory: [1Gi, 2Gi]}
      says: "svc-*, api-gateway, outbox-submitter, projector"
    - id: res.total.srv1089618
      section: "4.1"
      value: {cpu: 3.2, memory_gi: [8, 10], storage_gi: [140, 180], pods: [11, 12], headroom_pct: 82}
    - id: res.total.srv1089624
      section: "4.2"
      value: {cpu: 3.0, memory_gi: [8, 10], storage_gi: [140, 180], pods: [11, 12], headroom_pct: 82}
    - id: res.total.srv1092158
      section: "4.3"
      value: {cpu: 3.4, memory_gi: [9, 11], storage_gi: [150, 200], pods: [12, 13], headroom_pct: 80}
    - id: res.usage.cpu
      section: "4.1-4.3"
      value: {srv1089618: 9.6, srv1089624: 8.8, srv1092158: 9.4}
      unit: vCPU
    - id: res.testnet
      section: "4.4"
      value: {orderer: [250m, 512Mi], peer: [500m, 1Gi], couchdb: [250m, 512Mi], ca: [200m, 512Mi]}
    - id: res.devnet
      section: "4.4"
      value: {orderer: [100m, 256Mi], peer: [250m, 512Mi], couchdb: [100m, 256Mi], ca: [200m, 512Mi]}
    - id: res.backend_test
      section: "4.4"
      value: {postgres: [500m, 1Gi, 100Gi], redis: [250m, 512Mi, 20Gi]}
    - id: res.total.srv1117946
      section: "4.4"
      value: {cpu: 3.5, memory_gi: [7, 9], storage_gi: [80, 120], pods: [20, 25], headroom_pct: 78}
    - id: res.cluster_requests
      section: "4.5"
      value: {fabric: [3.2, 10], fabric-testnet: [1.2, 3], fabric-devnet: [0.6, 1.5], backend-mainnet: [13.5, 25], backend-testnet: [2, 4], monitoring: [2, 6], system: [3, 8], total: [26, 57.5]}
      unit: "[cores, GB]"
    - id: res.cluster_headroom
      section: "4.5, 9.2"
      value: {cpu_pct: 60, memory_pct: 78}
    - id: res.storage_headroom
      section: "4.5"
      value: {used_pct: 15, available: "600 GB"}
    - id: res.peak
      section: "4.5"
      value: {peak_cpu_pct: [60, 65], offpeak_cpu_pct: [20, 30], memory_pct_of_requests: [50, 55]}
    - id: res.storage_trend
      section: "4.5"
      value: [2, 5]
      unit: "% per month"
    - id: res.pod_limit
      section: "4.5"
      value: 64
      unit: "pods (soft)"

    # ---- 5 network policy, RBAC, pod security
    - id: net.default_deny
      section: "5.1"
      value: "ingress and egress denied by default"
    - id: net.dns
      section: "5.1"
      value: "all pods to kube-system 53/UDP"
    - id: net.fabric
      section: "5.1"
      value: {peer-peer: [7051, 9443], peer-orderer: [7050, 8443], peer-couchdb: [5984], peer-chaincode: [7052], orderer-orderer: [7050], all-ca: [7054]}
    - id: net.backend
      section: "5.1"
      value: {orderer: [7050], peer: [7051], ca: [7054], postgres: [5432], redis: [6379], services: "3001-3007", gateway_from_ingress: [8080]}
    - id: net.testnet
      section: "5.1"
      value: "backend-testnet reaches fabric-testnet, never mainnet"
    - id: net.monitoring
      section: "5.1"
      value: {fabric: [9443], backend: [9090], node-exporter: [9100]}
    - id: net.blocked
      section: "5.1"
      value: [backend-mainnet x backend-testnet, backend-mainnet x backend-devnet, fabric x fabric-testnet, external x svc-identity, backend-mainnet x fabric-testnet, testnet x mainnet database, external x couchdb, external x postgres]
    - id: rbac
      section: "5.2"
      value: [fabric-admin, peer-admin, orderer-admin, ca-admin, backend-admin, postgres-backup, service-default, prometheus, grafana, alertmanager]
      says: "no cluster-admin, no cross-namespace access"
    - id: pod_security
      section: "5.3"
      value: {runAsNonRoot: true, runAsUser: 1000, allowPrivilegeEscalation: false, drop: [ALL], seccomp: RuntimeDefault}

    # ---- 6 storage
    - id: sto.class
      section: "6.1"
      value: {provisioner: rancher.io/local-path, reclaim: Delete, expansion: false, access: ReadWriteOnce}
      says: "tied to the node, no replication"
    - id: sto.fabric
      section: "6.2"
      value: {orderers_gi: 250, peers_gi: 400, couchdb_gi: 200, ca_gi: 50, postgres_gi: 50, total_gi: 950}
    - id: sto.backend
      section: "6.2"
      value: {postgres_gi: 300, redis_gi: 60, total_gi: 360}
    - id: sto.mainnet
      section: "6.2"
      value: 1.31
      unit: TB
    - id: sto.testnet
      section: "6.2"
      value: {orderers_gi: 90, peers_gi: 100, couchdb_gi: 60, ca_gi: 15, backend_gi: 100, total_gi: 365}
    - id: sto.devnet
      section: "6.2"
      value: 150
      unit: Gi
    - id: sto.cluster
      section: "6.2"
      value: {total_tb: 1.82, pct: 45}
    - id: grow.ledger
      section: "6.3"
      value: [100, 200]
      unit: "MB/day on every orderer and peer"
    - id: grow.database
      section: "6.3"
      value: {transactions_mb_day: [500, 1000], audit_mb_day: 200, stated_gb_month: [15, 20]}
    - id: keep.policies
      section: "6.3"
      value: {ledger: permanent, database_days: 90, backups: 30, prometheus_days: 30, loki_days: 7}
    - id: backup.postgres
      section: "6.3"
      value: {every_h: 6, keep: 30, volume_gb: 50, restore_min: [10, 30]}
    - id: backup.redis
      section: "6.3"
      value: {every_h: 6, keep: 30, restore_min: [2, 5]}
    - id: backup.fabric
      section: "6.3"
      value: {every_h: 24, keep: {daily: 7, weekly: 4, monthly: 12}, restore_min: [30, 60]}
      says: "by the cloud provider's snapshots, though the volumes are node-local"

    # ---- 7 communication
    - id: raft.heartbeat
      section: "7.2"
      value: 100
      unit: ms
    - id: raft.quorum
      section: "7.2"
      value: 3
      unit: "of 5"
    - id: block.interval
      section: "7.2, 9.2"
      value: 1
      unit: s
    - id: outbox.poll
      section: "7.2"
      value: 100
      unit: ms
    - id: outbox.latency
      section: "7.2"
      value: [5, 10]
      unit: "ms per transaction"
    - id: projector.lag
      section: "7.2"
      value: 100
      unit: "ms, at most, from block commit"
    - id: db.latency
      section: "7.2, 9.2"
      value: 5
      unit: "ms at p99"
    - id: redis.latency
      section: "7.2"
      value: 1
      unit: "ms, at most"
    - id: svc.latency
      section: "7.2"
      value: {service_to_service_ms: 10, gateway_ms: 20}
    - id: net.latency
      section: "9.2"
      value: {same_node_ms: 1, cross_node_ms: [1, 5]}
    - id: chain.latency
      section: "9.2"
      value: {backend_to_chain_ms: [5, 10], submission_ms: [5, 10], projection_ms: 100}
    - id: api.latency
      section: "9.2"
      value: {asia_ms: [10, 30], usa_ms: [15, 40], eu_ms: [10, 35], worldwide_ms: 50}

    # ---- 8 monitoring
    - id: mon.scrape
      section: "8.1"
      value: {interval_s: 15, ksm_interval_s: 30, retention_days: 30}
    - id: mon.metrics
      section: "8.1"
      value: [fabric_ledger_height, fabric_chaincode_execution_duration_seconds, fabric_peer_gossip_messages_sent_total, fabric_orderer_consensus_state, fabric_orderer_raft_data_persistence_duration_seconds, kube_pod_status_phase, kube_node_status_condition, container_cpu_usage_seconds_total, container_memory_working_set_bytes, kube_pvc_status_phase, http_requests_total, http_request_duration_seconds, outbox_command_queue_depth, projector_lag_milliseconds, database_query_duration_seconds]
    - id: mon.dashboards
      section: "8.2"
      value: [blockchain overview, cluster health, database performance, cqrs health, api gateway, capacity planning]
    - id: mon.dashboard_alerts
      section: "8.2"
      value: {block_height_stalled_s: 30, projector_lag_s: 5, queue_depth: 1000, error_rate_pct: 1, response_s: 1, cpu_pct: 80, memory_pct: 85, disk_pct: 85}
    - id: alert.PodCrashLoop
      section: "8.3"
      value: "increase(kube_pod_container_status_restarts_total[10m]) > 5 for 5m"
    - id: alert.PostgreSQLDown
      section: "8.3"
      value: "up{job='postgres-exporter'} == 0 for 1m"
    - id: alert.ProjectorLagHigh
      section: "8.3"
      value: "projector_lag_milliseconds > 5000 for 2m"
    - id: alert.FabricLedgerNotProgressing
      section: "8.3"
      value: "delta(fabric_ledger_height[5m]) == 0 for 10m"
    - id: alert.HighCPUUsage
      section: "8.3"
      value: "rate(container_cpu_usage_seconds_total[5m]) > 0.8 for 10m"
    - id: alert.HighMemoryUsage
      section: "8.3"
      value: "working_set / limit > 0.85 for 5m"
    - id: alert.DiskSpaceLow
      section: "8.3"
      value: "avail / size < 0.15 for 5m"
    - id: alert.APIErrorRateHigh
      section: "8.3"
      value: "rate(http_requests_total{status=~'5..'}[5m]) > 0.01 for 5m"
    - id: alert.routing
      section: "8.3"
      value: {group_wait_s: 30, group_interval_s: 300, repeat_interval_h: 12, critical: pagerduty, warning: slack}
