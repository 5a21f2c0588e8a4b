"""Every reason code, with its text and its cause.

A template is filled from the reason's ``object`` and ``details``. Beyond ``str.format`` it may use:

``{wait_s:duration}``     ``5m``, or ``ever`` if infinite
``{pods:count=pod}``      ``3 pods``
``{pods:is|are}``         singular or plural, by a number or the length of a tuple
``{names:list}``          ``a, b and c``; ``list=2`` limits the number of items
``{names:join=, }``       the items with this separator
``{names:nodes}``         a list of nodes, or ``5 nodes`` if that would be long
``{counts:node_counts}``  ``1 Insufficient cpu, 3 Too many pods``
``{reason:brief}``        a nested reason in its brief form; likewise ``past``
``<is|was>``              present or past tense

Reasons are derived from the state. An Event's message would say what a component last reported, not what is true now.
"""

from enum import Enum, unique

from gxsim.simulation.reasons.causes import Cause


@unique
class ReasonCode(Enum):
    """Identifies a reason. Code compares these, never the text."""

    def __init__(self, template: str, cause: Cause = Cause.NONE):
        self.template = template
        self.cause = cause

    # Combinations
    AND = "{reason}, and {other}"
    BECAUSE = "{reason}: {other}"
    WITH_CLAUSE = "{reason}, {other}"
    SEVERAL = "{reasons:join=; }"
    VERBATIM = "{message}"
    EXPLAINED = "{statement} ({reason:brief})"
    ABOUT_OBJECT = "{object}: {reason}"

    # Control plane
    ETCD_NO_QUORUM = "etcd has lost quorum, so no pod is evicted or scheduled", Cause.QUORUM
    ETCD_OVER_QUOTA = (
        "etcd is over its quota, so no pod is evicted or scheduled",
        Cause.ETCD_QUOTA,
    )
    ETCD_TOO_SLOW = "{message}", Cause.SLOW_ETCD
    CONTROL_PLANE_DOWN = "a control-plane component <is|was> down", Cause.CONTROL_PLANE
    API_SERVER_BROKEN = "{object} <is|was> down ({reason})", Cause.CONTROL_PLANE
    CONTROLLERS_BROKEN = "{object} <is|was> down ({reason}), so no pod <is|was> created", Cause.CONTROL_PLANE
    SCHEDULER_BROKEN = "{object} <is|was> down ({reason}), so new pods <stay|stayed> Pending", Cause.CONTROL_PLANE
    STATIC_POD_BROKEN = "pod {object}: {status}"
    OPERATOR_UNAVAILABLE = "its ClusterOperator reports Available=False"
    COMPONENT_BROKEN_ON = "{object} is already down on {nodes:nodes}"

    # No replacement pod is created
    BARE_POD = "bare pod, not recreated", Cause.BARE_POD
    UNSIMULATED_OWNER = "{object} may not recreate it", Cause.UNSIMULATED_OWNER
    STATIC_POD = "static pod is tied to its node", Cause.BARE_POD
    OPERATOR_POD_ON_NODE = "{object} recreates it when its node is back", Cause.DAEMON_SET
    PINNED_BY_OPERATOR = "{object} ties it to its node", Cause.DAEMON_SET
    DAEMON_SET_POD = "DaemonSet pod is tied to its node", Cause.DAEMON_SET
    NODE_NAME = "pinned to {object} by nodeName", Cause.NODE_NAME
    JOB_FAILED = "its Job has failed", Cause.FAILED_JOB
    WAITS_FOR_ORDINAL = "waiting for {object} to become Ready", Cause.ORDER
    NOT_CREATED_YET = "not yet created by its {kind}", Cause.STARTING
    FAILURE_NOT_DETECTED = "{object} is still reported as Ready", Cause.NOT_DETECTED
    EVICTIONS_PAUSED = "evictions from {object} are paused: too many nodes in its zone are NotReady", Cause.NOT_EVICTED
    TOLERATES_FAILURE = "tolerates node failure for {toleration_s:duration}", Cause.TOLERATION
    STUCK_TERMINATING = "stuck Terminating on {object}", Cause.TERMINATION
    TERMINATING = "still terminating", Cause.TERMINATION
    DELETION_HELD = "it has been terminating for minutes, held by a finalizer, a volume or its grace period"
    NODE_IS_NOT_READY = "its node {object} is NotReady"
    REPLACED_ON_EVICTION = "its controller creates a replacement when it is evicted"
    CANNOT_MOVE_BECAUSE = "it does not move ({reason})"
    OLD_REVISION = "still on a rolled-back revision: {reason}", Cause.OLD_REVISION

    # Admission, in the API server's words
    REJECTED_BY_QUOTA = "{message}", Cause.QUOTA
    REJECTED_BY_WEBHOOK = "{message}", Cause.WEBHOOK
    REJECTED_BY_ADMISSION = "{message}", Cause.ADMISSION
    WAITS_FOR_OPERATOR = "not created while {object} is not running", Cause.OPERATOR
    PVC_REJECTED = "{message}", Cause.MISSING_PVC

    # Scheduling
    SCHEDULING_GATED = "blocked by scheduling gates", Cause.GATED
    NOT_SCHEDULED_YET = "not yet scheduled", Cause.STARTING
    UNSCHEDULABLE = "{fit_error}", Cause.UNSCHEDULABLE
    UNSCHEDULABLE_ON_VOLUME_NODE = "{fit_error}", Cause.VOLUME
    UNSCHEDULABLE_IN_VOLUME_ZONE = "{fit_error}", Cause.VOLUME_ZONE
    LIMITED_BY_NODES = "{counts:node_counts}", Cause.UNSCHEDULABLE

    # Volumes; the object is the PVC
    PVC_NOT_FOUND = 'persistentvolumeclaim "{object}" not found', Cause.MISSING_PVC
    LOCAL_VOLUME = "PVC {object} is local to this node", Cause.VOLUME
    ZONAL_VOLUME = "PVC {object} is in {zone}, which has no other node", Cause.VOLUME_ZONE
    VOLUME_NODE_DOWN = "PVC {object} is on {nodes:join=, }, which is down", Cause.VOLUME
    VOLUME_ZONE_DOWN = "PVC {object} is in {zone}, which has no node left", Cause.VOLUME_ZONE
    PROVISIONING_NODE_DOWN = "PVC {object} is waiting for a volume on {node}, which is down", Cause.VOLUME
    VOLUME_LOST = "the disk of PVC {object} is lost", Cause.DATA_LOST
    LOST_VOLUME_NOT_MOUNTED = "{reason}; pod is stuck in ContainerCreating (FailedMount)", Cause.DATA_LOST

    # The kubelet does not start the containers
    HOST_PATH_NOT_MOUNTED = "{message}; pod is stuck in ContainerCreating (FailedMount)", Cause.HOST_PATH
    ATTACH_FAILED = "{message}", Cause.ATTACH
    MULTI_ATTACH = "its volume is attached to another node", Cause.ATTACH
    IMAGE_PULL_FAILED = "{message}", Cause.IMAGE
    IMAGE_NEVER_PULLED = "{message}", Cause.IMAGE_NEVER_PULLED
    IMAGE_IN_NO_REGISTRY = "{message}", Cause.LOCAL_IMAGE
    MISSING_CONFIGURATION = "containers cannot start: {message}", Cause.CONFIGURATION
    NO_POD_NETWORK = "no CNI pod on its node ({object})", Cause.POD_NETWORK
    REGISTRY_DOWN = "its registry is down ({object})", Cause.REGISTRY
    NO_DISK_FOR_IMAGES = "{message}", Cause.IMAGE_DISK
    CONTAINERS_STARTING = "containers are still starting", Cause.STARTING

    # The containers start, but the pod does not serve
    APPLICATION_STARTING = "application is still starting", Cause.STARTING
    CRASH_LOOP = "CrashLoopBackOff ({restarts:count=restart})", Cause.NOT_READY
    OOM_KILLED = "OOMKilled ({restarts:count=restart})", Cause.NOT_READY
    EXCEEDS_MEMORY = "{outcome}: {message}", Cause.NOT_READY
    KILLED_BY_PROBE = "killed by its failing {probe} probe ({restarts:count=restart})", Cause.PROBE
    POD_PARTITIONED = "running but unreachable", Cause.PARTITIONED
    POD_HANGS = "running but not responding", Cause.NOT_READY
    PEERS_DOWN = "not Ready while too few of its peers run", Cause.NOT_READY
    WAITS_FOR_PEERS = "not Ready without peers, which OrderedReady does not create", Cause.NOT_READY
    SEALED = "it restarts sealed, and serves nothing until somebody enters the unseal keys", Cause.NOT_READY
    POD_NOT_READY = "running but not Ready", Cause.NOT_READY
    PROBE_TARGET_DOWN = "{probe} checks {object}, which is down", Cause.DEPENDENCY
    PROBE_TARGET_DENIED = "{probe} checks {object}; {policy}", Cause.DEPENDENCY
    PROBE_TARGET_PARTITIONED = (
        "{probe} cannot reach {object} because of fault {fault}",
        Cause.DEPENDENCY,
    )
    PROBE_DNS_DOWN = "readiness probe cannot resolve {object}: DNS is down", Cause.DEPENDENCY
    PROBE_DNS_PARTITIONED = "{probe} cannot resolve {object} because of fault {fault}", Cause.DEPENDENCY
    STARTUP_DEPENDENCY_DOWN = "waiting for {object} at startup", Cause.DEPENDENCY
    STARTUP_DEPENDENCY_DENIED = "waiting for {object} at startup; {policy}", Cause.DEPENDENCY

    # What lies behind the status of a pod in a snapshot; the object is the pod, or else the driver
    KEEPS_EXITING = "{container} of pod {object} keeps exiting (CrashLoopBackOff), after {restarts:count=restart}"
    KILLED_AT_LIMIT = (
        "{container} of pod {object} keeps being OOMKilled at its memory limit of {limit} "
        "(CrashLoopBackOff), after {restarts:count=restart}"
    )
    KILLED_WITHOUT_LIMIT = (
        "{container} of pod {object} has no memory limit, and keeps being OOMKilled as its node runs out of memory "
        "(CrashLoopBackOff), after {restarts:count=restart}"
    )
    CANNOT_PULL = "pod {object} cannot pull the image {image} ({status})"
    CANNOT_CONFIGURE = "the kubelet cannot configure container {container} of pod {object} ({status})"
    NO_SANDBOX = "pod {object} gets no network on {node}"
    NO_CSI_DRIVER = "its volume needs the CSI driver {object}, which is not registered on {node}"
    PLUGIN_NOT_READY = "{reason}, because the node plugin {object} is not Ready"

    # The Eviction API
    PDB_EXHAUSTED = "PDB {object} allows no disruptions", Cause.PDB
    MULTIPLE_PDBS = "matches several PDBs, so the Eviction API rejects it", Cause.PDB
    PDB_NEEDS_ALL_PODS = "its PDB has {setting} and it has {healthy:count=replica}, so no pod may be evicted"
    PDB_LACKS_READY_PODS = (
        "its PDB has {setting}, and only {healthy} of its {expected} pods {healthy:is|are} Ready, "
        "so no pod may be evicted"
    )
    PDB_ALLOWS_NOTHING = "its PDB has {setting}, so no pod may ever be evicted"
    PDB_FAILS_TO_SYNC = "PDB {object} allows no eviction, because Kubernetes cannot count its pods: {message}"
    PDB_AWAITS_SWITCHOVER = "{object} lets its primary be evicted only after a switchover, and no standby can take over"
    PDB_AWAITS_DETACH = "{object} blocks the drain while a pod on the node still uses one of its volumes"
    PDB_AWAITS_OPERATOR = "only the {object} operator can release the PDB of this pod, and it is not running"

    # ``optimise`` leaves an evictable pod where it is
    NODE_NOT_READY = "its node is NotReady"
    RUNS_TO_COMPLETION = "runs to completion; eviction would lose its work"
    EVICTION_ANNOTATION = "an annotation forbids eviction"
    TOLERATES_CORDON = "tolerates cordoned nodes, so it cannot be steered"
    SHARED_PVC = "shares PVC {object}, which attaches to one node at a time"
    REQUIRED_BY_AFFINITY = "required by the pod affinity of {object}, which does not move"
    MOVE_FAILED = "if moved, {failure}"
    MOVE_STACKS_DNS = "if moved, one node failure would take down cluster DNS"
    MOVE_STACKS_QUORUM = "if moved, one node failure would break a quorum"

    # Scheduling, node by node
    NO_NODES = "no {noun} exists"
    SELECTOR_MATCHES_NO_NODE = "its node selector or affinity matches no {noun}"
    NO_NODE_FITS = "no {noun} fits: {reasons:join=, }"
    NODES_NOT_READY = "{nodes:nodes} {nodes:is|are} NotReady"
    NODES_CORDONED = "{nodes:nodes} {nodes:is|are} cordoned"
    NODES_TAINTED = "{nodes:nodes} {nodes:has|have} taint {object}"
    NODES_NOT_SELECTED = "{nodes:nodes} {nodes:does|do} not match its node selector"
    NODES_LACK_RESOURCES = "{nodes:nodes} {nodes:has|have} insufficient {object}"
    NODES_AT_POD_LIMIT = "{nodes:nodes} {nodes:has|have} too many pods"
    NODES_AT_VOLUME_LIMIT = "{nodes:nodes} {nodes:is|are} at the volume attach limit"
    NODES_WITHOUT_VOLUME = "{nodes:nodes} cannot reach its volume"
    NODES_REJECTED_IN_SNAPSHOT = "{nodes:nodes} rejected a similar pod in the snapshot"
    NODES_VIOLATE_RULE = "{nodes:nodes} {nodes:is|are} ruled out ({object})"
    FARGATE_STARTS_NODE = "Fargate starts a node for the replacement pod"
    AUTOSCALER_MAY_ADD_NODE = "recovers sooner if {object} adds a node"
    WAITS_FOR_NEW_NODE = "waits {pending_s:duration} for a new node"

    # Node pools; the object is the pool
    POOL_MISMATCH = "a new node of pool {object} would not fit ({violations})"
    POOL_FIXED_SIZE = "pool {object} has no autoscaler"
    POOL_AT_LIMIT = "pool {object} is at its limit of {limit}"
    POOL_AT_CLUSTER_LIMIT = "the cluster is at its limit of {limit}"
    POOL_ZONE_DOWN = "pool {object} has no suitable zone that is up"
    POOL_AUTOSCALER_DOWN = "the autoscaler of pool {object} is down"
    POOL_HALTED = "too many nodes are NotReady for cluster-autoscaler to grow pool {object}"
    POOL_NOT_READY = "NodePool {object} is not Ready"
    POOL_IGNORES_PRIORITY = "the pod's priority is too low to grow pool {object}"
    POOL_FAILING = "pool {object} fails to add nodes in the snapshot"
    POOL_LIMIT_UNKNOWN = "the limit of pool {object} is unknown"
    POOL_SHAPE_UNKNOWN = "the instance types of pool {object} are not all known"
    POOL_ZONE_UNKNOWN = "pool {object} spans zones and cannot choose one"

    # Overload; the object is the HPA
    CPU_SHORTAGE = "{pods:count=pod} <can|could> get {available} CPU for a demand of {demand}"
    CPU_SHORTAGE_WHEN_BUSY = "{pods:count=pod} <can|could> get {available} CPU for a demand of {demand} (as at {time})"
    MEMORY_SHORTAGE = "a container <needs|needed> {demand} of memory, above its limit of {available}"
    NODE_MEMORY_SHORTAGE = "the pods of a node <need|needed> {demand} of memory, above its {available}"
    WORKER_SHORTAGE = "a replica <has|had> {available:count=worker} for a demand of {demand}"
    CONNECTION_SHORTAGE = "a pod <has|had> {available:count=connection} to {object} for a demand of {demand}"
    LEDGER_SHORTAGE = "its {object} stage <takes|took> {available:count=write} a second, for a demand of {demand}"
    HOT_PODS = "some of its pods <are|were> busy while others <idle|idled>"
    NO_IDLE_CPU = "the nodes <have|had> no idle CPU"
    HPA_CANNOT_SCALE = "HPA {object} reports that it cannot scale"
    HPA_AT_MAXIMUM = "HPA {object} <is|was> at maxReplicas {replicas}"
    HPA_DOES_NOT_SCALE = "HPA {object} <adds|added> no pods"
    PODS_DO_NOT_START = "{pods:count=pod} cannot start"
    AT_CPU_LIMIT = "it <is|was> at its CPU limit"
    HPA_METRIC_UNKNOWN = "HPA {object} may add pods by {metrics:list=2}, which gxsim cannot derive"
    ONE_CORE_PER_PROCESS = "each of its processes can use only one core"
    PROCESSES_UNKNOWN = "each of its processes can use only one core, and their number is unknown"
    NO_HPA = "it has no HPA"

    # Admission, in short; the object is the quota, webhook or Pod Security level
    QUOTA_EXCEEDED = "ResourceQuota {object} rejects new {kind}"
    QUOTA_NEEDS_RESOURCES = "ResourceQuota {object} rejects new {kind} without {denial.resources:list}"
    WEBHOOK_UNAVAILABLE = "webhook {object} is down, so new {kind} are rejected"
    POD_SECURITY_VIOLATED = "Pod Security level {object} rejects new {kind}: {denial.advice}"
    LIMIT_RANGE_VIOLATED = "a LimitRange rejects new {kind}: {denial.problem}"
    INVALID_WITH_DEFAULTS = "LimitRange defaults make new {kind} invalid: {denial.problem}"
    OPERATOR_NOT_RUNNING = "only {object} creates these {kind}, and it is not running"
    API_SERVER_REJECTS = "the API server rejects new {kind}: {denial.problem}"

    # What blocks a drain, or is lost by it
    STILL_TERMINATING = "still Terminating at the timeout (grace period {grace_s:duration})"
    EVICTION_BREAKS_QUORUM = "{object} loses quorum ({fewest_ready} of {members} members left): {effect}"
    WEBHOOK_LOSES_ENDPOINTS = "webhook {object} goes down and rejects matching pods"
    WEBHOOK_LOCKS_ITSELF_OUT = "{reason}, including its own, so it may never recover"
    VOTER_LOST = "cannot rejoin {object}, even after kubectl uncordon: {message}"
    PREEMPTED_AND_PENDING = "preempted by {object} on {node}; no other node fits"
    NODE_OUT_OF_MEMORY = "{object} runs out of memory; {workload} pods are OOMKilled or evicted"
    UNKNOWN_CONTROLLER = "runs to completion; {object} may not recreate it"
    DRAIN_ZONAL_VOLUME = "its volume is in {object}, which has no other node"
    HOST_PATH_DATA_LEFT = "restarts elsewhere without its hostPath data in {paths:list}"
    HOST_PATH_REQUIRED = "needs hostPath {paths:list} on the new node; its data stays behind"
    EMPTY_DIR_DELETED = "emptyDir data in {paths:list} is deleted"
    HOLDS_LAST_COPY = "never evicted: it holds the last copy of PVC {pvcs:list=2}"
    COPY_CANNOT_MOVE = "never evicted: no other node can take its copy of PVC {pvcs:list=2}"
    SWITCHES_OVER = "switchover to another pod"
    NO_STANDBY_LEFT = "no standby is left"
    NEVER_EVICTED = "never evicted: {message}"
    DRAIN_NODE_DOWN = "stuck Terminating because its node is unreachable"
    DRAIN_CONTROL_PLANE_DOWN = "cannot be evicted while the control plane is down"
    EVICTION_FAILS_JOB = "eviction fails its Job, which is not retried"
    DRAIN_WITHOUT_CONTROLLER = "{object} may not recreate it (kubectl drain needs --force)"
    DRAIN_BARE_POD = "bare pod, not recreated (kubectl drain needs --force)"
    RETURNS_TO_NODE = "tolerates the cordon, so its replacement is scheduled to the same node"
    DRAIN_NODE_NAME = "pinned by nodeName; restarts here despite the cordon"
    DRAIN_LOCAL_VOLUME = "local volume; Pending until the node is back"
    CONTAINER_DATA_DELETED = "no persistent volume; its data is deleted with the pod"
    VOLUME_LOST_WITH_NODE = "local volume is deleted with the node; data is lost and the pod stays Pending"
    UNUSED_VOLUME_ON_NODE = "PVC {object} stores its data on {nodes:list=2}"

    # Why a Service or workload has no ready pod during a drain
    ONLY_POD_EVICTED = "the drain evicts its only {noun} before a new one is Ready"
    ALL_PODS_EVICTED = "the drain evicts all {count} {noun}s before a new one is Ready"
    POD_STAYS_WITH_VOLUME = "its volume is {place}, so its pod waits until that node is back"
    EVICTED_POD_MISSING = "the replacement of an evicted pod does not become Ready (cause: {cause})"
    SERVING_PODS_EVICTED = "the drain evicts every pod that serves it before a new one is Ready"
    VOLUME_ON_REMOVED_NODE = "its volume is {place}, which the change removes"
    PODS_STOP_WITH_NODE = "its pods cannot move, and stop while their node reboots"
    POOL_DRAINED = "no node of pool {object} is left, and the pods may run on no other node"
    NO_PDB = "no PDB makes the next eviction wait"
    TOO_FEW_MEMBERS_UP = (
        "at worst, {left} of the {members} members of {object} {left:stays|stay} up, and it needs {needed} (a quorum)"
    )

    # What the cluster shows about a cause; the object of the storage reasons is the operator
    ONE_POD_SELECTED = "Service {service} selects only {object}"
    NO_CLIENT_FAILOVER = "its clients do not switch to another member"
    NEEDS_DOWN_OBJECT = "it needs {object}, which is down"
    MAY_NEED_DOWN_OBJECT = "its settings name {object}, which is down"
    OPERATOR_FAILS_TOO = (
        "its failover needs the {object} operator, whose {count:only pod also runs|pods also run} {place}"
    )
    MEMBERS_FAIL = (
        "{count} of the {members:count=member} of {object} {count:runs|run} {place}. "
        "It needs {needed} (a quorum), but has {left} left"
    )
    MEMBERS_DOWN_ALREADY = "{count:count=other member} {count:is|are} down already"
    MEMBERS_DOWN_AFTER_CHANGE = "the change leaves {count:count=other member} down"
    ONLY_MEMBER_FAILS = "{object} has a single member, which runs {place}"
    ONLY_MEMBER_STOPS = "{object} has a single member, which stops while its node is drained or rebooted"
    NO_API_SERVER_UP = "at times no API server is up, or the controllers have no leader"
    ON_UNREADY_NODE = "its pod is on {object}, which is NotReady"
    LEADER_STOPS = "its leader stops, and writes wait until the other members have elected a new one"
    ONE_CONTROL_PLANE_NODE = "{object} is the only control-plane node"
    DNS_NAMES_FAILED_NODE = "public DNS keeps sending them to their entry point {place}"
    NO_OTHER_ENTRY = "they enter the cluster at {object}, and there is no other entry point"
    USERS_REROUTED_LATE = "they enter the cluster at {object}, and are rerouted only after its health checks fail"
    DNS_ANSWER_CACHED = "clients then keep the old DNS answer for up to {cached_s:duration}"
    DATA_ON_LOST_DISK = "its data is on a local disk {place}"
    PROVIDER_KEEPS_ATTACHED = "{object} keeps its volume attached to the failed node"
    ALL_COPIES_FAIL = "{object} keeps {count:the only copy|all copies} of its volume {place}"
    COPIES_MAY_FAIL = "{object} may keep all copies of its volume {place}; the input does not show where they are"
    VOLUME_SERVER_FAILS = "{object} serves its shared volume from a single pod, which runs {place}"
    POOL_NEEDS_ALL_COPIES = (
        "its volume is in {object} pool {pool}, which keeps {copies} {copies:copy|copies} "
        "and needs {copies:it|all of them} (min_size {copies})"
    )
    POOL_LACKS_DOMAINS = (
        "its volume is in {object} pool {pool}, which stops unless {needed} of its {count} failure domains are up"
    )

    # Why a Service or workload has no ready pod after a failure
    PODS_NOT_SERVING = "{pods:list=2} {pods:is|are} down ({reason})"
    PODS_NOT_CREATED = "{count:count=pod} {count:is|are} missing ({reason})"
    PODS_WAIT_FOR_ORDINAL = "{count:count=more pod} {count:is|are} waiting for {object} to become Ready"
    STILL_DOWN_AFTER_REPAIR = "{after_s:duration} after repair, {reason}"
    AFTER_REPAIR = "after repair, {reason}"
    PREEMPTED_BY = "preempted by {object}"
    ONLY_POD_AFFECTED = "its only {noun} runs {place}"
    LAST_STANDBY_PROMOTED = "the read-only Service {object} is left empty when the last standby is promoted"
    FAILS_OVER = "leader fails over to {object}"
    ROLE_MAY_MOVE = "recovers sooner if {condition} another pod of the workload"
    ELECTS_LEADER = "{object} may have to elect a new leader"
    FAILOVER_TIMEOUT = "the failover starts only after {object}, which is {timeout_s:duration}"
    FAILOVER_UNDECIDED = "the input does not show whether {object} fails over"
    FAILOVER_WAITS_FOR_OPERATOR = "failover waits for {object}"
    FAILOVER_WAITS_FOR_API = "failover waits for the API server"
    LABEL_WAITS_FOR_POD = "Service {object} follows a failover only once the old pod runs again"
    BOTH_PODS_AFFECTED = "both {noun}s run {place}"
    ALL_PODS_AFFECTED = "all {count} {noun}s run {place}"
    LONG_TOLERATION = "pods tolerate node failure for {toleration_s:duration}"
    RETURNS_TO_FAILED_NODE = "replacement pods tolerate the taints of {object}, and are scheduled to it again"
    PENDING_FOR_A_TIME = "Pending for {pending_s:duration}"
    WAITS_FOR_DETACH = "waits {waited_s:duration} for its volume to detach from the failed node"
    SLOW_REPLACEMENT = "replacement pods take {startup_s:duration} to start"
    SLOW_RESTART = "pods take {startup_s:duration} to start"
    REPLACEMENT_NEEDS_PATHS = "replacement pods need hostPath {paths:list}"
    RELIES_ON_CACHED_IMAGE = "it {message}"
    CREATED_AFTER = "{reason}, created after {after_s:duration}"
    LAST_POD_NOT_READY = "its last pod stopped being Ready"
    ALL_PODS_FAIL = "all its pods fail"
    DISPLACED_PODS_CAUSE_OOM = "rescheduled pods exhaust the memory of its node"
    SLOT_FILLS_VOLUME = "WAL retained for the failed standby fills the volume of the primary"
    LAST_POD_STOPS_LATER = "its last pod stops later as a result of the failure"
    EVICTIONS_RATE_LIMITED = "evictions are rate-limited"
    VOLUME_ASSUMED_REACHABLE = "its volume is assumed to be reachable from other nodes"
    VOLUMES_AFFECTED = "its {count:only volume is|volumes are} {place}"
    VOLUMES_ASSUMED_AFFECTED = "its {count:only volume is|volumes are} assumed to be {place}"
    VOLUME_STAYS_ATTACHED = "its volume stays attached to the failed node"
    VOLUME_ASSUMED_ATTACHED = "its volume is assumed to stay attached to the failed node"
    REPLACEMENT_WAITS_FOR_NODE = "not rescheduled until the node recovers or is deleted"
    NO_CONTROLLER = "no controller recreates it"
    NO_CONTROL_PLANE = "the control plane is down"
    TOO_MANY_NODES_DOWN = "evictions are paused because too many nodes are down"
    PINNED_BY_NODE_NAME = "pinned by nodeName"

    # Steps from an object to its root cause
    UNREPLICATED_DATA = "no other pod <has|had> the data of {object}, which {reason}"
    ABOUT_POD = "{object} {reason}"
    SERVED_ON_ONE_SIDE = "{reason}; users on its side of the partition <are|were> still served"
    CUT_OFF_FROM_DEPENDENCY = "{reason}, which {caller} <cannot|could not> reach"
    DEPENDENCY_DOWN_ON_THIS_SIDE = "{reason}, which <lacks|lacked> a dependency on this side of the partition"
    NO_QUORUM_ON_THIS_SIDE = "{reason}, which <has|had> no quorum on this side of the partition"
    POLICY_MAY_DENY = "it <may|might> deny traffic from {object}"
    POLICY_DENIES = "it <denies|denied> traffic from {object}"
    ALL_USERS_ENTER_AT = "these users enter at {object}"
    SOME_USERS_ENTER_AT = "some of these users enter at {object}"
    SLOW_WRITES = "each write takes {delay_s:duration} longer"
    CONTROLLERS_RAN_ON = "its controllers ran on {object}"
    LOCK_NOT_RENEWED = "it <cannot|could not> be renewed without the API server"
    SERVER_RECOVERS = "its clients <wait|waited> for the grace period of the new server"
    VOLUME_HANGS = "its volume <depends|depended> on {object}"
    NO_LEADER = "it <has|had> no stable leader"
    ELECTION_TIMEOUT = "its heartbeats <exceed|exceeded> the election timeout"
    MEMBER_LINKS_CUT = "its members <are|were> partitioned"
    MEMBER_LINKS_DEGRADED = "the network between its members <is|was> slow or lossy"
    MEMBER_DISKS_SLOW = "its members <have|had> slow disks"
    FILLED_BY_WAL = "it <fills|filled> up with WAL retained for {object}, which {reason}"
    FAULT_UNDER_WAY = "{object} <is|was> in progress"
    DOMAIN_DOWN = "failure domain {object} <is|was> down"
    ZONE_DOWN = "zone {object} <is|was> down"
    NODE_DOWN = "{object} <is|was> down"
    VOLUME_ON_NODE = "it <is|was> on {object}"
    VOLUME_UNREACHABLE = "no running node <can|could> reach it"
    NO_NAMED_PORT = "its pods have no port named {names:join= or }"
    NO_ELIGIBLE_NODE = "no node left to announce its address"
    NO_ELIGIBLE_ENDPOINT = "traffic policy Local: no pod on a load-balanced node"
    ANNOUNCED_WITHOUT_ENDPOINT = "traffic policy Local: may be announced where it has no pod"
    NOT_INJECTED = "was not injected while {object} was down"
    FROM_THE_START = "{reason} from the start"
    MEMBERS_WITHOUT_LOG = "{reason}, and members that lost their log <cannot|could not> vote"
    DEPENDENCY_CYCLE = "it <is|was> in a dependency cycle"
    FULL = "it <is|was> full"
    LOW_ON_SPACE = "it <is|was> low on disk space"
    NO_SUCH_SERVICE = "no such Service <exists|existed>"
    NO_CHANNEL_EVENTS = "it <receives|received> no events because nothing <is|was> written to its channel"
    LINK_CUT = "it <is|was> cut"
    LINK_DEGRADED = "it <is|was> slow or lossy"
    NODE_CORDONED = "it <is|was> cordoned"
    NODE_PARTITIONED = "it <is|was> partitioned from the control plane"
    ALL_NODES_DOWN = "all its nodes <are|were> down"
    SOME_NODES_DOWN = "some of its nodes <are|were> down"
    VOLUME_EMPTY = "it <is|was> empty after losing its data"
    VOLUME_GONE = "it <is|was> lost"
    DISK_FULL = "its disk <is|was> full"
    SELECTS_NO_POD = "it <selects|selected> no pods"
    NO_PODS = "it <has|had> no pods"
    BACKEND_SCALED_TO_ZERO = "{object} <is|was> scaled to zero"
    TERMINATING_AT_START = "pod {object} <is|was> stuck Terminating"
    REPORTS_CONDITION = "{object} has reported {condition}{since}{words}"
    CANNOT_WRITE = "it <cannot|could not> write"
    FEWER_READY_PODS = "it <has|had> fewer ready pods"
    NO_READY_POD = "it <has|had> no ready pods"
    FEWER_ENDPOINTS = "it <has|had> fewer endpoints"
    NO_READY_ENDPOINT = "it <has|had> no ready endpoints"
    FEWER_MEMBERS = "it <has|had> fewer members"
    NO_QUORUM = "it <has|had> no quorum"
    WITH_NOTE = "{reason} ({note})"
    SELECTS_WORKLOAD = "it <selects|selected> the pods of {object}"
    ENDPOINT_ON_NODE = "its endpoint <is|was> a daemon on {object}"
    ALIAS_OF = "it <is|was> an alias of {object}"
    MAY_DEPEND_ON = "it <may|might> depend on {object}"
    DEPENDS_ON_GROUP = "it <needs|needed> {count} of {group}, including {object}"
    DEPENDS_ON = "it <depends|depended> on {object}"
    PROXY_DOWN = "its proxy {object} <is|was> down"
    BACKEND_LACKS_PORT = "its backend {object} has no port {port}"
    BACKEND_DOES_NOT_EXIST = "its backend {object} does not exist"
    BACKEND_NOT_IN_INPUT = "its backend {object} is not in the input"
    BACKEND_DENIED = "a NetworkPolicy denies its requests to {object}"
    INGRESS_DENIED = "a NetworkPolicy denies all requests from outside"
    MEMBERS_DENIED = "{policy}"
    DNS_DENIED = "a NetworkPolicy denies the DNS lookups of {object}"
    BACKEND_DOWN = "its backend {object} <is|was> down"
    SCALED_TO_ZERO = "scaled to 0"
    NODE_DISK_LOST = "the disk of {object} is lost"
    REPLICA_SURVIVES = "a replica survives"
    REPLICA_INFERRED = "a replica survives, but its lag is not declared"
    ARCHIVE_SURVIVES = "its log archive survives"
    BACKUP_SURVIVES = "{object} survives"
    BACKUP_ON_SAME_DISK = "backup {object} is on the same disk"
    NO_COPY = "no other copy"
    NO_BACKUP_DECLARED = "no backup is declared"
    VOLUME_LOCATION_UNKNOWN = "the input does not show where its volume is"
    BACK_WITHOUT_DATA = "it is back without its data"
    CONNECTIONS_HANG = "Fabric must reconnect"
    ORDERERS_ELECT = "the orderers may elect a new leader"
    DEAD_ENDPOINTS = "dead pods stay in {object} until detection"
    DEAD_DNS_ENDPOINTS = "dead DNS pods get lookups until detection"
    KEPT_ENDPOINTS = "dead pods are not removed from {object}"
    KEPT_LEADER = "a dead leader is not removed from {object}"
    STALE_ENDPOINTS = "no control plane removes dead pods from {object}"
    STALE_DNS_ANSWERS = "DNS caches still name the failed node"
    NODE_STILL_BALANCED = "the load balancer still uses the failed node"
    CALLS_CROSS_PARTITION = "calls cannot cross the partition"
    PROXY_AT_RISK = "its proxy {object} <may be|may have been> down"
    BACKEND_AT_RISK = "its backend {object} <may be|may have been> down"
    SCHEDULING_ORDER = "it depends on the order in which pods are scheduled"
    AT_FIRST = "initially {reason:past}"

    # Why a pod stopped serving; these follow its name
    RUNS_ON = "<runs|ran> on {object}"
    FAILS_PROBE = "<fails|failed> its {probe} probe"
    STOPS = "<stops|stopped>"
    FAILS_READINESS_PROBE = "<fails|failed> its readiness probe, which <checks|checked> {object}"
    FAILS_LIVENESS_PROBE = "<fails|failed> its liveness probe, which <checks|checked> {object}"
    EXITS_WITHOUT = "<exits|exited> without {object}"
    LOOKUP_FAILS = "{reason}, which it <cannot|could not> resolve"
    NEEDS_LOOKUP = "{reason}, which it <resolves|resolved> through DNS"
    IS_OOM_KILLED = "<is|was> OOMKilled"
    IS_EVICTED = "<is|was> evicted"
    IS_PREEMPTED = "<is|was> preempted"
    IS_EVICTED_BY_TAINT = "<is|was> evicted by a node taint"
    IS_PARTITIONED = "<is|was> partitioned"
    DATABASE_AT_QUOTA = "etcd <rejects|rejected> writes at its quota"
    EXITS_ON_FULL_DISK = "<crashes|crashed> on a full disk"
    IS_EVICTED_BY_DISK_PRESSURE = "<is|was> evicted under disk pressure"
    EXCEEDS_STORAGE_LIMIT = "<is|was> evicted for exceeding its ephemeral storage limit"

    # What an object waited for last when the nodes returned
    AWAITS_BACK_OFF = "restart back-off after {count:count=failed start}"
    AWAITS_STARTUP = "pod startup"
    AWAITS_REPLACEMENT = "a replacement pod"
    AWAITS_API_SERVER = "the API server"
    IN_ORDER = "{reasons:join=, then }"
    AWAITS_SERVICES = "{names:Service|Services} {names:list=2}"
    AWAITS_DEPENDENCY = "{object}"
    AWAITS_REPAIR = "the end of the fault"
    AWAITS_LEADER_ELECTION = "leader election of the controller manager and scheduler"
    AWAITS_CONTROL_PLANE_NODES = "its control-plane nodes"
    AWAITS_QUORUM = "a quorum of its nodes"
    AWAITS_PODS = "its pods"
    AWAITS_ENDPOINTS = "the control plane to publish its endpoints"
    AWAITS_NODE = "its node"
