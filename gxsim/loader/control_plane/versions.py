"""Rules that differ between Kubernetes versions and distributions.

docs/reference/versions.md is generated from ``RULES``. ``defaults`` applies their values, and ``apply.feature_gates``
drops the fields that a cluster does not support yet. Source paths are in kubernetes/kubernetes unless another
repository is named.
"""

from collections.abc import Iterable, Mapping
from typing import Any

from msgspec import Struct

from gxsim.loader.control_plane import version_concerns as where
from gxsim.loader.control_plane.flags import GATE_FIELDS, gate_flag
from gxsim.model.base.notes import ABOUT_CONTROL_PLANE, ABOUT_NODE_FAILURE
from gxsim.model.k8s.control_plane import Flag
from gxsim.model.k8s.devices import EXTENDED_DEVICES_MINOR
from gxsim.model.k8s.job import GANG_FIELDS, JOB_GANG_FIELD
from gxsim.model.k8s.release import DISTRIBUTIONS, MANAGED, NEWEST_KNOWN_MINOR, Release

SIMULATED, NOT_SIMULATED, NO_CHANGE = "simulated", "not simulated", "changes no answer"
FIRST, NEVER = (0, 0), (1000, 0)
MEBIBYTE = 2**20
RETROACTIVE_CLASS_MINOR = 26  # RetroactiveDefaultStorageClass is on by default, and cannot be turned off from 1.28


class VersionRule(Struct, frozen=True, kw_only=True):
    """The behaviour of ``distributions`` in the versions from ``since`` up to ``before``, each as (minor, patch).

    Rules with the same ``name`` are mutually exclusive. ``values`` sets Model fields by their YAML names, and
    ``setting`` is their collective name if there are several. For each of the ``concerns`` found in the input, answers
    list ``effect``: as assumed if the rule has values, otherwise as not modelled. ``fields`` are object fields that
    the API server drops outside these versions. They are kept if the control plane turns on the feature
    ``gate``. With ``needs_version``, the rule is skipped if the input has no version.
    """

    name: str
    distributions: tuple[str, ...] = tuple(DISTRIBUTIONS)
    since: tuple[int, int] = FIRST
    before: tuple[int, int] = NEVER
    effect: str
    source: str
    status: str = SIMULATED
    values: Mapping[str, Any] = {}
    setting: str = ""
    concerns: where.ConcernFinder | None = None
    fields: tuple[str, ...] = ()
    gate: str = ""
    needs_version: bool = False

    def applies(self, release: Release) -> bool:
        return release.distribution in self.distributions and self.since <= (release.minor, release.patch) < self.before

    def is_enabled(self, release: Release, flags: Iterable[Flag]) -> bool:
        """Return True if the feature is on: as the control plane's *flags* say, or else by default in *release*."""
        configured = (bool(flag.value) for flag in flags if flag.name == gate_flag(self.gate))
        return next(configured, self.applies(release))

    @property
    def uses_kubelet_version(self) -> bool:
        """True if the rule depends on the version of the kubelets and not of the control plane."""
        return any(path.startswith("kubelet.") for path in self.values)


def _eviction_thresholds(
    memory_mebibytes: int, nodefs: float, imagefs: float, inodes: float, reclaim: float
) -> dict[str, Any]:
    """Return the kubelet's eviction thresholds and minimum reclaim, keyed by their Model field paths."""
    return {
        "kubelet.memoryAvailable": memory_mebibytes * MEBIBYTE,
        "kubelet.nodefsAvailable": nodefs,
        "kubelet.imagefsAvailable": imagefs,
        "kubelet.inodesFree": inodes,
        "kubelet.minimumReclaim": reclaim,
    }


def _gate_source(name: str) -> str:
    return f"{name} in pkg/features/kube_features.go"


_GRACE_SOURCE = "NodeMonitorGracePeriod in pkg/controller/nodelifecycle/config/v1alpha1/defaults.go"
_AKS_SOURCE = "AKS, page node-resource-reservations; for disks, --eviction-hard in published flags of its kubelets"
_RESTART_SOURCE = f"{_gate_source('ChangeContainerStatusOnKubeletRestart')}; pkg/kubelet/prober/prober_manager.go"
_JOB_FIELD = "earlier versions drop the field, which is reported as having no effect"
POD_REPLACEMENT_POLICY, LIMIT_PER_INDEX = "podReplacementPolicy of Jobs", "backoffLimitPerIndex of Jobs"
SUCCESS_POLICY = "successPolicy of Jobs"

