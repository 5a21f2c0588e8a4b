"""The public words that an anonymised snapshot keeps: names from Kubernetes and well-known software.

Results depend on them. Most are imported from the modules that interpret them; the rest are listed here. The words
of operator profiles are in ``custom_resources``.
"""

import re

from gxsim.analysis.base.application_names import INSTANCE, PART_OF, RELEASE
from gxsim.analysis.failures.targets.environments import SAVED_SIGN, EnvironmentSign
from gxsim.analysis.inputs.rbac.pod_groups import SAVED_SHIPPED
from gxsim.kube.apiserver.kinds import KINDS
from gxsim.kube.apiserver.pod_security import LATEST, LEVELS, MODES, NEWEST_MINOR, PREFIX
from gxsim.kube.apiserver.pod_security_checks import DEFAULT_CAPABILITIES
from gxsim.kube.controllers.common.deletion import DELETION_COST
from gxsim.kube.controllers.common.names import CONTROLLER_LABELS
from gxsim.kube.kubelet.node_local_data import (
    COMMON_DEVICES,
    SCRATCH,
    SCRATCH_NAMES,
    STATE_DIRECTORY,
    SYSTEM_DIRECTORIES,
)
from gxsim.kube.node_pools.consolidation import DO_NOT_DISRUPT
from gxsim.kube.node_pools.controller import TERMINATION_HANDLER
from gxsim.kube.node_pools.group_scale_down import DAEMON_SET_POD, SAFE_TO_EVICT, SCALE_DOWN_DISABLED
from gxsim.loader.control_plane.flags import PROCESSES
from gxsim.loader.control_plane.nodes import (
    API_SERVER,
    CONTROL_PLANE_ROLE_LABELS,
    CONTROL_PLANE_ROLE_VALUES,
    CONTROLLERS,
    ETCD_PROGRAMS,
)
from gxsim.loader.files.live_releases import FLUX_LABELS, FLUX_ROOT
from gxsim.loader.node_pools.autoscalers import FLAG_FIELDS, KARPENTER_FLAGS
from gxsim.loader.node_pools.karpenter import EBS_ZONE
from gxsim.loader.node_pools.karpenter import KINDS as KARPENTER_KINDS
from gxsim.loader.node_pools.node_groups import GROUP_LABELS, LEFT_OUT_FLAGS
from gxsim.loader.node_pools.offerings import aws_instance
from gxsim.loader.nodes.machine_types import TYPE_LABELS, machine_types
from gxsim.loader.objects.announcements import TARGET_TYPE
from gxsim.loader.objects.endpoints import LEADER, MANAGED_BY, MIRRORING, SERVICE_NAME, SKIP_MIRROR
from gxsim.loader.objects.ingresses import DEFAULT_CLASS
from gxsim.loader.objects.node_autoscalers import (
    AUTOPILOT_NODE,
    CLUSTER_AUTOSCALER,
    FARGATE_SCHEDULER,
    KARPENTER,
    TAINTS,
)
from gxsim.loader.objects.node_autoscalers import LABELS as AUTOSCALER_LABELS
from gxsim.loader.objects.not_modelled import TOPOLOGY_MODES
from gxsim.loader.objects.objects import PASSIVE_KINDS, READERS
from gxsim.loader.operators.storage_systems import known_storage_systems
from gxsim.loader.scenario.targets import HASHES, LABELS, SHORT_NAMES
from gxsim.loader.scenario.targets import KINDS as TARGETS
from gxsim.model.catalogue.datastores import LEADER_LABELS
from gxsim.model.catalogue.diagnostic_pods import SAVED_DIAGNOSTIC
from gxsim.model.catalogue.infrastructure import MESH_PROXIES
from gxsim.model.catalogue.injectors import INJECTION_SWITCHES, INJECTORS, ISTIO_REVISION, TRUE_WORDS
from gxsim.model.catalogue.lookup import CATALOGUE
from gxsim.model.catalogue.openshift import OPENSHIFT_PREFIX
from gxsim.model.catalogue.proxies import GATEWAY_LABELS, GATEWAY_NAMESPACE_LABEL
from gxsim.model.catalogue.software import Datastore
from gxsim.model.k8s.conditions import BAD_CONDITIONS
from gxsim.model.k8s.hpa import SCALED_OBJECT
from gxsim.model.k8s.job import COMPLETION_INDEX, INDEX_FAILURES
from gxsim.model.k8s.load_balancer import EXCLUDE_FROM_LOAD_BALANCERS
from gxsim.model.k8s.network_policy import CLUSTER_KINDS
from gxsim.model.k8s.node import SPOT
from gxsim.model.k8s.node_pool import CAPACITY_TYPE_LABEL, ON_DEMAND, SPOT_LABELS
from gxsim.model.k8s.pod import VPA_UPDATES
from gxsim.model.k8s.release import AKS_LABEL
from gxsim.model.k8s.volume_drivers import DRIVERS
from gxsim.model.k8s.webhook import NAMESPACE_LABEL, WEBHOOK_KINDS
from gxsim.simulation.dependencies.build import DNS_SERVICES

