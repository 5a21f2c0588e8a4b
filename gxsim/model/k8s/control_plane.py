"""Timers and limits of the control plane and the kubelet. The defaults are those of K3s v1.33.5.

If the input names its release, ``loader/control_plane/versions.py`` overrides the defaults.
``loader/control_plane/nodes.py`` finds the control-plane nodes.

Each comment gives the source of the defaults below it, in kubernetes/kubernetes unless another repository is named.
"Assumed" marks durations of work, for which there is no upstream constant.
"""

import math
from collections.abc import Mapping
from dataclasses import dataclass
from typing import NamedTuple
from zoneinfo import ZoneInfo

from gxsim.model.base.fields import spec, yaml_name

Duration = float | tuple[float, float]  # fixed, or a (minimum, maximum) range

POD_BACKOFF = "since Kubernetes 1.33, an idle scheduler retries pods without waiting for their back-off"
ETCD_QUOTA_BYTES = 2 * 2**30


class Flag(NamedTuple):
    """A command-line flag: its ``text``, its ``value`` (seconds for durations, bool for gates), and its place."""

    name: str
    text: str
    value: float
    subject: str
    source: str


@dataclass(frozen=True, slots=True, kw_only=True)
class ControlPlane:
    """Settings and timings of kube-controller-manager, kube-scheduler, kube-apiserver and etcd.

    Field names follow their flags. Omitted fields come from the flags in the snapshot, or else from the Kubernetes
    version.
    """

    leader_election: bool = spec(
        True, doc="Whether the controller manager and scheduler use leader election and exit when they lose the lease"
    )
    leader: str = spec("", doc="Control-plane node that leads at the start. Defaults to the first one", names="node")
    servers: tuple[str, ...] = spec(
        (), doc="Control-plane nodes. Defaults to the members of the consensus group with `controlPlane`", names="node"
    )
    servers_outside: int = spec(
        0, doc="Number of additional control-plane instances outside the cluster, which never fail", ge=0, le=1000
    )
    # RecommendedDefaultLeaderElectionConfiguration in component-base config/v1alpha1/defaults.go
    lease_duration_s: float = spec(
        15.0, doc="Time that candidates wait before taking over a failed leader's lease", gt=0
    )
    renew_deadline_s: float = spec(10.0, doc="Time after which a leader that cannot renew its lease exits", gt=0)
    retry_period_s: float = spec(2.0, doc="Interval between attempts to acquire the lease", gt=0)
    # RestartSec of the unit that install.sh of k3s writes
    supervisor_restart_s: float = spec(5.0, doc="Delay before systemd restarts an exited process", ge=0)
    # assumed
    component_start_s: float = spec(0.5, doc="Startup time of the controller manager and scheduler", ge=0)
    # k3s pkg/daemons/executor/embed.go
    single_process: bool = spec(
        True, doc="Whether the control plane, etcd and kubelet run as one process and exit together, as in K3s"
    )
    # assumed
    apiserver_start_s: float = spec(5.0, doc="Startup time of an API server", ge=0)
    # RequestTimeout of NewConfig in apiserver pkg/server/config.go
    request_timeout_s: float = spec(60.0, doc="Timeout of an API request while etcd is unavailable", gt=0)
    # defaultBackoffInit and defaultBackoffMax in client-go tools/cache/reflector.go
    watch_backoff_s: float = spec(
        0.8, doc="Initial back-off before a broken watch is reopened. Doubles on each retry", gt=0
    )
    watch_backoff_cap_s: float = spec(30.0, doc="Maximum back-off before a broken watch is reopened", gt=0)
    # DefaultQuotaBytes in etcd server/storage/quota.go
    etcd_quota_bytes: int | None = spec(
        ETCD_QUOTA_BYTES, doc="Database size at which etcd rejects writes (--quota-backend-bytes)", gt=0
    )

    # NodeMonitorPeriod of SetDefaults_KubeCloudSharedConfiguration in cloud-provider config/v1alpha1/defaults.go
    node_monitor_period_s: float = spec(5.0, doc="Interval between checks of the node leases", gt=0)
    # The period starts when a pass ends: wait.UntilWithContext in Run of pkg/controller/nodelifecycle
    node_monitor_marking_s: float = spec(
        0.0, doc="Time that a check takes to mark nodes and their pods, which delays later checks", ge=0
    )
    # NodeMonitorGracePeriod in pkg/controller/nodelifecycle/config/v1alpha1/defaults.go
    node_monitor_grace_period_s: float = spec(
        50.0, doc="Time without a heartbeat after which a node is marked Unknown. 40s before Kubernetes 1.32", gt=0
    )
    # defaults of the flags, AddFlags in cmd/kube-controller-manager/app/options/nodelifecyclecontroller.go
    node_eviction_rate: float = spec(0.1, doc="Nodes tainted NoExecute per second in each zone", ge=0)
    secondary_node_eviction_rate: float = spec(
        0.01, doc="Nodes tainted NoExecute per second in an unhealthy zone", ge=0
    )
    large_cluster_size_threshold: int = spec(
        50, doc="Maximum zone size at which evictions stop entirely when the zone is unhealthy", ge=0
    )
    unhealthy_zone_threshold: float = spec(
        0.55, doc="Fraction of NotReady nodes at which a zone is unhealthy", ge=0, le=1
    )
    # NodeEvictionPeriod in pkg/controller/nodelifecycle/scheduler/rate_limited_queue.go
    taint_retry_s: float = spec(0.1, doc="Interval at which NoExecute taints are applied", gt=0)

    # ResourceQuotaSyncPeriod in pkg/controller/resourcequota/config/v1alpha1/defaults.go
    quota_sync_s: float = spec(300.0, doc="Interval at which ResourceQuota usage is recalculated", gt=0)
    # RecommendedDefaultHPAControllerConfiguration in pkg/controller/podautoscaler/config/v1alpha1/defaults.go
    horizontal_pod_autoscaler_sync_period_s: float = spec(15.0, doc="Interval between HPA syncs", gt=0)
    horizontal_pod_autoscaler_tolerance: float = spec(
        0.1, doc="Relative deviation from the target that an HPA tolerates", ge=0
    )
    horizontal_pod_autoscaler_downscale_stabilization_s: float = spec(
        300.0, doc="Default scale-down stabilization window of an HPA", ge=0
    )
    horizontal_pod_autoscaler_cpu_initialization_period_s: float = spec(
        300.0, doc="Time after a pod starts during which an HPA ignores its CPU usage if it is not Ready", ge=0
    )
    # gcCheckPeriod and quarantineTime in pkg/controller/podgc/gc_controller.go
    pod_gc_period_s: float = spec(20.0, doc="Interval between checks for orphaned pods", gt=0)
    pod_gc_quarantine_s: float = spec(40.0, doc="Time that a Node must be missing before its pods are deleted", ge=0)
    # TerminatedPodGCThreshold in pkg/controller/podgc/config/v1alpha1/defaults.go
    terminated_pod_gc_threshold: int = spec(
        12_500, doc="Number of terminated pods kept before the oldest are deleted", ge=0
    )

    # SlowStartInitialBatchSize in pkg/controller/controller_utils.go
    slow_start_batch: int = spec(1, doc="Size of a ReplicaSet's first batch of pods. Doubles with each batch", gt=0)
    # BurstReplicas in pkg/controller/replicaset/replica_set.go
    burst_replicas: int = spec(500, doc="Maximum number of pods that a ReplicaSet creates or deletes in one sync", gt=0)
    # SetDefaults_Deployment in pkg/apis/apps/v1/defaults.go
    revision_history_limit: int = spec(10, doc="Default number of old ReplicaSets kept for rollback", ge=0)
    # DefaultTypedControllerRateLimiter in client-go util/workqueue/default_rate_limiters.go
    requeue_base_s: float = spec(0.005, doc="Initial back-off after a failed sync. Doubles on each retry", gt=0)
    requeue_cap_s: float = spec(1000.0, doc="Maximum back-off after a failed sync", gt=0)

    # DefaultJobPodFailureBackOff and MaxJobPodFailureBackOff in pkg/controller/job/job_controller.go
    job_backoff_s: float = spec(
        10.0, doc="Initial back-off before a Job replaces a failed pod. Doubles on each retry", gt=0
    )
    job_backoff_cap_s: float = spec(600.0, doc="Maximum back-off before a Job replaces a failed pod", gt=0)

    # the arguments of NewBackOff for the DaemonSet controller in cmd/kube-controller-manager/app/apps.go
    daemon_backoff_s: float = spec(
        1.0, doc="Initial back-off before a failed DaemonSet pod is deleted. Doubles on each retry", gt=0
    )
    daemon_backoff_cap_s: float = spec(900.0, doc="Maximum back-off before a failed DaemonSet pod is deleted", gt=0)
    # nextScheduleDelta in pkg/controller/cronjob/cronjob_controllerv2.go
    cron_start_delay_s: float = spec(
        0.1, doc="Delay between a CronJob's scheduled time and the creation of its Job", ge=0
    )

    # DefaultPodInitialBackoffDuration, DefaultPodMaxBackoffDuration, DefaultPodMaxInUnschedulablePodsDuration and the
    # period in Run, in pkg/scheduler/backend/queue/scheduling_queue.go
    pod_initial_backoff_s: float = spec(
        1.0,
        doc="Initial back-off of an unschedulable pod, unless `schedulerPopFromBackoff` is set. Doubles on each retry",
        gt=0,
    )
    pod_max_backoff_s: float = spec(10.0, doc="Maximum back-off of an unschedulable pod", gt=0)
    unschedulable_flush_s: float = spec(
        300.0, doc="Time after which an unschedulable pod is retried without a cluster event", gt=0
    )
    unschedulable_flush_period_s: float = spec(
        30.0, doc="Interval between checks for unschedulable pods to retry", gt=0
    )
    # BindPodVolumes in pkg/scheduler/framework/plugins/volumebinding/binder.go
    volume_poll_s: float = spec(1.0, doc="Interval at which the scheduler checks whether a PVC is bound", gt=0)
    # BindTimeoutSeconds of SetDefaults_VolumeBindingArgs in pkg/scheduler/apis/config/v1/defaults.go
    volume_bind_timeout_s: float = spec(600.0, doc="Timeout for binding a PVC", gt=0)
    # assumed
    provision_s: float = spec(1.5, doc="Time to provision a volume", ge=0)

    # ReconcilerMaxWaitForUnmountDuration in pkg/controller/volume/attachdetach/attach_detach_controller.go
    detach_timeout_s: float = spec(
        360.0, doc="Time after which a volume is force-detached from an unresponsive node", gt=0
    )
    # both assumed; clouds take longer
    attach_s: float = spec(1.0, doc="Time to attach a network volume", ge=0)
    detach_s: float = spec(1.0, doc="Time to detach a network volume", ge=0)
    # EvictErrorRetryDelay and the flag --timeout in kubectl pkg/cmd/drain/drain.go
    drain_retry_s: float = spec(5.0, doc="Delay before kubectl drain retries a rejected eviction", gt=0)
    drain_timeout_s: float = spec(0.0, doc="Timeout of kubectl drain. 0 means no timeout", ge=0)
    # the interval of waitForDelete in kubectl pkg/drain/drain.go
    drain_poll_s: float = spec(
        1.0,
        doc="Interval at which kubectl drain checks whether a pod is gone",
        gt=0,
        no_effect="a drain ends as soon as its last pod is gone",
    )

    # these depend on the version; versions.py has their sources
    time_zone: str = spec("UTC", doc="Time zone of kube-controller-manager, used by CronJobs without `timeZone`")
    job_end_waits_for_pods: bool = spec(
        True, doc="Whether a Job becomes Complete or Failed only after all its pods have terminated"
    )
    job_backoff_keeps_pods: bool = spec(
        True, doc="Whether a Job with ready pods defers counting and removing a failed pod until the back-off ends"
    )
    max_unavailable_stateful_set: bool = spec(
        False, doc="Whether StatefulSets honour `maxUnavailable` (feature gate MaxUnavailableStatefulSet)"
    )
    parallel_update_ignores_min_ready: bool = spec(
        True, doc="Whether the rollout of a Parallel StatefulSet ignores `minReadySeconds`"
    )
    pod_level_resources: bool = spec(
        True, doc="Whether pod-level `resources` are enabled (feature gate PodLevelResources)"
    )
    scheduler_pop_from_backoff: bool = spec(
        True, doc="Whether an idle scheduler retries pods that are in back-off (feature gate SchedulerPopFromBackoffQ)"
    )
    storage_capacity_scoring: bool = spec(
        False, doc="Whether nodes are scored by available storage capacity (feature gate StorageCapacityScoring)"
    )
    scores_change_of_balance: bool = spec(
        False,
        doc="Whether NodeResourcesBalancedAllocation scores the change in balance instead of the resulting balance",
    )

    def __post_init__(self) -> None:
        try:
            if self.time_zone != "UTC":  # UTC needs no time zone database
                ZoneInfo(self.time_zone)
        except ValueError, KeyError, OSError:  # invalid names, unknown names, and folders such as Europe
            raise ValueError(f"timeZone: expected a time zone such as Europe/Berlin, got {self.time_zone!r}") from None

    @property
    def lease_timeout_s(self) -> float:
        """The timeout of one lease renewal (NewFromKubeconfig in client-go tools/leaderelection/resourcelock)."""
        return max(1.0, self.renew_deadline_s / 2)

    @property
    def without_effect(self) -> Mapping[str, str]:
        """The fields that other settings make irrelevant, with the reason for each."""
        unread = ("pod_initial_backoff_s", "pod_max_backoff_s") if self.scheduler_pop_from_backoff else ()
        return dict.fromkeys(unread, POD_BACKOFF)