RECREATE_RULE = VersionRule(
    name="Recreate strategy of StatefulSets",
    since=(38, 0),
    effect="a rollout deletes all pods, and creates new ones once they are gone; earlier versions reject the manifest",
    source="StatefulSetRecreateStrategy on kubernetes.io; pkg/controller/statefulset/stateful_set_control.go",
    gate="StatefulSetRecreateStrategy",
)

RULES = (
    VersionRule(
        name="newer versions",
        since=(NEWEST_KNOWN_MINOR + 1, 0),
        status=NOT_SIMULATED,
        effect=f"the rules and fields of v1.{NEWEST_KNOWN_MINOR} are used; an unknown field or value is a gap",
        source="the nodes in the input",
        concerns=where.newer_versions,
    ),
    # ---- the control plane ------------------------------------------------------------------------------------------
    VersionRule(
        name="node monitor grace period",
        before=(32, 0),
        values={"controlPlane.nodeMonitorGracePeriod": 40.0},
        effect="the default before Kubernetes 1.32",
        source=_GRACE_SOURCE,
        concerns=where.answers_about(ABOUT_NODE_FAILURE),
    ),
    VersionRule(
        name="node monitor grace period",
        since=(32, 0),
        values={"controlPlane.nodeMonitorGracePeriod": 50.0},
        effect="the default since Kubernetes 1.32",
        source=_GRACE_SOURCE,
        concerns=where.answers_about(ABOUT_NODE_FAILURE),
    ),
    VersionRule(
        name="control-plane processes",
        distributions=("k3s",),
        values={"controlPlane.singleProcess": True},
        effect="K3s runs the control plane, etcd and kubelet in one process",
        source="k3s pkg/executor/embed/embed.go, earlier pkg/daemons/executor/embed.go",
        concerns=where.answers_about(ABOUT_CONTROL_PLANE),
    ),
    VersionRule(
        name="control-plane processes",
        distributions=("", "rke2", *MANAGED),
        values={"controlPlane.singleProcess": False},
        effect="outside K3s, the control plane runs as static pods or outside the cluster",
        source="rke2 pkg/executor/staticpod/staticpod.go; the static pods of kubeadm",
        concerns=where.answers_about(ABOUT_CONTROL_PLANE),
    ),
    VersionRule(
        name="control-plane location",
        distributions=MANAGED,
        effect="node failures do not affect it; the same applies if no node has a control-plane role, pod or address",
        source="the nodes in the input",
    ),
    VersionRule(
        name="control-plane datastore",
        distributions=("k3s",),
        effect="servers without the etcd role share an external datastore, so one server is enough",
        source="docs.k3s.io/datastore",
    ),
    VersionRule(
        name="Node of a terminated instance",
        distributions=MANAGED,
        effect="the Node is deleted; the same applies to any node with a cloud providerID",
        source="cloud-provider controllers/nodelifecycle/node_lifecycle_controller.go",
    ),
    VersionRule(
        name="terminated pod garbage collection",
        distributions=("rke2",),
        values={"controlPlane.terminatedPodGcThreshold": 1000},
        effect="the RKE2 default",
        source="ControllerManager in rke2 pkg/executor/staticpod/staticpod.go, earlier pkg/podexecutor/staticpod.go",
        concerns=where.answers_about(ABOUT_CONTROL_PLANE),
    ),
    VersionRule(
        name="CronJob time zone",
        distributions=("k3s",),
        values={"controlPlane.timeZone": "UTC"},
        effect="CronJobs without timeZone use the K3s host's time zone, which the input does not show",
        source="kubernetes.io, page CronJob; K3s is a process of the host",
        concerns=where.local_schedules,
    ),
    VersionRule(
        name="CronJob time zone",
        distributions=("", "rke2", *MANAGED),
        values={"controlPlane.timeZone": "UTC"},
        effect="CronJobs without timeZone use kube-controller-manager's time zone, which the input does not show",
        source="kubernetes.io, page CronJob",
        concerns=where.local_schedules,
    ),
    VersionRule(
        name="Job completion",
        before=(31, 0),
        values={"controlPlane.jobEndWaitsForPods": False},
        effect="before Kubernetes 1.31 a Job is Complete or Failed while its pods are still terminating",
        source="CHANGELOG-1.31, pull request 125510",
    ),
    VersionRule(
        name="failed pods during a back-off",
        before=(32, 0),
        values={"controlPlane.jobBackoffKeepsPods": False},
        effect="a failed Job pod is counted and removed immediately; from v1.32, if another pod is ready, it is "
        "kept until replaced and delays a drain",
        source="kubernetes#139428; recordings of v1.36.2",
    ),
    VersionRule(
        name="failed pods during a back-off, fixed",
        since=(36, 3),
        values={"controlPlane.jobBackoffKeepsPods": False},
        effect="a failed Job pod is counted and removed immediately again; for v1.34 and v1.35 patch releases "
        "after June 2026, enable this fix in a Model",
        source="kubernetes#139428, pull requests 139457, 139642, 139751 and 139752; recordings of v1.36.2",
    ),
    VersionRule(
        name=POD_REPLACEMENT_POLICY,
        since=(29, 0),
        effect=_JOB_FIELD,
        source=_gate_source("JobPodReplacementPolicy"),
        gate="JobPodReplacementPolicy",
    ),
    VersionRule(
        name=LIMIT_PER_INDEX,
        since=(29, 0),
        effect=_JOB_FIELD,
        source=_gate_source("JobBackoffLimitPerIndex"),
        gate="JobBackoffLimitPerIndex",
    ),
    VersionRule(
        name=SUCCESS_POLICY,
        since=(31, 0),
        effect=_JOB_FIELD,
        source=_gate_source("JobSuccessPolicy"),
        gate="JobSuccessPolicy",
    ),
    VersionRule(
        name="maxUnavailable of StatefulSets",
        since=(35, 0),
        before=(35, 4),
        values={"controlPlane.maxUnavailableStatefulSet": True},
        effect="same as in v1.37 and later",
        source="CHANGELOG-1.35, pull request 137926",
    ),
    VersionRule(
        name="maxUnavailable of StatefulSets",
        since=(37, 0),
        values={"controlPlane.maxUnavailableStatefulSet": True},
        effect="a rollout replaces up to that many pods at once; in other versions the field is reported as having "
        "no effect",
        source=f"{_gate_source('MaxUnavailableStatefulSet')}; pkg/controller/statefulset/stateful_set_control.go",
    ),
    RECREATE_RULE,
    VersionRule(
        name="minReadySeconds of parallel StatefulSets",
        since=(34, 0),
        values={"controlPlane.parallelUpdateIgnoresMinReady": False},
        effect="a rollout waits for it; in earlier versions it deletes the next pod once the previous one is Ready",
        source="kubernetes#119234, pull request 130909",
    ),
    VersionRule(
        name="stuck rollouts of StatefulSets",
        since=(35, 0),
        before=(35, 4),
        status=NOT_SIMULATED,
        effect="before v1.35.4, a rollout waits for unready old pods instead of replacing them",
        source="CHANGELOG-1.35, pull request 137926",
        concerns=where.parallel_rollouts,
    ),
    VersionRule(
        name="stale node leases",
        since=(37, 0),
        status=NOT_SIMULATED,
        effect="controllers verify a stale Lease against the live one, and may crash when a full disruption ends",
        source=f"{_gate_source('NodeControllerLeaseCircuitBreaker')}; kubernetes#141572",
        concerns=where.wide_outages,
    ),
    # ---- the scheduler ----------------------------------------------------------------------------------------------
    VersionRule(
        name="scheduler back-off",
        before=(33, 0),
        values={"controlPlane.schedulerPopFromBackoff": False},
        effect="an unschedulable pod is retried after 1s, doubling up to 10s",
        source=_gate_source("SchedulerPopFromBackoffQ"),
    ),
    VersionRule(
        name="pod-level resources",
        before=(34, 0),
        values={"controlPlane.podLevelResources": False},
        effect="dropped from manifests and reported as having no effect, unless the snapshot uses them",
        source=f"{_gate_source('PodLevelResources')}; dropDisabledPodLevelResources in pkg/api/pod/util.go",
        needs_version=True,
    ),
    VersionRule(
        name="balanced allocation score",
        since=(36, 0),
        values={"controlPlane.scoresChangeOfBalance": True},
        effect="nodes are scored by the change in CPU and memory balance, not by the resulting balance",
        source="CHANGELOG-1.36, pull request 135573; balancedResourceScorer in pkg/scheduler/framework/plugins/"
        "noderesources/balanced_allocation.go",
    ),
    VersionRule(
        name="storage capacity score",
        since=(37, 0),
        values={"controlPlane.storageCapacityScoring": True},
        effect="nodes with more storage capacity score higher; new volumes are assumed not to reduce it",
        source=f"{_gate_source('StorageCapacityScoring')}; pkg/scheduler/framework/plugins/volumebinding/scorer.go",
        concerns=where.storage_capacities,
    ),
    VersionRule(
        name="node declared features",
        since=(36, 0),
        status=NOT_SIMULATED,
        effect="whether older nodes declare the features that its pods need",
        source=_gate_source("NodeDeclaredFeatures"),
        concerns=where.features_of_newer_nodes,
    ),
    VersionRule(
        name="dynamic resource allocation",
        since=(34, 0),
        effect="pods with resourceClaims run only where their devices are",
        source=_gate_source("DynamicResourceAllocation"),
        gate="DynamicResourceAllocation",
        fields=("resourceClaims",),
    ),
    VersionRule(
        name="devices as extended resources",
        since=(EXTENDED_DEVICES_MINOR, 0),
        effect="a node's devices count as the extended resource of their DeviceClass, unless pods also use claims",
        source=_gate_source("DRAExtendedResource"),
    ),
    VersionRule(
        name="retroactive default StorageClass",
        since=(RETROACTIVE_CLASS_MINOR, 0),
        effect="a waiting PVC without a class gets the default StorageClass once there is one",
        source=_gate_source("RetroactiveDefaultStorageClass"),
    ),
    VersionRule(
        name="gang scheduling",
        since=NEVER,
        status=NOT_SIMULATED,
        effect="pods with a workloadRef or schedulingGroup, or of a workload with a gang policy, start together",
        source=_gate_source("GenericWorkload"),
        gate="GenericWorkload",
        fields=(*GANG_FIELDS, JOB_GANG_FIELD),
    ),
    # ---- kubelets ---------------------------------------------------------------------------------------------------
    VersionRule(
        name="eviction thresholds",
        distributions=("",),
        setting="kubelet.evictionHard",
        values=_eviction_thresholds(100, 0.10, 0.15, 0.05, 0.0),
        effect="the kubelet defaults",
        source="DefaultEvictionHard in pkg/kubelet/eviction/defaults_linux.go",
        concerns=where.shortages,
    ),
    VersionRule(
        name="eviction thresholds",
        distributions=("k3s", "rke2"),
        setting="kubelet.evictionHard",
        values=_eviction_thresholds(0, 0.05, 0.05, 0.0, 0.10),
        effect="the K3s and RKE2 defaults",
        source="defaultKubeletConfig in k3s pkg/daemons/agent/agent.go",
        concerns=where.shortages,
    ),
    VersionRule(
        name="eviction thresholds",
        distributions=("eks", "gke"),
        setting="kubelet.evictionHard",
        values=_eviction_thresholds(100, 0.10, 0.0, 0.05, 0.0),
        effect="the EKS and GKE defaults",
        source="defaultKubeletSubConfig in amazon-eks-ami nodeadm/internal/kubelet/config.go; published "
        "configurations of kubelets of GKE",
        concerns=where.shortages,
    ),
    VersionRule(
        name="eviction thresholds",
        distributions=("aks",),
        before=(29, 0),
        setting="kubelet.evictionHard",
        values=_eviction_thresholds(750, 0.10, 0.0, 0.05, 0.0),
        effect="the AKS defaults before 1.29",
        source=_AKS_SOURCE,
        concerns=where.shortages,
    ),
    VersionRule(
        name="eviction thresholds",
        distributions=("aks",),
        since=(29, 0),
        setting="kubelet.evictionHard",
        values=_eviction_thresholds(100, 0.10, 0.0, 0.05, 0.0),
        effect="the AKS defaults since 1.29",
        source=_AKS_SOURCE,
        concerns=where.shortages,
    ),
    VersionRule(
        name="kubelet restart",
        before=(35, 0),
        values={"kubelet.restartResetsReadiness": True},
        effect="before Kubernetes 1.35, pods with a readiness or startup probe are unready until the next probe",
        source=_RESTART_SOURCE,
        concerns=where.kubelet_restarts,
    ),
    VersionRule(
        name="kubelet restart",
        since=(35, 0),
        values={"kubelet.restartResetsReadiness": False},
        effect="since Kubernetes 1.35, Ready pods stay Ready",
        source=_RESTART_SOURCE,
        concerns=where.kubelet_restarts,
    ),
    VersionRule(
        name="graceful node shutdown",
        distributions=("eks",),
        since=(34, 0),
        values={"kubelet.gracefulShutdown": "all"},
        effect="the EKS default since 1.34; pods are assumed to stop immediately and their volumes to stay attached",
        source="withVersionToggles in amazon-eks-ami nodeadm/internal/kubelet/config.go",
        concerns=where.reboots,
    ),
    VersionRule(
        name="graceful node shutdown",
        distributions=("gke",),
        since=(20, 0),
        values={"kubelet.gracefulShutdown": "spot"},
        effect="the GKE default; pods are assumed to stop immediately and their volumes to stay attached",
        source="README of GoogleCloudPlatform/k8s-node-termination-handler; published configurations of its other "
        "kubelets have no shutdownGracePeriod",
        concerns=where.reboots,
    ),
    VersionRule(
        name="tolerations for extended resources",
        distributions=("eks", "gke", "aks"),
        effect="a pod that requests a GPU tolerates the taint of the same name; the same applies if an API server "
        "flag enables ExtendedResourceToleration",
        source="AKS, FAQ on admission controllers; EKS, aws/containers-roadmap 739; GKE, guide to GPUs",
    ),
    VersionRule(
        name="in-place pod resize",
        since=(33, 0),
        status=NOT_SIMULATED,
        effect="completion of the resize; the larger of the old and new requests is used throughout, and the "
        "preemption of other pods for it, from v1.38, is not simulated",
        source=_gate_source("InPlacePodVerticalScaling and InPlacePodVerticalScalingSchedulerPreemption"),
        concerns=where.resizing_pods,
    ),
    VersionRule(
        name="container restart rules",
        since=(35, 0),
        status=NOT_SIMULATED,
        effect="restartPolicyRules select the exit codes that restart a container or, from v1.36, the whole pod",
        source=_gate_source("ContainerRestartRules and RestartAllContainersOnContainerExits"),
        fields=("restartPolicyRules",),
        gate="ContainerRestartRules",
    ),
    VersionRule(
        name="traffic distribution",
        since=(31, 0),
        status=NOT_SIMULATED,
        effect="trafficDistribution prefers endpoints in the same zone or, from v1.34, on the same node (applied "
        "to requests, not to the dependency graph)",
        source=_gate_source("ServiceTrafficDistribution and PreferSameTrafficDistribution"),
        fields=("trafficDistribution",),
        gate="ServiceTrafficDistribution",
    ),
    # ---- rules that no answer mentions ------------------------------------------------------------------------------
    VersionRule(
        name="memory throttling",
        since=(37, 0),
        status=NO_CHANGE,
        effect="the gate is on, but throttling requires memoryThrottlingFactor on the kubelet",
        source=f"{_gate_source('MemoryQoS')}; kubernetes.io, blog of 2026-09-14",
    ),
    VersionRule(
        name="maximum crash loop back-off",
        since=(35, 0),
        status=NO_CHANGE,
        effect="configurable per kubelet; set kubelet.crashBackoffCap in a Model",
        source=_gate_source("KubeletCrashLoopBackOffMax"),
    ),
    VersionRule(
        name="swap",
        since=(30, 0),
        status=NO_CHANGE,
        effect="pods do not swap unless the kubelet sets swapBehavior: LimitedSwap",
        source=_gate_source("NodeSwap"),
    ),
    VersionRule(
        name="horizontal autoscaling",
        since=(35, 0),
        status=NO_CHANGE,
        effect="an HPA can set its own tolerance and, from v1.37, scale to 0; gxsim applies these settings in "
        "every version",
        source=_gate_source("HPAConfigurableTolerance and HPAScaleToZero"),
    ),
    VersionRule(
        name="scheduler optimisations",
        since=(35, 0),
        status=NO_CHANGE,
        effect="the scheduler nominates a pod's expected node early and reuses scores for identical pods",
        source=_gate_source("NominatedNodeNameForExpectation and OpportunisticBatching"),
    ),
    VersionRule(
        name="probe protocols, stop signals and volume ownership",
        since=(38, 0),
        status=NO_CHANGE,
        effect="probes can use HTTP/2 or TLS, containers set their stop signal, and volumes their owner and mode",
        source="H2CContainerProbe, GRPCContainerProbeTLS, ContainerStopSignals, AtomicWriteVolumeUserFields and "
        "EmptyDirVolumeMode on kubernetes.io",
    ),
    VersionRule(
        name="other feature gates",
        since=NEVER,
        status=NO_CHANGE,
        effect="assumed off: CompositePodGroup, EvictionRequestAPI, LeaderElectionRecovery, NetworkIsolatedPods, "
        "NodeLifecycleConditions, ReduceDefaultCrashLoopBackOffDecay, SchedulerAsyncAPICalls, "
        "TaintTolerationComparisonOperators and TopologyAwareWorkloadScheduling",
        source="pkg/features/kube_features.go",
    ),
)
KNOWN_GATES = frozenset((*GATE_FIELDS, *(rule.gate for rule in RULES if rule.gate)))  # those that change an answer