_QUORUMS = [entry.quorum for entry in CATALOGUE if isinstance(entry, Datastore) and entry.quorum]

# Kept wherever they occur in a name: names from Kubernetes, and pod names by which gxsim recognises a program.
NAMES = (
    *("kube-system", "kube-public", "kube-node-lease", "default", "kubernetes"),
    *("system-cluster-critical", "system-node-critical", "default-scheduler", FARGATE_SCHEDULER),
    *(
        KARPENTER,
        CLUSTER_AUTOSCALER,
        TERMINATION_HANDLER,
        "operator",
        AUTOPILOT_NODE.rstrip("-"),
        OPENSHIFT_PREFIX.rstrip("-"),
        "csi",
        "prepare",
        "token",
    ),
    *(system.pods.strip("-") for system in known_storage_systems() if system.pods),
    *(name for service in DNS_SERVICES for name in service.split("/")),
    *(quorum.deployments for quorum in _QUORUMS if quorum.deployments),
)
_ANY = "|".join(sorted({re.escape(name) for name in NAMES}, reverse=True))
IN_NAMES = re.compile(rf"((?<![A-Za-z0-9])(?:{_ANY})(?![A-Za-z0-9])|(?<=\.)svc(?:\.cluster\.local)?$)")

_SIDECARS = [injector.container for injector in INJECTORS]
PROGRAMS = frozenset((API_SERVER, *CONTROLLERS, *ETCD_PROGRAMS, *PROCESSES, *_SIDECARS))  # container names

BUILTIN_KINDS = frozenset(
    (*KINDS, *CLUSTER_KINDS, *READERS, *PASSIVE_KINDS, *WEBHOOK_KINDS, *TARGETS, *SHORT_NAMES, *KARPENTER_KINDS)
).union([SCALED_OBJECT])

# ---- labels ---------------------------------------------------------------------------------------------------------

