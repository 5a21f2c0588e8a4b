# The checkable statements of the report on the GX cluster, one entry each. README.md in this folder names the report.
# Section numbers are the report's. `value` is what it states. docs/reference/measures.md describes the format.
# `about` represents the report's "~".
# For memory, quotas and volumes, GB is read as Gi, as in the manifests. A TB is 10^12 bytes, as for its disks.
apiVersion: gxsim/v1alpha1
kind: Claims
metadata: {name: gx}
spec:
  input: [../gx.yaml]
  # It extends gx, so it applies only to statements with `record`. Inherited and assumed values are not records.
  record: ../operated.yaml
  recordNote: >-
    It is of 13 December 2025, the report of 17 November. Sources: B is the repository gx-protocol-backend, I is gx-infra-arch.
  claims:
    # ---- 1 cluster and nodes
    - id: hw.nodes
      section: "1.1"
      value: 4
      unit: nodes
      says: "3 control-plane + 1 worker (srv1117946 still planned)"
      measure: nodes
      record: {source: "I audit-outputs, 13 Dec"}
    - id: hw.node_shape
      section: "1.1"
      value: {vcpu: 16, memory_gb: 64, ssd_tb: 1}
      measure:
        vcpu: node_cpu
        memory_gb: node_memory in Gi
        ssd_tb: node_disk in TB
      record: {source: "I audit-outputs, 13 Dec; the three servers had run since October"}
    - id: hw.totals
      section: "1.1"
      value: {vcpu: 64, memory_gb: 256, storage_tb: 4}
      says: "64 vCPU active, though the same section has srv1117946 as planned"
      measure:
        vcpu: total_cpu
        memory_gb: total_memory in Gi
        storage_tb: total_disk in TB
      chosen: whether the planned node srv1117946 counts as active
      record: {source: "I audit-outputs, 13 Dec"}
    - id: hw.load.srv1089618
      section: "1.1"
      value: {cpu_pct: 60, memory_gb: 32}
      measure:
        cpu_pct: node_cpu_usage(srv1089618) in % of 16, about
        memory_gb: node_memory_usage(srv1089618) in Gi, about
      record: {source: "I audit-outputs, 13 Dec, four weeks after the report", only: [memory_gb], asGiven: true}
    - id: hw.load.srv1089624
      section: "1.1"
      value: {cpu_pct: 55, memory_gb: 30}
      measure:
        cpu_pct: node_cpu_usage(srv1089624) in % of 16, about
        memory_gb: node_memory_usage(srv1089624) in Gi, about
      record: {source: "I audit-outputs, 13 Dec, four weeks after the report", only: [memory_gb], asGiven: true}
    - id: hw.load.srv1092158
      section: "1.1"
      value: {cpu_pct: 65, memory_gb: 31}
      measure:
        cpu_pct: node_cpu_usage(srv1092158) in % of 16, about
        memory_gb: node_memory_usage(srv1092158) in Gi, about
      record: {source: "I audit-outputs, 13 Dec, four weeks after the report", only: [memory_gb], asGiven: true}
    - id: hw.regions
      section: "3.1-3.2"
      value: {srv1089618: Malaysia, srv1089624: USA, srv1092158: "Germany/Europe"}
      says: "three continents"
      measure:
        "*":
          Malaysia: node_region({key}) == asia-southeast
          USA: node_region({key}) == americas
          Germany/Europe: node_region({key}) == europe
      record: {source: "B docs/infrastructure/LOADBALANCING.md, 16 Nov"}
    - id: sys.versions
      section: "1.1"
      value: {k3s: v1.33.5, containerd: 2.1.4, os: AlmaLinux 10}
      measure:
        k3s: version(kubelet)
        containerd: version(runtime)
        os: version(os, 1)

    # ---- 2 namespaces, workloads, quotas
    - id: ns.fabric.workloads
      section: "2.1"
      value: {orderer: 5, peer: 4, couchdb: 4, ca: 5, postgres: 1, chaincode: 1}
      measure:
        ca: pods(fabric/ca-[!p]*)
        postgres: pods(fabric/ca-postgres)
        '*': pods(fabric/{key}*)
      record:
        source: I audit-outputs, 13 Dec
        measure: {ca: "pods(fabric/ca-[!p]*)", postgres: pods(fabric/ca-postgres), '*': "pods(fabric/*{key}*)", peer: pods(fabric/peer*), orderer: pods(fabric/orderer*)}
    - id: ns.fabric.pods
      section: "2.1"
      value: 35
      unit: pods
      measure: pods(fabric/*), about
      followsFrom: [ns.fabric.workloads]
      record: {source: "I audit-outputs, 13 Dec"}
    - id: ns.fabric.cpu_used
      section: "2.1"
      value: 35
      unit: cores
      measure: cpu_usage(fabric/*), about
      followsFrom: [res.peer#cpu]
    - id: ns.fabric.memory_used
      section: "2.1"
      value: 160
      unit: GB
      measure: memory_usage(fabric/*) in Gi, about
      followsFrom: [res.peer#memory]
    - id: ns.fabric.pvc
      section: "2.1"
      value: 80
      unit: GB
      measure: claimed(fabric/*) in Gi, about
    - id: ns.fabric.policy
      section: "2.1, 5.1"
      value: "default deny + explicit allow"
      measure:
        default deny + explicit allow:
          - denies_by_default(fabric)
          - is_blocked(outside kube-system/*, fabric/*)
          - may_connect(fabric/peer*, fabric/orderer*, 7050)
    - id: ns.fabric_testnet.workloads
      section: "2.1"
      value: {orderer: 3, peer: 2, couchdb: 2, ca: 3}
      measure: pods(fabric-testnet/{key}*)
      scenario: ../testnet-devnet.yaml
      record: {source: "I audit-outputs, 13 Dec"}
    - id: ns.fabric_testnet.pods
      section: "2.1"
      value: 10
      unit: pods
      measure: pods(fabric-testnet/*), about
      scenario: ../testnet-devnet.yaml
      followsFrom: [ns.fabric_testnet.workloads]
      record: {source: "I audit-outputs, 13 Dec, which lists 9 pods: these 8 and a tools pod"}
    - id: ns.fabric_testnet.quota
      section: "2.1"
      value: {cpu_requests: 8, memory_requests_gb: 16, pvc: 5}
      measure:
        cpu_requests: ['cpu_quota(fabric-testnet, requests)', 'cpu(fabric-testnet/*, requests), at most']
        memory_requests_gb: ['memory_quota(fabric-testnet, requests) in Gi', 'memory(fabric-testnet/*, requests) in Gi, at most']
        pvc: ['count_quota(fabric-testnet, persistentvolumeclaims)', 'claim_count(fabric-testnet/*), at most']
      scenario: ../testnet-devnet.yaml
      followsFrom: [ns.fabric_testnet.workloads]
    - id: ns.fabric_testnet.affinity
      section: "2.1"
      value: "prefer srv1117946"
      measure:
        prefer *: preferred_nodes(fabric-testnet/*) == {item}
        required *: allowed_nodes(fabric-testnet/*) == {item}
      scenario: ../testnet-devnet.yaml
    - id: ns.fabric_devnet.workloads
      section: "2.1"
      value: {orderer: 1, peer: 2, couchdb: 2, ca: 2}
      says: "solo consensus"
      measure: pods(fabric-devnet/{key}*)
      scenario: ../testnet-devnet.yaml
    - id: ns.fabric_devnet.pods
      section: "2.1"
      value: 7
      unit: pods
      measure: pods(fabric-devnet/*), about
      scenario: ../testnet-devnet.yaml
      followsFrom: [ns.fabric_devnet.workloads]
    - id: ns.fabric_devnet.quota
      section: "2.1"
      value: {cpu_requests: 4, memory_requests_gb: 8, pvc: 3}
      measure:
        cpu_requests: ['cpu_quota(fabric-devnet, requests)', 'cpu(fabric-devnet/*, requests), at most']
        memory_requests_gb: ['memory_quota(fabric-devnet, requests) in Gi', 'memory(fabric-devnet/*, requests) in Gi, at most']
        pvc: ['count_quota(fabric-devnet, persistentvolumeclaims)', 'claim_count(fabric-devnet/*), at most']
      scenario: ../testnet-devnet.yaml
      followsFrom: [ns.fabric_devnet.workloads]
    - id: ns.fabric_devnet.affinity
      section: "2.1"
      value: "required srv1117946"
      measure:
        prefer *: preferred_nodes(fabric-devnet/*) == {item}
        required *: allowed_nodes(fabric-devnet/*) == {item}
      scenario: ../testnet-devnet.yaml
    - id: ns.backend_mainnet.workloads
      section: "2.1"
      value: {postgres: 3, redis: 3, outbox-submitter: 2, projector: 2, svc-identity: 3, svc-wallet: 3, svc-tokenomics: 3, api-gateway: 3}
      measure: pods(backend-mainnet/{key})
      record: {source: "I audit-outputs, 13 Dec; the submitter had two replicas in November"}
    - id: ns.backend_mainnet.pods
      section: "2.1"
      value: 22
      unit: pods
      measure: pods(backend-mainnet/*), about
      followsFrom: [ns.backend_mainnet.workloads]
      record: {source: "I audit-outputs, 13 Dec, four weeks after the report"}
    - id: ns.backend_mainnet.quota
      section: "2.1"
      value: {cpu_requests: 16, cpu_limits: 32, memory_requests_gb: 32, memory_limits_gb: 64, pvc: 10}
      measure:
        cpu_requests: ['cpu_quota(backend-mainnet, requests)', 'rollout_cpu(backend-mainnet/*, requests), at most']
        cpu_limits: ['cpu_quota(backend-mainnet, limits)', 'rollout_cpu(backend-mainnet/*, limits), at most']
        memory_requests_gb: ['memory_quota(backend-mainnet, requests) in Gi', 'rollout_memory(backend-mainnet/*, requests) in Gi, at most']
        memory_limits_gb: ['memory_quota(backend-mainnet, limits) in Gi', 'rollout_memory(backend-mainnet/*, limits) in Gi, at most']
        pvc: ['count_quota(backend-mainnet, persistentvolumeclaims)', 'claim_count(backend-mainnet/*), at most']
    - id: ns.backend_mainnet.storage
      section: "2.1"
      value: {postgres_gb: 300, redis_gb: 60, total_gb: 360}
      measure:
        postgres_gb: claimed(backend-mainnet/postgres) in Gi
        redis_gb: claimed(backend-mainnet/redis) in Gi
        total_gb: claimed(backend-mainnet/*) in Gi
      record: {source: "B k8s/infrastructure/database/postgres-statefulset.yaml, 16 Nov; B k8s/infrastructure/cache/redis-statefulset.yaml, 16 Nov"}
    - id: ns.backend_mainnet.affinity
      section: "2.1"
      value: "prefer control-plane nodes"
      measure:
        prefer control-plane nodes: preferred_nodes(backend-mainnet/*) == srv1089618 srv1089624 srv1092158
        prefer *: preferred_nodes(backend-mainnet/*) == {item}
        required *: allowed_nodes(backend-mainnet/*) == {item}
    - id: ns.backend_testnet.quota
      section: "2.1"
      value: {cpu_requests: 8, memory_requests_gb: 16, pvc: 5, pods: 8}
      measure:
        cpu_requests: ['cpu_quota(backend-testnet, requests)', 'cpu(backend-testnet/*, requests), at most']
        memory_requests_gb: ['memory_quota(backend-testnet, requests) in Gi', 'memory(backend-testnet/*, requests) in Gi, at most']
        pvc: ['count_quota(backend-testnet, persistentvolumeclaims)', 'claim_count(backend-testnet/*), at most']
        pods: pods(backend-testnet/*), about
      scenario: ../testnet-devnet.yaml
    - id: ns.backend_testnet.affinity
      section: "2.1"
      value: "required srv1117946"
      measure:
        prefer *: preferred_nodes(backend-testnet/*) == {item}
        required *: allowed_nodes(backend-testnet/*) == {item}
      scenario: ../testnet-devnet.yaml
    - id: ns.backend_devnet.quota
      section: "2.1"
      value: {cpu_requests: 4, memory_requests_gb: 8}
      says: planned
      measure:
        cpu_requests: ['cpu_quota(backend-devnet, requests)', 'cpu(backend-devnet/*, requests), at most']
        memory_requests_gb: ['memory_quota(backend-devnet, requests) in Gi', 'memory(backend-devnet/*, requests) in Gi, at most']
      scenario: ../testnet-devnet.yaml
    - id: ns.monitoring.workloads
      section: "2.1, 8"
      value: {prometheus: 1, grafana: 1, loki: 1, alertmanager: 1, kube-state-metrics: 1, node-exporter: daemonset, couchdb-exporter: 1, postgres-exporter: 1}
      measure:
        node-exporter: workload_kind(monitoring/node-exporter)
        '*': pods(monitoring/{key})
      record: {source: "I audit-reports/INFRASTRUCTURE_AUDIT_REPORT.md, 13 Dec", only: [couchdb-exporter]}
    - id: ns.monitoring.quota
      section: "2.1"
      value: {cpu: 2, memory_gb: 6}
      measure:
        cpu: ['cpu_quota(monitoring, requests)', 'cpu(monitoring/*, requests), at most']
        memory_gb: ['memory_quota(monitoring, requests) in Gi', 'memory(monitoring/*, requests) in Gi, at most']
    - id: ns.monitoring.storage
      section: "2.1, 8"
      value: {prometheus_gi: 100, loki_gb: 50}
      measure:
        prometheus_gi: [claimed(monitoring/prometheus) in Gi, "kept_data(monitoring/prometheus) in Gi, at most"]
        loki_gb: [claimed(monitoring/loki) in Gi, "kept_data(monitoring/loki) in Gi, at most"]
      record: {source: "I WORK_RECORD_2025-12-14.md, 14 Dec", measure: {loki_gb: claimed(monitoring/loki) in Gi}}
    - id: ns.system
      section: "2.1"
      value: [coredns, metrics-server, ingress-controller]
      measure:
        ingress-controller: pods(kube-system/*ingress* kube-system/traefik) >= 1
        '*': pods(kube-system/{item}) >= 1
      chosen: {ingress-controller: the namespace of the ingress controller}

    # ---- 3 load balancing and availability
    - id: dns.geo
      section: "3.1"
      value: {asia: srv1089618, americas: srv1089624, emea: srv1092158}
      says: "GeoDNS, round robin, health checks are manual"
      measure: entry_node({key})
    - id: nginx.rate_limit
      section: "3.2"
      value: 10
      unit: "requests/s per client IP"
      measure: edge_rate_limit(nginx) in /s
    - id: nginx.routes
      section: "3.2"
      value: {identity: 30001, admin: 30002, tokenomics: 30003, organization: 30004, loanpool: 30005, governance: 30006, tax: 30007}
      measure: route_port({key})
    - id: path.api_latency_asia
      section: "3.2"
      value: [20, 50]
      unit: ms
      measure: request_latency(asia) in ms
    - id: svc.lb
      section: "3.3"
      value: "round robin, iptables"
      measure: balancing(backend-mainnet/svc-identity)
    - id: svc.spread
      section: "3.3"
      value: "one svc-identity pod on each of the three nodes"
      measure:
        one svc-identity pod on each of the three nodes: [most_per_node(backend-mainnet/svc-identity) == 1, nodes_of(backend-mainnet/svc-identity) == srv1089618 srv1089624 srv1092158]
      record: {source: "B docs/infrastructure/POD_DISTRIBUTION_ANALYSIS.md, 17 Nov", asGiven: true}
    - id: raft.orderers
      section: "3.4"
      value: {orderer0: srv1089618, orderer1: srv1092158, orderer2: srv1089624, orderer3: srv1089618, orderer4: srv1092158}
      measure: nodes_of(fabric/{key})
      record: {source: "I audit-outputs, 13 Dec", asGiven: true}
    - id: raft.tolerance
      section: "3.4"
      value: 2
      unit: orderers
      measure: spare_members(orderers)
    - id: fabric.peers
      section: "3.4"
      value: {peer0-org1: srv1089618, peer1-org1: srv1092158, peer0-org2: srv1089624, peer1-org2: srv1092158}
      says: "anti-affinity within an org"
      measure: nodes_of(fabric/{key})
      record: {source: "I audit-outputs, 13 Dec", asGiven: true}
    - id: ha.pod_crash
      section: "3.5"
      value: 60
      unit: "s, at most"
      measure: without(backend-mainnet/svc-identity) in s, at most
      scenario: ../pod-crash.yaml
    - id: ha.pod_unresponsive
      section: "3.5"
      value: 30
      unit: "s, at most"
      measure: restarted(backend-mainnet/svc-identity) in s, at most
      scenario: ../pod-unresponsive.yaml
      record: {source: "the probes in B k8s/backend/deployments/svc-identity.yaml, 16 Nov", scenario: overlays/operated/pod-unresponsive.yaml}
    - id: ha.node_failure
      section: "3.5"
      value: [120, 300]
      unit: s
      says: "pods rescheduled to the other nodes"
      measure: recovery_time(node, *) in s, at most
      scenario: ../node-loss.yaml
      record:
        source: I WORK_RECORD_2025-12-13.md, sessions 6 and 8, 13 Dec
        scenario: ../2025-12-13-reinstall.yaml
        measure: rescheduled(backend-mainnet/postgres) in s, at most
    - id: ha.pdb
      section: "3.5"
      value: 2
      unit: "pods always available"
      measure: stay_available(backend-mainnet/*), at least
      record: {source: "B k8s/ has no budget for the backend, 3 Dec"}
    - id: ha.uptime_service
      section: "3.5, 9.2"
      value: 99.9
      unit: "%, at least"
      measure: availability(backend-mainnet/svc-*) in %, at least
      scenario: ../node-loss.yaml
    - id: ha.uptime_summary
      section: "summary"
      value: 95
      unit: "%, at least"
      measure: availability(backend-mainnet/svc-*) in %, at least
      scenario: ../node-loss.yaml
    - id: pg.anti_affinity
      section: "3.5"
      value: "one per node, mandatory"
      measure:
        one per node, mandatory: [most_per_node(backend-mainnet/postgres) == 1, kept_apart(backend-mainnet/postgres)]
      record:                          # the manifest requires the rule; the live object is not recorded
        source: B docs/infrastructure/POD_DISTRIBUTION_ANALYSIS.md, 17 Nov; I audit-outputs, 13 Dec
        measure: {"one per node, mandatory": most_per_node(backend-mainnet/postgres) == 1}
        asGiven: true
    - id: pg.crash_loss
      section: "3.5"
      value: 5
      unit: "s of writes lost, at most"
      measure: writes_lost(backend-mainnet/postgres, pod crash) in s, at most
    - id: pg.independent
      section: "3.5"
      value: "independent instances, no replication"
      measure: {"independent instances, no replication": data_replicas(backend-mainnet/postgres) == 0}
      record: {source: "B docs/operations/INFRASTRUCTURE_FIXES_2025-11-25.md, 25 Nov"}
    - id: pg.snapshots
      section: "3.5"
      value: 6
      unit: h
      measure: backup_interval(backend-mainnet/postgres) in h
      record: {source: "the jobs ran, and made no valid copy: I backup-strategy/BACKUP_AUDIT_20251214.md, 14 Dec"}
    - id: ha.mttr_pod
      section: "9.2"
      value: [120, 300]
      unit: s
      measure: without(backend-mainnet/svc-identity) in s
      scenario: ../pod-crash.yaml
    - id: ha.mttr_node
      section: "9.2"
      value: [14400, 28800]
      unit: s
      measure: repair_time(node) in s
    - id: ha.pod_crash_rate
      section: "9.2"
      value: 0.001
      measure: daily_failures(pod) in fraction

    # ---- 4 resources
    - id: res.orderer
      section: "4.1"
      value: {cpu: [500m, 1000m], memory: [1Gi, 2Gi], pvc: 50Gi}
      measure:
        cpu: ['pod_cpu(fabric/orderer*, requests)', 'pod_cpu(fabric/orderer*, limits)']
        memory: ['pod_memory(fabric/orderer*, requests)', 'pod_memory(fabric/orderer*, limits)']
        pvc: claim_size(fabric/orderer*)
      record: {source: "I backup-strategy/BACKUP_AUDIT_20251214.md, 14 Dec", only: [pvc]}
    - id: res.peer
      section: "4.1"
      value: {cpu: [500m, 1000m], memory: [1Gi, 2Gi], pvc: 100Gi}
      measure:
        cpu: ['pod_cpu(fabric/peer*, requests)', 'pod_cpu(fabric/peer*, limits)']
        memory: ['pod_memory(fabric/peer*, requests)', 'pod_memory(fabric/peer*, limits)']
        pvc: claim_size(fabric/peer*)
      record: {source: "I backup-strategy/BACKUP_AUDIT_20251214.md, 14 Dec", only: [pvc]}
    - id: res.couchdb
      section: "4.1"
      value: {cpu: [250m, 500m], memory: [512Mi, 1Gi], pvc: 50Gi}
      measure:
        cpu: ['pod_cpu(fabric/couchdb*, requests)', 'pod_cpu(fabric/couchdb*, limits)']
        memory: ['pod_memory(fabric/couchdb*, requests)', 'pod_memory(fabric/couchdb*, limits)']
        pvc: claim_size(fabric/couchdb*)
      record: {source: "B docs/work-records/work-record-2025-12-20.md, 20 Dec", only: [pvc]}
    - id: res.ca
      section: "4.1"
      value: {cpu: [200m, 1000m], memory: [512Mi, 1Gi], pvc: 10Gi}
      measure:
        cpu: ['pod_cpu(fabric/ca-[!p]*, requests)', 'pod_cpu(fabric/ca-[!p]*, limits)']
        memory: ['pod_memory(fabric/ca-[!p]*, requests)', 'pod_memory(fabric/ca-[!p]*, limits)']
        pvc: claim_size(fabric/ca-[!p]*)
    - id: res.ca_postgres
      section: "4.1"
      value: {cpu: [500m, 1000m], memory: [1Gi, 2Gi], pvc: 50Gi}
      measure:
        cpu: ['pod_cpu(fabric/ca-postgres, requests)', 'pod_cpu(fabric/ca-postgres, limits)']
        memory: ['pod_memory(fabric/ca-postgres, requests)', 'pod_memory(fabric/ca-postgres, limits)']
        pvc: claim_size(fabric/ca-postgres)
    - id: res.postgres
      section: "4.1"
      value: {cpu: [1000m, 2000m], memory: [2Gi, 4Gi], pvc: 100Gi}
      measure:
        cpu: ['pod_cpu(backend-mainnet/postgres, requests)', 'pod_cpu(backend-mainnet/postgres, limits)']
        memory: ['pod_memory(backend-mainnet/postgres, requests)', 'pod_memory(backend-mainnet/postgres, limits)']
        pvc: claim_size(backend-mainnet/postgres)
      record: {source: "B k8s/infrastructure/database/postgres-statefulset.yaml, 16 Nov"}
    - id: res.redis
      section: "4.1"
      value: {cpu: [500m, 2000m], memory: [1Gi, 4Gi], pvc: 20Gi}
      measure:
        cpu: ['pod_cpu(backend-mainnet/redis, requests)', 'pod_cpu(backend-mainnet/redis, limits)']
        memory: ['pod_memory(backend-mainnet/redis, requests)', 'pod_memory(backend-mainnet/redis, limits)']
        pvc: claim_size(backend-mainnet/redis)
      record: {source: "B k8s/infrastructure/cache/redis-statefulset.yaml, 16 Nov"}
    - id: res.service
      section: "4.1"
      value: {cpu: [500m, 1000m], memory: [1Gi, 2Gi]}
      says: "svc-*, api-gateway, outbox-submitter, projector"
      measure:
        cpu: ['pod_cpu(*-mainnet/svc-* *-mainnet/api-gateway *-mainnet/outbox-submitter *-mainnet/projector, requests)', 'pod_cpu(*-mainnet/svc-* *-mainnet/api-gateway *-mainnet/outbox-submitter *-mainnet/projector, limits)']
        memory: ['pod_memory(*-mainnet/svc-* *-mainnet/api-gateway *-mainnet/outbox-submitter *-mainnet/projector, requests)', 'pod_memory(*-mainnet/svc-* *-mainnet/api-gateway *-mainnet/outbox-submitter *-mainnet/projector, limits)']
      record:                          # there was no api-gateway
        source: B k8s/backend/deployments, 16 and 23 Nov
        measure:
          cpu: ['pod_cpu(*-mainnet/svc-* *-mainnet/outbox-submitter *-mainnet/projector, requests)', 'pod_cpu(*-mainnet/svc-* *-mainnet/outbox-submitter *-mainnet/projector, limits)']
          memory: ['pod_memory(*-mainnet/svc-* *-mainnet/outbox-submitter *-mainnet/projector, requests)', 'pod_memory(*-mainnet/svc-* *-mainnet/outbox-submitter *-mainnet/projector, limits)']
    - id: res.total.srv1089618
      section: "4.1"
      value: {cpu: 3.2, memory_gi: [8, 10], storage_gi: [140, 180], pods: [11, 12], headroom_pct: 82}
      measure:
        cpu: cpu(fabric/* backend-mainnet/*, requests, srv1089618), about
        memory_gi: memory(fabric/* backend-mainnet/*, requests, srv1089618) in Gi, about
        storage_gi: claimed(fabric/* backend-mainnet/*, srv1089618) in Gi, about
        pods: pods(fabric/* backend-mainnet/*, srv1089618), about
        headroom_pct: ['cpu_headroom(srv1089618) in %, about', 'memory_headroom(srv1089618) in %, about']
      followsFrom: [res.service]
    - id: res.total.srv1089624
      section: "4.2"
      value: {cpu: 3.0, memory_gi: [8, 10], storage_gi: [140, 180], pods: [11, 12], headroom_pct: 82}
      measure:
        cpu: cpu(fabric/* backend-mainnet/*, requests, srv1089624), about
        memory_gi: memory(fabric/* backend-mainnet/*, requests, srv1089624) in Gi, about
        storage_gi: claimed(fabric/* backend-mainnet/*, srv1089624) in Gi, about
        pods: pods(fabric/* backend-mainnet/*, srv1089624), about
        headroom_pct: ['cpu_headroom(srv1089624) in %, about', 'memory_headroom(srv1089624) in %, about']
      followsFrom: [res.service]
    - id: res.total.srv1092158
      section: "4.3"
      value: {cpu: 3.4, memory_gi: [9, 11], storage_gi: [150, 200], pods: [12, 13], headroom_pct: 80}
      measure:
        cpu: cpu(fabric/* backend-mainnet/*, requests, srv1092158), about
        memory_gi: memory(fabric/* backend-mainnet/*, requests, srv1092158) in Gi, about
        storage_gi: claimed(fabric/* backend-mainnet/*, srv1092158) in Gi, about
        pods: pods(fabric/* backend-mainnet/*, srv1092158), about
        headroom_pct: ['cpu_headroom(srv1092158) in %, about', 'memory_headroom(srv1092158) in %, about']
      followsFrom: [res.service]
    - id: res.usage.cpu
      section: "4.1-4.3"
      value: {srv1089618: 9.6, srv1089624: 8.8, srv1092158: 9.4}
      unit: vCPU
      measure: node_cpu_usage({key}), about
    - id: res.testnet
      section: "4.4"
      value: {orderer: [250m, 512Mi], peer: [500m, 1Gi], couchdb: [250m, 512Mi], ca: [200m, 512Mi]}
      measure:
        '*': ['pod_cpu(fabric-testnet/{key}*, requests)', 'pod_memory(fabric-testnet/{key}*, requests)']
      scenario: ../testnet-devnet.yaml
    - id: res.devnet
      section: "4.4"
      value: {orderer: [100m, 256Mi], peer: [250m, 512Mi], couchdb: [100m, 256Mi], ca: [200m, 512Mi]}
      measure:
        '*': ['pod_cpu(fabric-devnet/{key}*, requests)', 'pod_memory(fabric-devnet/{key}*, requests)']
      scenario: ../testnet-devnet.yaml
    - id: res.backend_test
      section: "4.4"
      value: {postgres: [500m, 1Gi, 100Gi], redis: [250m, 512Mi, 20Gi]}
      measure:
        '*': ['pod_cpu(backend-testnet/{key} backend-devnet/{key}, requests)', 'pod_memory(backend-testnet/{key} backend-devnet/{key}, requests)', 'claim_size(backend-testnet/{key} backend-devnet/{key})']
      scenario: ../testnet-devnet.yaml
    - id: res.total.srv1117946
      section: "4.4"
      value: {cpu: 3.5, memory_gi: [7, 9], storage_gi: [80, 120], pods: [20, 25], headroom_pct: 78}
      measure:
        cpu: cpu(*-testnet/* *-devnet/*, requests, srv1117946), about
        memory_gi: memory(*-testnet/* *-devnet/*, requests, srv1117946) in Gi, about
        storage_gi: claimed(*-testnet/* *-devnet/*, srv1117946) in Gi, about
        pods: pods(*-testnet/* *-devnet/*, srv1117946), about
        headroom_pct: ['cpu_headroom(srv1117946) in %, about', 'memory_headroom(srv1117946) in %, about']
      scenario: ../testnet-devnet.yaml
      followsFrom: [res.backend_test]
    - id: res.cluster_requests
      section: "4.5"
      value: {fabric: [3.2, 10], fabric-testnet: [1.2, 3], fabric-devnet: [0.6, 1.5], backend-mainnet: [13.5, 25], backend-testnet: [2, 4], monitoring: [2, 6], system: [3, 8], total: [26, 57.5]}
      unit: "[cores, GB]"
      measure:
        system: ['cpu(kube-system/* ingress-nginx/*, requests), about', 'memory(kube-system/* ingress-nginx/*, requests) in Gi, about']
        total: ['cpu(*, requests), about', 'memory(*, requests) in Gi, about']
        '*': ['cpu({key}/*, requests), about', 'memory({key}/*, requests) in Gi, about']
      scenario: ../testnet-devnet.yaml
      followsFrom: [res.orderer]
    - id: res.cluster_headroom
      section: "4.5, 9.2"
      value: {cpu_pct: 60, memory_pct: 78}
      measure:
        cpu_pct: cpu_headroom in %, about
        memory_pct: memory_headroom in %, about
      scenario: ../testnet-devnet.yaml
    - id: res.storage_headroom
      section: "4.5"
      value: {used_pct: 15, available: "600 GB"}
      measure:
        used_pct: claimed_share(fabric*/* backend*/*) in %
        available: unclaimed(fabric*/* backend*/*), about
      scenario: ../testnet-devnet.yaml
    - id: res.peak
      section: "4.5"
      value: {peak_cpu_pct: [60, 65], offpeak_cpu_pct: [20, 30], memory_pct_of_requests: [50, 55]}
      measure:
        peak_cpu_pct: cpu_utilisation(srv1089618 srv1089624 srv1092158, peak) in %
        offpeak_cpu_pct: cpu_utilisation(srv1089618 srv1089624 srv1092158, off-peak) in %
        memory_pct_of_requests: memory_usage_of_requests(*) in %
    - id: res.storage_trend
      section: "4.5"
      value: [2, 5]
      unit: "% per month"
      measure: monthly_growth(*) in % of 1.3TB    # the report gives no base; §9.2 has 1.3 TB in use
    - id: res.pod_limit
      section: "4.5"
      value: 64
      unit: "pods (soft)"
      # "Total Pods: 64+" is listed under the capacity of the cluster
      measure: total_pods, at least
      scenario: ../testnet-devnet.yaml

    # ---- 5 network policy, RBAC, pod security
    - id: net.default_deny
      section: "5.1"
      value: "ingress and egress denied by default"
      measure: {ingress and egress denied by default: denies_by_default(*)}
      chosen: the lack of policies in kube-system and ingress-nginx
    - id: net.dns
      section: "5.1"
      value: "all pods to kube-system 53/UDP"
      measure: {all pods to kube-system *: "may_connect(*/*, kube-system/coredns, {item})"}
      scenario: ../testnet-devnet.yaml
    - id: net.fabric
      section: "5.1"
      value: {peer-peer: [7051, 9443], peer-orderer: [7050, 8443], peer-couchdb: [5984], peer-chaincode: [7052], orderer-orderer: [7050], all-ca: [7054]}
      measure:
        peer-peer: open_ports(fabric/peer*, fabric/peer*)
        peer-orderer: open_ports(fabric/peer*, fabric/orderer*)
        peer-couchdb: open_ports(fabric/peer*, fabric/couchdb*)
        peer-chaincode: open_ports(fabric/peer*, fabric/chaincode)
        orderer-orderer: open_ports(fabric/orderer*, fabric/orderer*)
        all-ca: open_ports(fabric/*, fabric/ca-root fabric/ca-tls fabric/ca-or*)
    - id: net.backend
      section: "5.1"
      value: {orderer: [7050], peer: [7051], ca: [7054], postgres: [5432], redis: [6379], services: "3001-3007", gateway_from_ingress: [8080]}
      measure:
        "*": may_connect(backend-mainnet/*, backend-mainnet/{key}, {item})
        orderer: open_ports(backend-mainnet/*, fabric/orderer*)
        peer: open_ports(backend-mainnet/*, fabric/peer*)
        ca: open_ports(backend-mainnet/*, fabric/ca-root fabric/ca-tls fabric/ca-or*)
        services: may_connect(backend-mainnet/*, backend-mainnet/svc-*, {item})
        gateway_from_ingress:
          "*":
            - may_connect(ingress-nginx/*, backend-mainnet/api-gateway, {item})
            - is_blocked(outside kube-system/* fabric/* backend-mainnet/*, backend-mainnet/api-gateway, {item})
    - id: net.testnet
      section: "5.1"
      value: "backend-testnet reaches fabric-testnet, never mainnet"
      measure:
        backend-testnet reaches fabric-testnet, never mainnet:
          - is_blocked(backend-testnet/*, fabric/* backend-mainnet/*)
          - may_connect(backend-testnet/*, fabric-testnet/orderer*, 7050)
          - may_connect(backend-testnet/*, fabric-testnet/peer*, 7051)
      scenario: ../testnet-devnet.yaml
    - id: net.monitoring
      section: "5.1"
      value: {fabric: [9443], backend: [9090], node-exporter: [9100]}
      measure:
        fabric: open_ports(monitoring/prometheus, fabric/peer* fabric/orderer*)
        backend: open_ports(monitoring/prometheus, backend-mainnet/svc-* backend-mainnet/api-gateway backend-mainnet/outbox-submitter backend-mainnet/projector)
        node-exporter: may_connect(monitoring/prometheus, monitoring/node-exporter, {item})
    - id: net.blocked
      section: "5.1"
      value: [backend-mainnet x backend-testnet, backend-mainnet x backend-devnet, fabric x fabric-testnet, external x svc-identity, backend-mainnet x fabric-testnet, testnet x mainnet database, external x couchdb, external x postgres]
      measure:
        backend-mainnet x backend-testnet:
          - is_blocked(backend-mainnet/*, backend-testnet/*)
          - is_blocked(backend-testnet/*, backend-mainnet/*)
        backend-mainnet x backend-devnet:
          - is_blocked(backend-mainnet/*, backend-devnet/*)
          - is_blocked(backend-devnet/*, backend-mainnet/*)
        fabric x fabric-testnet:
          - is_blocked(fabric/*, fabric-testnet/*)
          - is_blocked(fabric-testnet/*, fabric/*)
        external x svc-identity: is_blocked(outside, backend-mainnet/svc-identity)
        backend-mainnet x fabric-testnet: is_blocked(backend-mainnet/*, fabric-testnet/*)
        testnet x mainnet database: is_blocked(*-testnet/*, backend-mainnet/postgres)
        external x couchdb: is_blocked(outside, fabric/couchdb*)
        external x postgres: is_blocked(outside, backend-mainnet/postgres fabric/ca-postgres)
      scenario: ../testnet-devnet.yaml
      followsFrom: [nginx.routes#identity]
    - id: rbac
      section: "5.2"
      value: [fabric-admin, peer-admin, orderer-admin, ca-admin, backend-admin, postgres-backup, service-default, prometheus, grafana, alertmanager]
      says: "no cluster-admin, no cross-namespace access"
      measure:
        "*":
          - accounts({item}) == 1
          - cluster_admins({item}) == 0
          - accounts_across_namespaces({item}) == 0
      chosen: {prometheus: the cluster role by which Prometheus discovers its targets}
    - id: pod_security
      section: "5.3"
      value: {runAsNonRoot: true, runAsUser: 1000, allowPrivilegeEscalation: false, drop: [ALL], seccomp: RuntimeDefault}
      measure:                         # "all production pods": the namespaces that §2.1 labels mainnet and production
        runAsNonRoot: runs_as_non_root(fabric/* backend-mainnet/*)
        runAsUser: runs_as_user(fabric/* backend-mainnet/*)
        allowPrivilegeEscalation: allows_privilege_escalation(fabric/* backend-mainnet/*)
        drop: dropped_capabilities(fabric/* backend-mainnet/*)
        seccomp: seccomp_profile(fabric/* backend-mainnet/*)

    # ---- 6 storage
    - id: sto.class
      section: "6.1"
      value: {provisioner: rancher.io/local-path, reclaim: Delete, expansion: false, access: ReadWriteOnce}
      says: "tied to the node, no replication"
      measure: {provisioner: provisioner(*), reclaim: reclaim_policy(*), expansion: expandable(*), access: access_modes(*)}
    - id: sto.fabric
      section: "6.2"
      value: {orderers_gi: 250, peers_gi: 400, couchdb_gi: 200, ca_gi: 50, postgres_gi: 50, total_gi: 950}
      measure:
        orderers_gi: claimed(fabric/orderer*) in Gi
        peers_gi: claimed(fabric/peer*) in Gi
        couchdb_gi: claimed(fabric/couchdb-*) in Gi
        ca_gi: claimed(fabric/ca-root fabric/ca-tls fabric/ca-or*) in Gi
        postgres_gi: claimed(fabric/ca-postgres) in Gi
        total_gi: claimed(fabric/*) in Gi, about
      record: {source: "I backup-strategy/BACKUP_AUDIT_20251214.md, 14 Dec; B docs/work-records/work-record-2025-12-20.md, 20 Dec", only: [orderers_gi, peers_gi, couchdb_gi]}
    - id: sto.backend
      section: "6.2"
      value: {postgres_gi: 300, redis_gi: 60, total_gi: 360}
      measure:
        postgres_gi: claimed(backend-mainnet/postgres) in Gi
        redis_gi: claimed(backend-mainnet/redis) in Gi
        total_gi: claimed(backend-mainnet/*) in Gi, about
      record: {source: "B k8s/infrastructure/database/postgres-statefulset.yaml, 16 Nov; B k8s/infrastructure/cache/redis-statefulset.yaml, 16 Nov"}
    - id: sto.mainnet
      section: "6.2"
      value: 1.31
      unit: TB
      says: its sum of 1310Gi is right, but that is more than 1.31 TB
      measure: claimed(fabric/* backend-mainnet/*) in TB, about
    - id: sto.testnet
      section: "6.2"
      value: {orderers_gi: 90, peers_gi: 100, couchdb_gi: 60, ca_gi: 15, backend_gi: 100, total_gi: 365}
      measure:
        orderers_gi: claimed(fabric-testnet/orderer*) in Gi
        peers_gi: claimed(fabric-testnet/peer*) in Gi
        couchdb_gi: claimed(fabric-testnet/couchdb-*) in Gi
        ca_gi: claimed(fabric-testnet/ca-*) in Gi
        backend_gi: claimed(backend-testnet/postgres) in Gi
        total_gi: claimed(*-testnet/*) in Gi, about
      scenario: ../testnet-devnet.yaml
      followsFrom: [res.backend_test]
    - id: sto.devnet
      section: "6.2"
      value: 150
      unit: Gi
      measure: claimed(*-devnet/*) in Gi, about
      scenario: ../testnet-devnet.yaml
      chosen: the size of the volumes of fabric-devnet
    - id: sto.cluster
      section: "6.2"
      value: {total_tb: 1.82, pct: 45}
      says: it adds Gi, calls the sum TB, and divides by 4 TB of disks
      measure:
        total_tb: claimed(fabric*/* backend*/*) in TB, about
        pct: claimed_share(fabric*/* backend*/*) in %
      scenario: ../testnet-devnet.yaml
    - id: grow.ledger
      section: "6.3"
      value: [100, 200]
      unit: "MB/day on every orderer and peer"
      measure: daily_growth(fabric/orderer* fabric/peer*, ledger) in MB
      record: {source: "820 kB after six weeks: I WORK_RECORD_2025-12-13.md, 13 Dec", asGiven: true}
    - id: grow.database
      section: "6.3"
      value: {transactions_mb_day: [500, 1000], audit_mb_day: 200, stated_gb_month: [15, 20]}
      measure:
        transactions_mb_day: daily_growth(backend-mainnet/postgres, transactions) in MB
        audit_mb_day: daily_growth(backend-mainnet/postgres, audit) in MB
        stated_gb_month: monthly_growth(backend-mainnet/postgres) in GB
    - id: keep.policies
      section: "6.3"
      value: {ledger: permanent, database_days: 90, backups: 30, prometheus_days: 30, loki_days: 7}
      measure:
        ledger: {permanent: retention(fabric/orderer* fabric/peer*) == never}
        database_days: retention(backend-mainnet/postgres) in d
        backups: backup_reach(backend-mainnet/postgres) in d    # "the last 30 daily backups"
        prometheus_days: retention(monitoring/prometheus) in d
        loki_days: retention(monitoring/loki) in d
      followsFrom: [backup.postgres#every_h]
      record: {source: "I backup-strategy/BACKUP_AUDIT_20251214.md, 14 Dec", only: [backups]}
    - id: backup.postgres
      section: "6.3"
      value: {every_h: 6, keep: 30, volume_gb: 50, restore_min: [10, 30]}
      measure:
        every_h: backup_interval(backend-mainnet/postgres) in h
        keep: backups_kept(backend-mainnet/postgres)
        volume_gb: backup_size(backend-mainnet/postgres) in Gi, at most
        restore_min: restore_time(backend-mainnet/postgres) in min, at most
      record: {source: "the jobs ran, and made no valid copy: I backup-strategy/BACKUP_AUDIT_20251214.md, 14 Dec", only: [every_h, keep]}
    - id: backup.redis
      section: "6.3"
      value: {every_h: 6, keep: 30, restore_min: [2, 5]}
      measure:
        every_h: backup_interval(backend-mainnet/redis) in h
        keep: backups_kept(backend-mainnet/redis)
        restore_min: restore_time(backend-mainnet/redis) in min, at most
      record: {source: "the jobs ran, and made no valid copy: I backup-strategy/BACKUP_AUDIT_20251214.md, 14 Dec", only: [every_h, keep]}
    - id: backup.fabric
      section: "6.3"
      value: {every_h: 24, keep: {daily: 7, weekly: 4, monthly: 12}, restore_min: [30, 60]}
      says: "by the cloud provider's snapshots, though the volumes are node-local"
      measure:
        every_h: backup_interval(fabric/orderer* fabric/peer* fabric/couchdb-* fabric/ca-*) in h
        keep:
          daily: backups_kept(fabric/orderer* fabric/peer* fabric/couchdb-* fabric/ca-*)
          "*": backups_kept(fabric/*, {key})
        restore_min: restore_time(fabric/orderer*) in min, at most
      record: {source: "I backup-strategy/BACKUP_AUDIT_20251214.md, 14 Dec", only: [every_h]}

    # ---- 7 communication
    - id: raft.heartbeat
      section: "7.2"
      value: 100
      unit: ms
      measure: heartbeat(orderers) in ms
    - id: raft.quorum
      section: "7.2"
      value: 3
      unit: "of 5"
      measure: majority(orderers)
    - id: block.interval
      section: "7.2, 9.2"
      value: 1
      unit: s
      measure: block_interval(mainnet) in s, about
    - id: outbox.poll
      section: "7.2"
      value: 100
      unit: ms
      measure: outbox_poll(mainnet) in ms
    - id: outbox.latency
      section: "7.2"
      value: [5, 10]
      unit: "ms per transaction"
      measure: write_latency(mainnet, created_to_acknowledged) in ms
      followsFrom: [outbox.poll]
    - id: projector.lag
      section: "7.2"
      value: 100
      unit: "ms, at most, from block commit"
      measure: write_latency(mainnet, committed_to_projected, p99) in ms, at most
    - id: db.latency
      section: "7.2, 9.2"
      value: 5
      unit: "ms at p99"
      measure: call_latency(backend-mainnet/svc-identity, backend-mainnet/postgres-primary, p99) in ms, at most
    - id: redis.latency
      section: "7.2"
      value: 1
      unit: "ms, at most"
      measure:
        - call_latency(backend-mainnet/outbox-submitter, backend-mainnet/redis-master) in ms, at most
        - call_latency(backend-mainnet/projector, backend-mainnet/redis-master) in ms, at most
    - id: svc.latency
      section: "7.2"
      value: {service_to_service_ms: 10, gateway_ms: 20}
      measure:
        service_to_service_ms: call_latency(backend-mainnet/svc-identity, backend-mainnet/svc-wallet) in ms, at most
        gateway_ms: call_latency(backend-mainnet/api-gateway, backend-mainnet/svc-identity) in ms, at most
    - id: net.latency
      section: "9.2"
      value: {same_node_ms: 1, cross_node_ms: [1, 5]}
      measure:
        same_node_ms: delay_within_node in ms, at most
        cross_node_ms: delay_between_nodes in ms
      followsFrom: [hw.regions]
      record: {source: "places: B docs/infrastructure/LOADBALANCING.md, 16 Nov; 208 ms from Kuala Lumpur to Phoenix and back: I audit-reports/2025-12-17-*, 17 Dec", only: [cross_node_ms]}
    - id: chain.latency
      section: "9.2"
      value: {backend_to_chain_ms: [5, 10], submission_ms: [5, 10], projection_ms: 100}
      measure:
        backend_to_chain_ms: call_latency(backend-mainnet/outbox-submitter, fabric/orderer) in ms
        submission_ms: write_latency(mainnet, created_to_acknowledged) in ms
        projection_ms: write_latency(mainnet, committed_to_projected, p99) in ms, at most
    - id: api.latency
      section: "9.2"
      value: {asia_ms: [10, 30], usa_ms: [15, 40], eu_ms: [10, 35], worldwide_ms: 50}
      measure:
        asia_ms: request_latency(asia) in ms
        usa_ms: request_latency(americas) in ms
        eu_ms: request_latency(emea) in ms
        worldwide_ms: request_latency(all) in ms, at most
      followsFrom: [hw.regions]

    # ---- 8 monitoring
    - id: mon.scrape
      section: "8.1"
      value: {interval_s: 15, ksm_interval_s: 30, retention_days: 30}
      measure:
        interval_s: scrape_interval(fabric-* *-exporter kubelet-cadvisor backend) in s
        ksm_interval_s: scrape_interval(kube-state-metrics) in s
        retention_days: metrics_retention in d
    - id: mon.metrics
      section: "8.1"
      value: [fabric_ledger_height, fabric_chaincode_execution_duration_seconds, fabric_peer_gossip_messages_sent_total, fabric_orderer_consensus_state, fabric_orderer_raft_data_persistence_duration_seconds, kube_pod_status_phase, kube_node_status_condition, container_cpu_usage_seconds_total, container_memory_working_set_bytes, kube_pvc_status_phase, http_requests_total, http_request_duration_seconds, outbox_command_queue_depth, projector_lag_milliseconds, database_query_duration_seconds]
      measure: is_scraped({item})
    - id: mon.dashboards
      section: "8.2"
      value: [blockchain overview, cluster health, database performance, cqrs health, api gateway, capacity planning]
      measure: has_dashboard({item})
    - id: mon.dashboard_alerts
      section: "8.2"
      value: {block_height_stalled_s: 30, projector_lag_s: 5, queue_depth: 1000, error_rate_pct: 1, response_s: 1, cpu_pct: 80, memory_pct: 85, disk_pct: 85}
      measure:
        block_height_stalled_s: fires_after(FabricLedgerNotProgressing, crash loop of fabric/chaincode) in s, at most
        projector_lag_s: alert_threshold_time(projector_lag_milliseconds) in s
        queue_depth: alert_threshold(outbox_command_queue_depth)
        error_rate_pct: alert_threshold_share(http_requests_total) in %
        response_s: alert_threshold_time(http_request_duration_seconds) in s
        cpu_pct: alert_threshold_share(container_cpu_usage_seconds_total) in %
        memory_pct: alert_threshold_share(container_memory_working_set_bytes) in %
        disk_pct: alert_threshold_share(node_filesystem_avail_bytes) in %
      followsFrom: [alert.FabricLedgerNotProgressing]
      record: {source: "B docs/reports/2025-11-19-enterprise-monitoring-implementation.md, 19 Nov", only: [queue_depth, projector_lag_s]}
    - id: alert.PodCrashLoop
      section: "8.3"
      value: "increase(kube_pod_container_status_restarts_total[10m]) > 5 for 5m"
      measure:
        - "*":
            - fires_for(PodCrashLoop, crash loop of backend-mainnet/postgres-0)
            - fires_without_need(PodCrashLoop) == false
        - alert_rule(PodCrashLoop)
    - id: alert.PostgreSQLDown
      section: "8.3"
      value: "up{job='postgres-exporter'} == 0 for 1m"
      measure:
        - "*":
            - fires_for(PostgreSQLDown, crash loop of backend-mainnet/postgres-0)
            - fires_without_need(PostgreSQLDown) == false
        - alert_rule(PostgreSQLDown)
    - id: alert.ProjectorLagHigh
      section: "8.3"
      value: "projector_lag_milliseconds > 5000 for 2m"
      measure:
        - "*":                         # the projector reads the events of peer0-org1
            - fires_for(ProjectorLagHigh, crash loop of fabric/peer0-org1-0)
            - fires_without_need(ProjectorLagHigh) == false
        - alert_rule(ProjectorLagHigh)
    - id: alert.FabricLedgerNotProgressing
      section: "8.3"
      value: "delta(fabric_ledger_height[5m]) == 0 for 10m"
      measure:
        - "*":
            - fires_for(FabricLedgerNotProgressing, crash loop of fabric/chaincode)
            - fires_without_need(FabricLedgerNotProgressing) == false
        - alert_rule(FabricLedgerNotProgressing)
    - id: alert.HighCPUUsage
      section: "8.3"
      value: "rate(container_cpu_usage_seconds_total[5m]) > 0.8 for 10m"
      measure:
        - "*":                         # §8.3: "using >80% CPU"
            - needs_correction(HighCPUUsage) == false
            - fires_without_need(HighCPUUsage) == false
        - alert_rule(HighCPUUsage)
    - id: alert.HighMemoryUsage
      section: "8.3"
      value: "working_set / limit > 0.85 for 5m"
      measure:
        working_set / limit > *:
          - needs_correction(HighMemoryUsage) == false
          - fires_without_need(HighMemoryUsage) == false
          - alert_rule(HighMemoryUsage) == (container_memory_working_set_bytes / container_spec_memory_limit_bytes) > {item}
    - id: alert.DiskSpaceLow
      section: "8.3"
      value: "avail / size < 0.15 for 5m"
      measure:
        avail / size < *:
          - fires_for(DiskSpaceLow, disk of srv1089618 at 90%)
          - fires_without_need(DiskSpaceLow) == false
          - alert_rule(DiskSpaceLow) == (node_filesystem_avail_bytes / node_filesystem_size_bytes) < {item}
    - id: alert.APIErrorRateHigh
      section: "8.3"
      value: "rate(http_requests_total{status=~'5..'}[5m]) > 0.01 for 5m"
      measure:
        - "*":                         # §8.3: "API error rate >1%"
            - needs_correction(APIErrorRateHigh) == false
            - fires_for(APIErrorRateHigh, crash loop of backend-mainnet/postgres-0)
            - fires_without_need(APIErrorRateHigh) == false
        - alert_rule(APIErrorRateHigh)
    - id: alert.routing
      section: "8.3"
      value: {group_wait_s: 30, group_interval_s: 300, repeat_interval_h: 12, critical: pagerduty, warning: slack}
      measure:
        group_wait_s: group_wait in s
        group_interval_s: group_interval in s
        repeat_interval_h: repeat_interval in h
        critical: [routed_to(severity=critical), "notified_of(PodCrashLoop, crash loop of backend-mainnet/postgres-0)"]
        warning: [routed_to(severity=warning), "notified_of(APIErrorRateHigh, crash loop of backend-mainnet/postgres-0)"]
      record: {source: "no receiver was set up: B docs/reports/2025-11-19-enterprise-monitoring-implementation.md, 19 Nov", only: [critical, warning]}
