apiVersion: gxsim/v1alpha1
kind: OperatorProfile
metadata:
  name: longhorn
spec:
  title: Longhorn
  operator:
    - labels: {app: longhorn-manager}
  components:
    - name: engine manager  # Up to release 1.4, engines and replicas ran in separate pods.
      source: "longhorn/longhorn-manager: canDeleteInstanceManagerPDB in controller/instance_manager_controller.go"
      match:
        labels: {longhorn.io/component: instance-manager, longhorn.io/instance-manager-type: engine}
      internal: true
      recreate: {like: OnSameNode}
      pdbs: {names: ["instance-manager-*"], release: AfterDetach}

    - name: instance manager
      source: >-
        longhorn/longhorn-manager: controller/instance_manager_controller.go, handlePodDeletionIfNodeDown in
        controller/kubernetes_pod_controller.go, and types/setting.go
      match:
        labels: {longhorn.io/component: instance-manager}
      internal: true
      recreate: {like: OnSameNode}
      pdbs: {names: ["instance-manager-*"], release: AfterDetach, lastCopy: Block}
      volumes:
        drivers: [driver.longhorn.io]
        layout: Replicas
        copies: 3
        copiesAttribute: numberOfReplicas
        localAttributes: {dataLocality: strict-local}
        replicas:
          resource: Replica.longhorn.io
          volumeField: spec.volumeName
          nodeField: spec.nodeID
          failedField: spec.failedAt
          healthyField: spec.healthyAt
      overrides:
        - set: pdbs.lastCopy
          resource: Setting.longhorn.io
          name: node-drain-policy
          field: value
          values:
            block-if-contains-last-replica: Block
            block-for-eviction-if-contains-last-replica: Move
            block-for-eviction: MoveAll
            allow-if-replica-is-stopped: BlockIfInUse  # A replica stops when its volume is detached.
            always-allow: Allow
        - set: volumes.forceDelete
          resource: Setting.longhorn.io
          name: node-down-pod-deletion-policy
          field: value
          values:
            do-nothing: []
            delete-statefulset-pod: [StatefulSet]
            delete-deployment-pod: [Deployment]
            delete-both-statefulset-and-deployment-pod: [Deployment, StatefulSet]
      remedies:
        - name: pod-deletion-policy
          when: {risk: StuckPod}
          resource: Setting.longhorn.io
          resourceName: node-down-pod-deletion-policy
          set: {value: delete-both-statefulset-and-deployment-pod}
          chartKeys: {longhorn: defaultSettings.nodeDownPodDeletionPolicy}
          versions:
            - {software: Longhorn, image: longhorn-manager, first: 1.1.0, last: 1.12.1}
            - {chart: longhorn, first: 1.2.5, last: 1.12.1}  # Older charts apply it only to a new installation.
          downside: a node that has only lost its network may keep running the old pod
          source: "types/setting.go; longhorn/longhorn: chart/values.yaml"
        - name: volume-replicas  # A StorageClass affects only new volumes.
          when: {risk: VolumeDown, maxReplicas: 1}
          resource: Volume.longhorn.io
          set: {spec.numberOfReplicas: 3}
          scales: spec.numberOfReplicas
          preconditions:
            - {check: StorageDomains, count: 3}
          versions:
            - {software: Longhorn, image: longhorn-manager, first: 0.3.0, last: 1.12.1}
          downside: the volume takes three times the disk space
          source: k8s/pkg/apis/longhorn/v1beta2/volume.go
        - name: second-replica  # Each replica needs a node of its own, so a third would leave the volume degraded.
          when: {risk: VolumeDown, maxReplicas: 1}
          resource: Volume.longhorn.io
          set: {spec.numberOfReplicas: 2}
          scales: spec.numberOfReplicas
          preconditions:
            - check: StorageDomains
              count: 2
              step: add a Longhorn disk with space for the volume on a second node
          versions:
            - {software: Longhorn, image: longhorn-manager, first: 0.3.0, last: 1.12.1}
          downside: the volume takes twice the disk space
          source: k8s/pkg/apis/longhorn/v1beta2/volume.go
        - name: replicated-volume
          when: {risk: LocalVolume}
          effort: Migration
          action: copy its data to a new PVC
          set: {storageClassName: longhorn}
          requires: pod-deletion-policy
          preconditions:
            - {check: StorageDomains, count: 2, step: add a Longhorn disk on a second node}
            - condition: keep the old PVC until you have checked the copy
          versions:
            - {software: Longhorn, image: longhorn-manager, first: 1.1.0, last: 1.12.1}
          downside: the pod must stop for the copy, and its writes then cross the network
          source: "longhorn/longhorn: chart/templates/storageclass.yaml"
      assumes: a replica is usable as soon as its node is back, and moves at once in a drain; rebuilds are not simulated

    - name: share manager
      source: "longhorn/longhorn-manager: controller/share_manager_controller.go"
      match:
        labels: {longhorn.io/component: share-manager}
      groupLabel: longhorn.io/share-manager
      internal: true
      recreate: {like: StatefulSet, forceDelete: true}
      volumes:
        drivers: [driver.longhorn.io]
        layout: Server
        recovery: 90s  # the NFS grace period
      overrides:
        - set: volumes.recovery
          resource: Setting.longhorn.io
          name: rwx-volume-fast-failover
          field: value
          values: {"true": 30s, "false": 90s}
      assumes: clients of an RWX volume wait for the whole NFS grace period