_PLATFORMS = {  # as Go names them
    "os": "linux windows".split(),
    "arch": "amd64 arm64 arm 386 ppc64le s390x riscv64".split(),
}
_POLICY_VERSIONS = (LATEST, *(f"v1.{minor}" for minor in range(NEWEST_MINOR + 1)))  # any other counts as latest
LABEL_VALUES = frozenset(  # (key, value) pairs that classify a pod, node, namespace or EndpointSlice
    (
        *(
            (f"{beta}kubernetes.io/{key}", name)
            for beta in ("", "beta.")
            for key in _PLATFORMS
            for name in _PLATFORMS[key]
        ),
        *((f"{PREFIX}{mode}", level) for mode in MODES for level in LEVELS),
        *((f"{PREFIX}{mode}-version", version) for mode in MODES for version in _POLICY_VERSIONS),
        *CONTROL_PLANE_ROLE_VALUES,
        *((label, FLUX_ROOT) for label in FLUX_LABELS if label.endswith("/name")),
        *(pair for software in CATALOGUE for pair in software.background_pods + software.user_interface_pods),
        *(pair for mesh in MESH_PROXIES for pair in (*mesh.control_plane, mesh.injector)),
        *INJECTION_SWITCHES,
        (SAVED_SHIPPED, "true"),
        (SAVED_DIAGNOSTIC, "true"),
        *((SAVED_SIGN, sign.value) for sign in EnvironmentSign),
        *((MANAGED_BY, name) for name in (MIRRORING, "endpointslice-controller.k8s.io")),
        *(pair for quorum in _QUORUMS for pair in (*quorum.labels, *quorum.other_labels)),
        *((key, value) for key, value, _ in AUTOSCALER_LABELS if value),
        *((key, spelling) for key, value in SPOT_LABELS.items() for spelling in (value, value.upper())),
        *((CAPACITY_TYPE_LABEL, value) for value in (ON_DEMAND, "reserved")),
        *((key, machine.type) for key in TYPE_LABELS for machine in machine_types().values()),
        *(
            pair
            for machine in machine_types().values()
            for domain in ("karpenter.k8s.aws", "eks.amazonaws.com")
            for pair in (aws_instance(machine, domain).labels.items() if machine.provider == "aws" else ())
        ),
    )
)
POD_INDEX = "apps.kubernetes.io/pod-index"
# Taints for node conditions: kubernetes.io/docs/reference/labels-annotations-taints
_CONDITIONS = "not-ready unreachable unschedulable memory-pressure disk-pressure pid-pressure network-unavailable"
_TAINTS = (
    *(f"node.kubernetes.io/{name}" for name in (*_CONDITIONS.split(), "out-of-service")),
    *(f"node.cloudprovider.kubernetes.io/{name}" for name in ("uninitialized", "shutdown")),
)
KEYS = frozenset(
    (
        *(key for key, _ in LABEL_VALUES),
        *(key for key, _, _ in AUTOSCALER_LABELS),
        *(key for keys in LABELS.values() for key in keys),
        *(driver.topology for driver in DRIVERS.values() if driver.topology),
        *LEADER_LABELS,
        *(*CONTROLLER_LABELS, *HASHES, *CONTROL_PLANE_ROLE_LABELS, *TAINTS, *_TAINTS, *SPOT, AKS_LABEL),
        *(*GROUP_LABELS, EBS_ZONE, "topology.k8s.aws/zone-id", "karpenter.sh/initialized", "karpenter.sh/registered"),
        *(POD_INDEX, NAMESPACE_LABEL, SERVICE_NAME, SKIP_MIRROR, *GATEWAY_LABELS, GATEWAY_NAMESPACE_LABEL),
        *(
            "metadata.name",
            "node.kubernetes.io/instance-type",
            EXCLUDE_FROM_LOAD_BALANCERS,
        ),
        *("job-name", "batch.kubernetes.io/job-name", "batch.kubernetes.io/controller-uid", "controller-uid"),
        *("batch.kubernetes.io/job-completion-index", "pod-template-generation"),
        *(f"rbac.authorization.k8s.io/aggregate-to-{role}" for role in ("admin", "edit", "view")),
        *("app", "app.kubernetes.io/name", "app.kubernetes.io/component", ISTIO_REVISION),
        *(INSTANCE, PART_OF, RELEASE, "chart", "heritage"),  # These name applications.
    )
)
# Exact matches only, because users create subdomains such as example.com.node-restriction.kubernetes.io.
DOMAINS = frozenset(domain for key in KEYS if (domain := key.rpartition("/")[0]).endswith("kubernetes.io"))

INSTANCE_KEY = re.compile(
    r"(karpenter\.k8s\.aws|eks\.amazonaws\.com)/instance-[a-z-]+|karpenter\.azure\.com/sku-[a-z-]+"
)

# ---- node autoscalers -----------------------------------------------------------------------------------------------

PROVIDERS = ("aws", "gce", "azure")  # providerID schemes
AUTOSCALER_FLAGS = frozenset((*FLAG_FIELDS, *KARPENTER_FLAGS, *LEFT_OUT_FLAGS))
_EXPANDERS = "least-waste|random|most-pods|least-nodes|price|priority|grpc"
AUTOSCALER_VALUE = re.compile(
    rf"{KARPENTER}|{CLUSTER_AUTOSCALER}|unknown|true|false|Ignore|Respect|-?[\d.:hms]{{1,12}}|(?:(?:{_EXPANDERS}),?)+"
)
FEATURE_GATE = re.compile(r"\b(?:NodeRepair|SpotToSpotConsolidation)=true")