@dataclass(frozen=True, slots=True, kw_only=True)
class Kubelet:
    """Settings and timings that apply to every kubelet. Omitted fields depend on the Kubernetes version."""

    # nodeLeaseRenewIntervalFraction in pkg/kubelet/kubelet.go, of a lease of 40 s
    lease_renew_s: float = spec(10.0, doc="Interval between node lease renewals", gt=0)
    # NodeStatusUpdateFrequency in pkg/kubelet/apis/config/v1beta1/defaults.go
    status_period_s: float = spec(
        10.0, doc="Interval at which the kubelet checks whether to update the node status", gt=0
    )
    # these four are assumed
    resync_s: float = spec(1.0, doc="Time after reconnecting until the kubelet reports and terminates pods", ge=0)
    start_s: float = spec(2.0, doc="Time from binding until the containers run, with images already present", ge=0)
    image_pull_s: float = spec(
        0.0,
        doc="Additional time to pull images that a node does not have yet. 0 uses the times measured from a snapshot",
        ge=0,
    )
    image_check_s: float = spec(
        0.5, doc="Additional time to check a cached image with the registry, for imagePullPolicy: Always", ge=0
    )
    # imageBackOffPeriod and MaxImageBackOff in pkg/kubelet/kubelet.go
    pull_backoff_s: float = spec(10.0, doc="Initial back-off after a failed image pull. Doubles on each retry", gt=0)
    pull_backoff_cap_s: float = spec(300.0, doc="Maximum back-off after a failed image pull", gt=0)
    # these three are assumed
    reboot_s: float = spec(0.0, doc="Additional time after a reboot before containers start", ge=0)
    restart_s: float = spec(1.0, doc="Time from the end of the back-off until the containers run again", ge=0)
    ready_s: float = spec(0.0, doc="Application startup time, from running containers to serving", ge=0)
    # genericPlegRelistPeriod in pkg/kubelet/kubelet.go
    relist_s: float = spec(
        1.0, doc="Interval at which the kubelet detects container starts and exits. 0 detects them immediately", ge=0
    )
    # both assumed
    run_s: float = spec(
        60.0, doc="Run time of pods that run to completion, unless a finished Job in the snapshot shows it", ge=0
    )
    stop_s: float = spec(1.0, doc="Time from pod deletion until the containers exit, capped at the grace period", ge=0)
    # minimumGracePeriodInSeconds in pkg/kubelet/kuberuntime/kuberuntime_manager.go
    minimum_grace_s: float = spec(2.0, doc="Minimum grace period that remains after a preStop hook", ge=0)
    # initialCrashLoopBackOff in pkg/kubelet/kubelet.go
    crash_backoff_s: float = spec(
        10.0, doc="Initial back-off before a crashed container restarts. Doubles on each retry", gt=0
    )
    # MaxContainerBackOff in pkg/kubelet/apis/config/v1beta1/defaults.go
    crash_backoff_cap_s: float = spec(300.0, doc="Maximum back-off before a crashed container restarts", gt=0)
    # HasExpiredFunc of crashLoopBackOff in pkg/kubelet/kubelet.go
    crash_backoff_reset_s: float = spec(600.0, doc="Run time after which a container's back-off is reset", gt=0)
    # these five: EvictionHard and EvictionMinimumReclaim of defaultKubeletConfig in k3s pkg/daemons/agent/agent.go
    memory_available_bytes: int = spec(
        0, doc="Eviction threshold for memory.available. 0 disables it, as in K3s; the kubelet default is 100Mi", ge=0
    )
    nodefs_available: float = spec(
        0.05, doc="Eviction threshold for nodefs.available, as a fraction. 0.1 outside K3s", ge=0, le=1
    )
    imagefs_available: float = spec(
        0.05,
        doc="Eviction threshold for imagefs.available, as a fraction of the same disk. 0.15 outside K3s",
        ge=0,
        le=1,
    )
    inodes_free: float = spec(
        0.0, doc="Eviction threshold for free inodes, as a fraction. 0.05 outside K3s", ge=0, le=1
    )
    minimum_reclaim: float = spec(
        0.10, doc="Fraction of the disk to reclaim beyond the eviction threshold. 0 outside K3s", ge=0, le=1
    )
    # EvictionPressureTransitionPeriod in pkg/kubelet/apis/config/v1beta1/defaults.go
    pressure_transition_s: float = spec(
        300.0, doc="Time that a pressure condition persists after its cause is gone", ge=0
    )
    # evictionMonitoringPeriod in pkg/kubelet/kubelet.go
    eviction_period_s: float = spec(10.0, doc="Interval between checks of the eviction thresholds", gt=0)
    # podCleanupPollFreq in pkg/kubelet/eviction/eviction_manager.go
    eviction_cleanup_s: float = spec(1.0, doc="Interval between checks while an evicted pod is being cleaned up", gt=0)
    # assumed
    admission_s: float = spec(1.0, doc="Time from binding until a kubelet under pressure rejects the pod", gt=0)
    # ImageGCHighThresholdPercent and ImageGCLowThresholdPercent in pkg/kubelet/apis/config/v1beta1/defaults.go
    image_gc_high: float = spec(0.85, doc="Disk usage fraction at which image garbage collection starts", ge=0, le=1)
    image_gc_low: float = spec(0.80, doc="Disk usage fraction at which image garbage collection stops", ge=0, le=1)
    # ImageGCPeriod in pkg/kubelet/kubelet.go
    image_gc_period_s: float = spec(300.0, doc="Interval between image garbage collection checks", gt=0)

    # these depend on the version; versions.py has their sources
    restart_resets_readiness: bool = spec(
        True,
        doc="Whether a kubelet restart makes pods unready until their probes pass again (feature gate "
        "ChangeContainerStatusOnKubeletRestart)",
    )
    graceful_shutdown: str = spec(
        "none",
        doc="Nodes that shut down gracefully on `node-reboot` (shutdownGracePeriod). spot selects GKE Spot and "
        "preemptible VMs",
        choices=("none", "spot", "all"),
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class PodTiming:
    """Startup, run and shutdown times of the matching pods. The first matching entry applies.

    Omitted times come from `kubelet`. A range such as `[20s, 1m]` is sampled uniformly each time a pod starts.
    """

    namespaces: tuple[str, ...] = spec((), doc="Namespaces to match. Empty matches all", names="namespace")
    labels: Mapping[str, str] = spec(doc="Pod labels to match. Empty matches all pods", factory=dict)
    annotations: Mapping[str, str] = spec(doc="Pod annotations to match", factory=dict)
    pull_s: Duration | None = spec(None, doc="Time to pull the images on a node that does not have them", ge=0)
    start_s: Duration | None = spec(None, doc="Time from binding until the containers run", ge=0)
    ready_s: Duration | None = spec(
        None, doc="Application startup time, from running containers to serving. inf means never", endless=True
    )
    unprobed_ready_s: float = spec(
        0.0, doc="Time from running containers to Ready for pods without a readiness probe", ge=0
    )
    run_s: float | None = spec(None, doc="Run time of pods that run to completion", ge=0)
    stop_s: Duration | None = spec(None, doc="Time from pod deletion until the containers exit", ge=0)
    exit_codes: tuple[int, ...] = spec(
        (), doc="Exit codes after `run`, one per start within a pod, such as `[1]`. Defaults to 0", ge=0, le=255
    )
    exit_indexes: tuple[int, ...] = spec(
        (),
        doc="Completion indexes of an Indexed Job that use `exitCodes`; the others exit with 0. Defaults to all",
        ge=0,
    )
    stop_exit_code: int | None = spec(
        None, doc="Exit code of terminated containers. Defaults to 143 for Job pods and 0 otherwise", ge=0, le=255
    )
    source: str = spec(
        "", doc="Source of the timings. `gxsim audit` flags verdicts that depend on timings marked as chosen"
    )

    def __post_init__(self) -> None:
        for name, (min_s, max_s) in self.ranges_s.items():
            if not 0 <= min_s <= max_s < math.inf:
                raise ValueError(f"{yaml_name(name)}: the range must list the shorter time first")

    @property
    def ranges_s(self) -> dict[str, tuple[float, float]]:
        """The durations that are given as ranges, by field name."""
        durations = {name: getattr(self, name) for name in ("pull_s", "start_s", "ready_s", "stop_s")}
        return {name: value for name, value in durations.items() if isinstance(value, tuple)}

    def selects(self, namespace: str, labels: Mapping[str, str], annotations: Mapping[str, str]) -> bool:
        if self.namespaces and namespace not in self.namespaces:
            return False
        return self.labels.items() <= labels.items() and self.annotations.items() <= annotations.items()
