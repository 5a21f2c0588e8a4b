apiVersion: gxsim/v1alpha1
kind: OperatorProfile
metadata:
  name: cloudnative-pg
spec:
  title: CloudNativePG
  operator:
    - images: [cloudnative-pg]
  components:
    - name: instance
      source: >-
        cloudnative-pg/cloudnative-pg: docs/src/failover.md, docs/src/kubernetes_upgrade.md,
        internal/controller/replicas.go and pkg/specs/poddisruptionbudget.go
      match:
        labels: {cnpg.io/cluster: "*"}
        owners: [Cluster]
        withoutLabels: {cnpg.io/jobRole: "*", cnpg.io/poolerName: "*"}
      groupLabel: cnpg.io/cluster
      datastore: {name: PostgreSQL, slots: true}
      role:
        labels: [cnpg.io/instanceRole, role]
        leader: [primary]
        standby: replica
        # Issues 6154 and 6168 report 40 to 80 s after a node failure, with a node monitor grace period of 40 s.
        failover: {detection: Readiness, delay: 0s, promotion: 15s}
        switchover: {downtime: 10s, singlePod: Block}
      recreate: {like: StatefulSet}
      pdbs: {optOut: "enablePDB: false (CloudNativePG 1.23 or later)"}
      overrides:
        - {set: role.failover.delay, resource: Cluster.postgresql.cnpg.io, field: spec.failoverDelay}
        # docs/src/replication.md and SynchronousReplicaConfiguration. The operator lowers minSyncReplicas by itself.
        - set: datastore.syncStandbys
          resource: Cluster.postgresql.cnpg.io
          field: spec.postgresql.synchronous.number
        - set: datastore.syncStrict
          resource: Cluster.postgresql.cnpg.io
          field: spec.postgresql.synchronous.dataDurability
          values: {required: true, preferred: false}
        - set: datastore.syncCommit
          resource: Cluster.postgresql.cnpg.io
          field: spec.postgresql.parameters.synchronous_commit
          values: {"off": false, local: false, "*": true}
        - set: datastore.maxSlotWalKeep
          resource: Cluster.postgresql.cnpg.io
          field: spec.postgresql.parameters.max_slot_wal_keep_size
        - set: datastore.slots
          resource: Cluster.postgresql.cnpg.io
          field: spec.replicationSlots.highAvailability.enabled
      remedies:
        - name: instances
          when: {maxReplicas: 1}
          resource: Cluster.postgresql.cnpg.io
          set: {spec.instances: 3}
          scales: spec.instances
          chartKeys: {cluster: cluster.instances}
          preconditions:
            - {check: Nodes, count: 2, step: add a second node that can run its pods}
            - check: FreeVolumes
              step: create the PVs for the new pods ({missing} more), because nothing provisions them
          versions:
            - {software: CloudNativePG, first: 0.0.1, last: 1.30.0}
            - {chart: cluster, first: 0.0.1, last: 0.8.1}
          downside: it needs two more pods and volumes, and a failover can lose the last writes
          source: "docs/src/failover.md; cloudnative-pg/charts: charts/cluster/values.yaml"
        - name: operator-replicas
          when: {risk: OperatorDown}
          set: {spec.replicas: 2}
          scales: spec.replicas
          chartKeys: {cloudnative-pg: replicaCount}
          preconditions:
            - {check: Nodes, count: 2, step: add a second node that can run its pods}
          versions:
            - {software: CloudNativePG, first: 1.0.0, last: 1.30.0}
            - {chart: cloudnative-pg, first: 0.13.0, last: 0.29.0}
          downside: the second replica helps only if it runs on another node
          source: "docs/src/installation_upgrade.md; cloudnative-pg/charts: charts/cloudnative-pg/values.yaml"
      assumes: any Ready replica can be promoted; promotion takes 15s and a switchover 10s