# ---- paths ----------------------------------------------------------------------------------------------------------

DIRECTORIES = SCRATCH_NAMES | {
    name
    for path in (*SYSTEM_DIRECTORIES, *SCRATCH, *COMMON_DEVICES, STATE_DIRECTORY)
    for name in path.split("/")
    if name
}

# ---- images and variables -------------------------------------------------------------------------------------------

INGRESS_CLASSES = tuple(entry.ingress_class for entry in CATALOGUE if entry.ingress_class)
SWITCH = re.compile(r"(?i:true|false)|\d{1,3}")  # the value of a variable of the VPC CNI
_VOTES = [quorum.votes for quorum in _QUORUMS if quorum.votes]
ROLE_VARIABLES = {name: votes.words[0][0] for votes in _VOTES for name in votes.variables}  # with the role of a voter

CAPABILITIES = DEFAULT_CAPABILITIES | frozenset(  # capabilities(7) of Linux
    """
    ALL AUDIT_CONTROL AUDIT_READ BLOCK_SUSPEND BPF CHECKPOINT_RESTORE DAC_READ_SEARCH IPC_LOCK IPC_OWNER LEASE
    LINUX_IMMUTABLE MAC_ADMIN MAC_OVERRIDE NET_ADMIN NET_BROADCAST NET_RAW PERFMON SYSLOG SYS_ADMIN SYS_BOOT SYS_MODULE
    SYS_NICE SYS_PACCT SYS_PTRACE SYS_RAWIO SYS_RESOURCE SYS_TIME SYS_TTY_CONFIG WAKE_ALARM
    """.split()
)

# Distributions whose kubelets add their name to the version.
VERSION = re.compile(r"v?\d+\.\d+\.\d+([+-](k3s|k0s|rke2r|gke|eks|aks)[\w.-]*)?")

# ---- annotations and resources --------------------------------------------------------------------------------------

ANNOTATIONS = (  # their values are constants or numbers
    *(DELETION_COST, SKIP_MIRROR, *TOPOLOGY_MODES, "pv.kubernetes.io/bind-completed"),
    *(SAFE_TO_EVICT, SCALE_DOWN_DISABLED, DAEMON_SET_POD, DO_NOT_DISRUPT, COMPLETION_INDEX, INDEX_FAILURES),
    *("storageclass.kubernetes.io/is-default-class", "storageclass.beta.kubernetes.io/is-default-class"),
    DEFAULT_CLASS,
    TARGET_TYPE,
)
INJECTION_WORDS = (*TRUE_WORDS, "false", "enabled", "disabled", "ingress", "injected", "gateway")
EVICTION_RULE = re.compile(r"on-completion|(\d{1,6}(\.\d{1,3})?[hms]){1,3}")
BARE_ANNOTATIONS = (LEADER, VPA_UPDATES)  # only their presence matters
COUNTED = frozenset(kind.qualified_plural for kind in KINDS.values())  # resources that follow count/ in quotas

# ---- conditions, reasons, messages ----------------------------------------------------------------------------------

