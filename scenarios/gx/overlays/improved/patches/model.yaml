# The changes that are no Kubernetes objects. Traffic, usage, growth rates and start-up times are those of gx.
apiVersion: gxsim/v1alpha1
kind: Model
metadata: {name: improved}
spec:
  # Health checks of the three Nginx proxies. The free plan of §3.1 has none, so this needs a paid DNS service.
  dns:
    ttl: 60s
    checkInterval: 10s
    failures: 3
    source: >-
      Route 53's fast interval, default threshold and recommended TTL: AWS News Blog, "Route 53 Health Check
      Improvements - Faster Interval and Configurable Failover"
  ledgers:
    - {$patch: merge}
    - {name: mainnet, eventPeer: fabric/gateway-org1}
  # With replication, all three PostgreSQL volumes grow.
  growth:
    - {$patch: merge}
    - {name: transactions, ordinal: null}
    - {name: audit, ordinal: null}
    # Testnet and devnet are not part of this design.
    - {name: testnet ledger, $patch: delete}
    - {name: testnet blocks, $patch: delete}
    - {name: testnet state, $patch: delete}
    - {name: testnet identities, $patch: delete}
    - {name: testnet rows, $patch: delete}
    - {name: testnet wal, $patch: delete}
    - {name: testnet cache, $patch: delete}
    - {name: devnet ledger, $patch: delete}
    - {name: devnet blocks, $patch: delete}
    - {name: devnet state, $patch: delete}
    - {name: devnet identities, $patch: delete}
    - {name: devnet rows, $patch: delete}
    - {name: devnet wal, $patch: delete}
    - {name: devnet cache, $patch: delete}
  backups:
    - {$patch: merge}
    - {name: pg_dump, offNode: true, reserved: null, source: "§6.3's schedule; the dumps are streamed to object storage"}
  stores:
    - {$patch: merge}
    - {name: independent, inForce: false}
    - {name: Patroni, inForce: true, slotTimeout: 30m}      # member_slots_ttl in Patroni's dynamic configuration
    - {name: Sentinel, namespace: backend-mainnet, workload: redis, persistence: snapshot, replicas: 2,
       replicaLag: [0s, 5s], failover: [30s, 60s], restoreRate: [50M, 200M], source: "chosen: asynchronous, as PostgreSQL"}
    - {name: CA Patroni, namespace: fabric, workload: ca-postgres, replicas: 1, replicaLag: [0s, 5s], failover: [30s, 60s],
       slotTimeout: 30m, restoreRate: [20M, 100M], source: "chosen: as the backend's"}
    - {name: CA pair, namespace: fabric, workload: ca-org1, replicas: 1, source: "both volumes hold the same keys"}