# Constants of k8s.io/api (core, apps, batch), of the kubelet (pkg/kubelet/container, images, eviction, status) and of
# the controllers of Deployments, ReplicaSets, Jobs, HPAs and nodes (pkg/controller), APIServices and ClusterOperators.
REASONS = frozenset(
    """
    Ready PodScheduled Initialized ContainersReady PodReadyToStartContainers DisruptionTarget PodResizePending
    PodResizeInProgress MemoryPressure DiskPressure PIDPressure NetworkUnavailable Available Progressing ReplicaFailure
    Complete Failed Suspended FailureTarget SuccessCriteriaMet
    KubeletReady KubeletNotReady KubeletHasSufficientMemory KubeletHasInsufficientMemory KubeletHasNoDiskPressure
    KubeletHasDiskPressure KubeletHasSufficientPID KubeletHasInsufficientPID NodeStatusUnknown NodeStatusNeverUpdated
    NodeStatusNotUpdated RouteCreated NoRouteCreated
    ContainersNotReady ContainersNotInitialized ReadinessGatesNotReady PodCompleted PodFailed Unschedulable
    SchedulingGated SchedulerError Infeasible Deferred TerminationByKubelet PreemptionByScheduler DeletionByTaintManager
    DeletionByPodGC EvictionByEvictionAPI
    ContainerCreating PodInitializing CrashLoopBackOff ErrImagePull ImagePullBackOff ErrImageNeverPull InvalidImageName
    ImageInspectError RegistryUnavailable SignatureValidationFailed CreateContainerConfigError CreateContainerError
    RunContainerError PreCreateHookError PreStartHookError PostStartHookError StartError ContainerCannotRun
    ContainerStatusUnknown Completed Error OOMKilled DeadlineExceeded Evicted NodeLost NodeAffinity NodeShutdown
    Terminated Preempting UnexpectedAdmissionError
    MinimumReplicasAvailable MinimumReplicasUnavailable NewReplicaSetAvailable NewReplicaSetCreated
    FoundNewReplicaSet ReplicaSetUpdated ProgressDeadlineExceeded DeploymentPaused DeploymentResumed FailedCreate
    FailedDelete BackoffLimitExceeded CompletionsReached JobSuspended JobResumed PodFailurePolicy
    FailedIndexes MaxFailedIndexesExceeded SuccessPolicy
    Degraded ServiceNotFound MissingEndpoints FailedDiscoveryCheck
    ScalingLimited FailedGetScale FailedUpdateScale FailedGetResourceMetric FailedGetContainerResourceMetric
    FailedGetPodsMetric FailedGetObjectMetric FailedGetExternalMetric InvalidSelector AmbiguousSelector
    """.split()
).union(word for bad in BAD_CONDITIONS for word in (bad.type, *bad.harmless))
REJECTION_PATTERN = re.compile(
    "nodes are available|forbidden|denied|quota|not found"
    "|was low on resource|node had condition|Usage of EmptyDir|local ephemeral storage|ephemeral local storage"
)  # identifies the messages that gxsim reads
# The fixed words in messages from admission, scheduler plugins, controllers and the kubelet.
_MESSAGES = """
    0 nodes are available: node(s) had untolerated taint taints that the pod didn't tolerate, Insufficient cpu memory
    ephemeral-storage didn't match Pod's node affinity/selector pod anti-affinity affinity rules existing pods
    anti-affinity topology spread constraints missing required label had volume node affinity conflict no available
    zone persistent volumes to bind were unschedulable Too many pods exceed max volume count free ports for requested
    has unbound immediate PersistentVolumeClaims PersistentVolumeClaim persistentvolumeclaim persistentvolumeclaims not
    found preemption: No victims found incoming Preemption is not helpful for scheduling did not have enough storage
    Error creating: pods pod is forbidden: exceeded quota: requested: used: limited: failed quota: must specify requests
    limits requests.cpu requests.memory requests.storage limits.cpu limits.memory services configmaps secrets
    replicationcontrollers resourcequotas services.loadbalancers services.nodeports requests.ephemeral-storage
    limits.ephemeral-storage error: maximum minimum usage per Container Pod but limit request max to ratio provided
    error looking up service account serviceaccount admission webhook denied request Internal occurred calling failed
    violates PodSecurity restricted baseline latest unable validate against any security context constraint no
    PriorityClass priority class with name was from of an and it be in at on by exceeds should less than or equal more
    The low resource: inodes pids condition: MemoryPressure DiskPressure PIDPressure rejected: Threshold quantity: using
    larger consumption which its Usage EmptyDir local ephemeral total containers
"""
_MESSAGE_WORDS = frozenset(re.findall(r"[\w./-]*\w", _MESSAGES))


_AMOUNT = re.compile(r"\d{1,4}(/\d{1,4})?|\d{1,9}(\.\d+)?([mkMGTPE]|[KMGTPE]i)")
_RESOURCE_BEFORE = re.compile(r"(cpu|memory|storage|pods|/[\w.-]+)=$")


def is_public_word(part: str, before: str) -> bool:
    """Return True if *part* of a message is a Kubernetes word or an amount. *before* is the text preceding it."""
    if part in _MESSAGE_WORDS or _AMOUNT.fullmatch(part):
        return True
    return part.isdecimal() and _RESOURCE_BEFORE.search(before) is not None
