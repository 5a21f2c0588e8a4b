"""The one vocabulary of remedies, and the names under which the command line and result tables show them."""

from enum import Enum, unique
from typing import NamedTuple

from gxsim.model.base.model_options import ADD_POOL, ADD_PROCESSES, ADD_REPLICAS, CORRECT_GRAPH
from gxsim.util.sentences import Sentence


class Facts(NamedTuple):
    """The properties of a remedy, other than its text.

    Attributes
    ----------
    option
        Its name after ``--with``, if it can be simulated.
    kind
        The name of the more general remedy that a table shows for it.
    family
        The name of the remedy under which a screen groups it with its variants.
    has_patch, edits_template
        Whether a patch of a workload, or of its HPA or PDB, makes it, and whether that edits the pod template.
    lifts_rule
        Whether it lifts a rule on placement that someone made on purpose. Its patch is simulated, but never written.
    places_pods
        Whether it helps only by where pods run, and so is futile if every placement fails.
    is_elsewhere
        Whether it edits nothing in the manifests of the harmed workload.
    asks_for_input
        Whether it asks for a fact, and changes nothing in the cluster.
    explains_pending
        Whether its objection says what lies behind the scheduler's message.
    """

    option: str = ""
    kind: str = ""
    family: str = ""
    has_patch: bool = False
    edits_template: bool = False
    lifts_rule: bool = False
    places_pods: bool = False
    is_elsewhere: bool = False
    asks_for_input: bool = False
    explains_pending: bool = False


@unique
class Remedy(Enum):
    """A remedy, with its ``action``: an imperative sentence in which ``{name}`` stands for the object concerned.

    A remedy that needs a person's judgement also has an ``objection``, which says why no routine change will do. Its
    ``facts`` come last.
    """

    def __init__(self, action: str, *details: str | Facts):
        self.action = action
        self.objection = next((detail for detail in details if isinstance(detail, str)), "")
        self.facts = next((detail for detail in details if isinstance(detail, Facts)), Facts())

    # Changes
    CHANGE = "Change {name}: {changes}"
    AS_RECORDED = "{text}"  # what a reason, a finding or the obstacle of a drain has recorded
    KNOWN = "{action}", Facts(option="remedy")  # an entry of an operator profile or of the catalogue
    REPLICA_IF_STATELESS = "If {name} is stateless, change {changes}", Facts(family="WORKLOAD_EDIT")
    POOL_SIZE = "Change node pool {pool}: {changes}", Facts(option="max-nodes")
    REPLICA = (
        "Add a replica to {name}",
        Facts(option="replica", family="WORKLOAD_EDIT", has_patch=True, places_pods=True),
    )
    FASTER_EVICTION = (
        "Lower tolerationSeconds of {name}",
        Facts(option="toleration", family="WORKLOAD_EDIT", has_patch=True, edits_template=True),
    )
    WORKLOAD_EDIT = "Add a replica to {name}, or lower its tolerationSeconds"
    SPREAD = (
        "Spread the pods of {name} over nodes",
        Facts(option="spread", has_patch=True, edits_template=True, places_pods=True),
    )
    ZONE_SPREAD = (
        "Spread the pods of {name} over zones",
        Facts(option="zone-spread", kind="SPREAD", has_patch=True, edits_template=True, places_pods=True),
    )
    SPREAD_MEMBERS = (
        "Move the members of {name} to separate nodes, one at a time and each with its volume",
        Facts(places_pods=True),
    )
    POOL_SPREAD = "Let {name} run in a second pool, and spread its pods over both by the label of the pool"
    SPREAD_RULE = "Spread the pods of {name} by a topologySpreadConstraint on {key} with maxSkew 1 and DoNotSchedule"
    SELECT_AND_SPREAD = (
        "Give {name} a nodeSelector for the nodes that have the resources it requests. "
        "Then spread its pods by a topologySpreadConstraint on {key} with maxSkew 1 and DoNotSchedule"
    )
    MIN_REPLICAS = "Set {field}: {replicas} in {kind} {name}"
    PDB = "Add a PDB for {name}", Facts(option="budget", has_patch=True)
    PDB_BESIDE_OWNER = "Add a PDB with minAvailable: {count} for the pods of {name}, unless {owner} can create one"
    SCALE_UP = "Scale {name} up if it should run"
    NODE_SELECTOR = "Replace nodeName in {name} with the nodeSelector kubernetes.io/hostname: {node}"
    HONOR_TAINTS = "Set nodeTaintsPolicy: Honor in the topology spread of {name}"
    RAISE_QUOTA = "Raise {limits}", Facts(option="no-quota", kind="QUOTA", is_elsewhere=True)
    ANY_NODE = (
        "Let {name} use other nodes",
        Facts(option="any-node", has_patch=True, edits_template=True, lifts_rule=True),
    )
    HIGHER_PRIORITY = "Give {name} a higher PriorityClass", Facts(option="priority", edits_template=True)
    # Rollouts
    KEEP_STRATEGY = "Keep the previous update strategy of {name}"
    DEFAULT_STRATEGY = "Remove maxUnavailable and maxSurge from {name}, so that the default strategy keeps a pod Ready"
    ONE_POD_DOWN = "Check that {name} carries its load with one pod down"
    ONE_UNAVAILABLE = "Use RollingUpdate with maxUnavailable: 1 for {name}, unless its pods share a ReadWriteOnce PVC"
    RECREATE = "Set strategy: Recreate in {name}, so that the old pod stops before the new one starts"
    ALLOW_UNAVAILABLE = "Set maxUnavailable: 1 in {name}, so that an old pod makes room for a new one"
    # Drains
    SCALE_FOR_DRAIN = "Change {name}: {settings} until the drain is over"
    SCALE_FOR_DRAIN_IF_STATELESS = "If {name} is stateless, change {settings} until the drain is over"
    RELAX_PDB = "Relax the PDB of {name} during the drain, and plan for the downtime that the eviction may cause"
    SWITCHOVER = "Switch over {controller} to another pod, such as {pod}: the PDB protects the pod with this role"
    # Data
    OWN_PVC = "Give each pod of {name} its own PVC, or use a ReadWriteMany volume"
    OFF_DISK_BACKUP = "Store the backups of {name} off the disk that holds the data", Facts(option="off-node-backup")
    BACKUP = "Keep a backup of {name} off its node"
    FRESHER_COPY = "Replicate or back up the writes of {name} sooner"
    PERSISTENT_VOLUME = (
        "Back up {name}, and restore its data to a PVC. A PVC can stay attached to a failed node, so plan a failover"
    )
    REPLACE_HOST_PATH = "Move the data of {name} from its hostPath to network storage, or to a local PV on its node"
    DATA_MOUNT = "Back up {name}, and mount its volume where it writes its data; gxsim check names the directory"
    MOVE_VOLUME = "Move the volume of {name} to {node}", Facts(option="volume")
    RESIZE_PVC = "Resize the PVC {name}, or {alternative}"
    RESIZE_PVC_IF_ALLOWED = "Resize the PVC {name} if its StorageClass allows expansion, or {alternative}"
    ALLOW_EXPANSION = (
        "Set allowVolumeExpansion: true in StorageClass {storage_class} if its driver supports that, and then resize "
        "the PVC {name}. Otherwise move the data to a larger PVC, or {alternative}"
    )
    LARGER_VOLUME = "Move the data of the PVC {name} to a larger volume, or {alternative}; it cannot be expanded"
    # Entry points and clients
    DNS_HEALTH_CHECKS = (
        "Turn on health checks at your DNS provider, so that users fail over to another node",
        Facts(option="dns-checks", is_elsewhere=True),
    )
    LOAD_BALANCER = "Add a load balancer, so that users can enter at another node", Facts(is_elsewhere=True)
    FASTER_REROUTING = (
        "Shorten the health checks or the DNS TTL, so that users fail over sooner",
        Facts(is_elsewhere=True),
    )
    FASTER_CHECKS = (
        "Shorten the load balancer's health checks",
        Facts(kind="FASTER_REROUTING", is_elsewhere=True),
    )
    LOWER_TTL = (
        "Lower the TTL of the public DNS record, or put a load balancer in front of the nodes",
        Facts(kind="FASTER_REROUTING", is_elsewhere=True),
    )
    SHORTER_TTL = (
        "Lower the TTL of the DNS record {record} from {current} to {new}",
        Facts(is_elsewhere=True),
    )
    CLUSTER_POLICY = "Set externalTrafficPolicy: Cluster in Service {name}"
    READY_ENDPOINTS = (
        "Set publishNotReadyAddresses: false in Service {name}, unless its pods find each other through it",
        Facts(kind="UNKNOWN"),
    )
    CLIENT_SERVICE = (
        "Give the clients of {name} a second Service with the same selector, but without publishNotReadyAddresses. "
        "Leave the first one as it is, because its pods may need it to find each other",
        Facts(kind="UNKNOWN"),
    )
    SELECTOR = "Give Service {name} a selector, so that failed pods leave its endpoints", Facts(kind="UNKNOWN")
    DETECTING_PROBE = "Give the pods behind {name} a readiness probe that detects this failure", Facts(kind="UNKNOWN")
    RETRIES = (
        "Have clients retry failed connections, and only then set errorShare: 100% in the Suite",
        Facts(is_elsewhere=True),
    )
    OTHER_MEMBERS = "Let the clients of {name} fail over to an equivalent member"
    SHARED_SERVICE = (
        "Create Service {service} over {members}, and point the clients of {name} at it",
        Facts(option="shared-service", kind="OTHER_MEMBERS", is_elsewhere=True),
    )
    KEEPALIVE = "Shorten the keepalive timeouts of the connections of {name}"
    ALLOW_TRAFFIC = "Allow the denied connections in a NetworkPolicy"
    ADDRESS = "Correct the address {name}"
    # Redundancy that no patch gives
    FAILOVER = "Set up a failover for {name}"
    FASTER_FAILOVER = "Have the clients of {name} retry during a failover, or accept the pause"
    LOWER_TIMEOUT = "Lower {setting} for {name}, which is {timeout}. Too low a value causes needless failovers"
    STANDBY = "Add a standby for {name}", Facts(option="standby")
    SPARE_MEMBER = "Run {members} members of {name} on separate nodes, so that one can fail"
    SECOND_STANDBY = "Run {members} members of {name}, so that a standby is left to serve reads"
    SAFEGUARDS = "Add {safeguards} to {name} so that drains wait, and keep its pods on separate nodes"
    ALL_MEMBERS_UP = "Spread {name} across nodes, and start with all members up"
    QUOTA_AND_REPLICA = "Raise the quota of {name}, and add a replica"
    THROUGH_PROVIDER = "Change {name} in the add-on's settings at the cluster's provider"
    CONTROLLER = "Run {name} from a Deployment"
    REPLICA_IF_SAFE = "Add a replica to {name} if it can run as two pods"
    SINGLE_INSTANCE = "Plan for this downtime. gxsim knows no safe way to run a second replica of {name}"
    REDESIGN = "Plan for this downtime. gxsim knows no change of {name} that prevents it", Facts(is_elsewhere=True)
    ACCEPT = "Have the clients of {name} retry for that long, or accept the downtime", Facts(is_elsewhere=True)
    # Nodes
    NODE = "Add a node", Facts(is_elsewhere=True)
    MATCHING_NODE = "Add a node that {name} may use", Facts(is_elsewhere=True)
    UNCORDON = "Uncordon {name}", Facts(option="uncordon", is_elsewhere=True)
    USE_CORDONED = "Uncordon {node} for {name}, unless its maintenance is still under way"
    AWAIT_NODE = (
        "Uncordon {node} as soon as you can, and drain no other node until the pod is Ready again",
        Facts(is_elsewhere=True),
    )
    MAX_PODS = "Raise the kubelet's maxPods on {nodes} to {limit}, and restart the kubelet"
    NODE_UP = "Repair {name}", Facts(option="up")
    CONTROL_PLANE = "Run {size} healthy control-plane nodes", Facts(option="servers", is_elsewhere=True)
    ZONAL_CONTROL_PLANE = (
        "Run {size} healthy control-plane nodes in different zones",
        Facts(option="zone-servers", places_pods=True, is_elsewhere=True),
    )
    THIRD_SITE = (
        "Add {sites}, and spread {name} over them all; with two, no placement keeps a quorum",
        Facts(kind="SPREAD", places_pods=True, is_elsewhere=True),
    )
    SECOND_DOMAIN = "Add a node for {name} in another zone", Facts(kind="MATCHING_NODE", is_elsewhere=True)
    SECOND_NODE = "Add another node that {name} may use", Facts(kind="MATCHING_NODE", is_elsewhere=True)
    ON_DEMAND = "Keep {name} on on-demand nodes: add the required node affinity {label} NotIn [{value}]"
    MOVE_OFF_SPOT = "Move {name} to on-demand nodes, one pod at a time and each with its data"
    ON_DEMAND_THROUGH_OWNER = "Keep {name} on on-demand nodes, in the settings of {owner}"
    ON_DEMAND_NODE = (
        "Add an on-demand node for {name}; all nodes that it may use are Spot nodes",
        Facts(is_elsewhere=True),
    )
    ADD_NODE = "Add {new_nodes} like {node} for {name}", Facts(option="node")
    PLANNED_NODE = "Add {new_nodes} like {node}, as gxsim size plans"
    CAPACITY = "Add capacity for {name}"
    SPARE_NODE = "Add {new_nodes} like {node}; {name} can run on no other node"
    ATTACH_LIMIT = "Add {new_nodes} like {node}; the nodes for {name} are at their volume attach limit"
    POD_LIMIT = "Add {new_nodes} like {node}; the nodes for {name} are at their pod limit"
    DEVICES = "Add a node with the devices that {name} claims", Facts(is_elsewhere=True)
    SEPARATE_NODE = "Add {new_nodes} like {node}, to satisfy the {rule} of {name}"
    VOLUME_PLACE = "Add {new_nodes} that {name} may use in {place}, where its volume is", Facts(is_elsewhere=True)
    VOLUME_NODE = "Add {new_nodes} like {node} in {place}, where the volume of {name} is"
    UNTAINTED_NODE = (
        "Add a worker node for {name}; the others are reserved for the control plane",
        Facts(is_elsewhere=True),
    )
    NODES = "Add nodes for the Pending pods of {name}", Facts(kind="NODE", is_elsewhere=True)
    NODE_FOR_VICTIM = (
        "Add a node, so that {name} is not preempted after a failure",
        Facts(kind="NODE", is_elsewhere=True),
    )
    DAEMON_PRIORITY = "Raise the priority of {name}, or move other pods off its full nodes; a new node does not help"
    LESS_HEADROOM = "Confirm that headroom for {pods} with one node down is enough"
    HIGHER_REQUESTS = "Confirm that the higher requests are intended"
    # Outages that are under way
    OUT_OF_SERVICE = "Power off {nodes}, and add the out-of-service taint", Facts(is_elsewhere=True)
    FORCE_DELETE = "Power off {nodes}, and force-delete the pods of {name}", Facts(is_elsewhere=True)
    RESTORE = "Restore {name} from its backup", Facts(is_elsewhere=True)
    # Missing input
    UNKNOWN_POOL = (
        Sentence("Give the limit and node shape of each pool: ", ADD_POOL),
        Facts(kind="UNKNOWN", asks_for_input=True),
    )
    DECLARE_COPIES = (
        Sentence("If {name} has copies on other nodes, declare them: ", ADD_REPLICAS),
        Facts(is_elsewhere=True, asks_for_input=True),
    )
    DECLARE_VOLUME = "Add the PV of {name} with -f", Facts(is_elsewhere=True, asks_for_input=True)
    DECLARE_FAILOVER = (
        "Declare the failover settings of {name}",
        Facts(is_elsewhere=True, asks_for_input=True),
    )
    DECLARE_START = "Declare the start time of {name}", Facts(is_elsewhere=True, asks_for_input=True)
    DECLARE_DEPENDENCY = (
        Sentence("Confirm or delete what needs {name}. ", CORRECT_GRAPH),
        Facts(is_elsewhere=True, asks_for_input=True),
    )
    UNKNOWN = (
        "Read the events and logs of the pods of {name} with kubectl describe and kubectl logs",
        Facts(is_elsewhere=True),
    )
    # Pods that are not Ready
    READ_EVENTS = "Run {command} to see why {name} is not Ready"
    READ_LOGS = "Run {command} to read why {name} exits"
    DEPENDENCY_FIRST = (
        "Restore Service {service} first, which {name} needs and which has no ready pod. "
        "If that does not help, run {command}"
    )
    IMAGE = (
        "Correct the image {image} of {name}, or give it an imagePullSecret for that registry. "
        "Run {command} to read the registry's answer"
    )
    LOAD_IMAGE = "Load the image {image} of {name} onto its nodes, or let it be pulled from a registry"
    WITHDRAWN_IMAGE = (
        "Replace the image {image} of {name}, which Bitnami no longer publishes. "
        "Its copy under docker.io/bitnamilegacy gets no updates"
    )
    CONFIGURATION = (
        "Make sure that the keys which {name} reads exist in {objects}. Run {command} to see what the kubelet lacks"
    )
    PROBE_PORT = "Give the probes of {name} the number of their port, or declare a containerPort with that name"
    OOM_LIMIT = "Raise the memory limit of container {container} in {name} above {limit}, or find the leak"
    OOM_REQUEST = "Give container {container} in {name} a memory request that covers its usage, or find the leak"
    NODE_PLUGIN = "Run the node plugin of the CSI driver {driver} on {node}"
    # Decisions on redundancy
    DECISION = "{action}", "{grounds}"
    NO_KNOWN_FIX = (
        "No safe remedy is known, because {why}. Keep a backup of {name}, and accept its downtime",
        "{grounds}",
    )
    REBALANCE = (
        "Delete one pod of {name}, so that its replacement starts in another {domain}",
        "its pods share a {domain}, although {rule}",
        Facts(kind="SPREAD", places_pods=True),
    )
    SPREAD_THROUGH_OWNER = (
        "Spread the pods of {name} over {domain}s in the settings of {owner}",
        "that would revert an edit of the workload",
        Facts(kind="THROUGH_OWNER"),
    )
    OUTDATED_POD = (
        "Delete pod {pod}, so that {name} recreates it from its current template",
        "its pod has an old template, and a StatefulSet does not update a pod that is not Ready",
        Facts(explains_pending=True),
    )
    REPAIR_PODS = (
        "Repair the pods of {name} that are not Ready",
        "kubectl describe shows what they wait for",
        Facts(kind="UNKNOWN"),
    )
    SCHEDULE_PODS = (
        "Get the Pending pods of {name} scheduled first",
        "gxsim place shows why they fit no node",
        Facts(kind="UNKNOWN"),
    )
    THIRD_MEMBER = (
        "Run {name} with 3 members that hold data",
        "a quorum of fewer than 3 tolerates no failure",
        Facts(kind="SPARE_MEMBER"),
    )
    RESTORE_MEMBERS = (
        "Run the missing members of {name} on other nodes, one at a time",
        "without them, its quorum can spare no further member",
        Facts(kind="SPARE_MEMBER"),
    )
    NO_SPARE_MEMBER = (
        "Add a member to {name} without raising its quorum setting or the number that must confirm a write",
        "with its settings, it needs every member",
        Facts(kind="SPARE_MEMBER"),
    )
    # Decisions on scheduling
    LARGER_NODE = "Add a larger node for {name}, or lower its {requests}", "they exceed every node that it may use"
    CONTROL_PLANE_NODE = "{action}", "it may use no other node"
    FREE_NODE = "Move other pods off {node}, or lower their requests", "it is full, and the only node for {name}"
    UNPIN = "Let {name} run on other nodes: remove its {fields}", "{node} is the only node that it can use"
    ONLY_NODE = "Let {name} run on other nodes, or accept its downtime", "{node} is the only node that it can use"
    DEVICE_OBJECT = "Create the missing object that {name} needs for its devices", "{why}"
    REACH_VOLUME = "Let {name} run on a node that can reach its volume", "none of the nodes that it selects can"
    VOLUMES_APART = "Move the volumes of {name} to one place", "they are in {places}, and no node can reach them all"
    NODE_SELECTION = "Correct the nodeSelector or node affinity of {name}, or add a node that matches", "no node does"
    SELECTED_TAINT = (
        "Add a toleration for the taint {taint} to {name}, or let it select other nodes",
        "every node that it selects is tainted",
    )
    RELIEVE_NODE = "{text}", "{node} has {condition}, so it takes no new pods", Facts(explains_pending=True)
    STARTUP_TAINT = (
        "Get {agent} working, so that the taint {taint} leaves {node}. Do not tolerate that taint",
        "{node} keeps its startup taint {taint} until {agent} has set it up",
        Facts(explains_pending=True),
    )
    REPAIR_NODE = (
        "Repair {node}",
        "{node} is NotReady, and is the only node that {name} can use",
        Facts(explains_pending=True),
    )
    END_CORDON = "Uncordon {node} once its maintenance is over", "it is the only node that {name} can use"
    GIVE_UP_VOLUME = (
        "Bring {node} back, or else delete the PVC {pvc}, which gives up its data",
        "its volume is on the disk of {node}, which is not in the cluster",
        Facts(explains_pending=True),
    )
    TOLERATE_TAINT = (
        "Add a toleration for the taint {taint} to {name}, or add an untainted node",
        "every node is tainted",
        Facts(option="taint", has_patch=True, edits_template=True, lifts_rule=True),
    )
    TAINTED_VOLUME_NODE = (
        "Add a toleration for the taint {taint} to {name}",
        "its volume is on {node}",
        Facts(kind="TOLERATE_TAINT"),
    )
    DEFAULT_CLASS = (
        "Give PVC {pvc} a default StorageClass: annotate {classes} with "
        "storageclass.kubernetes.io/is-default-class=true. Other PVCs that name no class then get it too",
        "the PVC names no class, and none is the default",
    )
    NAME_CLASS = "Set storageClassName of PVC {pvc} to {classes}, as no class is the default", "the PVC names no class"
    RECREATE_WITH_CLASS = (
        "Recreate the empty PVC {pvc} with storageClassName {classes}",
        "it names no class, and this version of Kubernetes gives the default only to new PVCs",
    )
    FIRST_CLASS = (
        "Install a provisioner with a default StorageClass for PVC {pvc}, or create a PV for it",
        "no StorageClass can provision a volume",
    )
    CREATE_CLASS = (
        "Create the missing StorageClass {wanted}, or recreate the empty PVC {pvc} with {other}",
        "its PVC names the StorageClass {wanted}, which does not exist",
        Facts(explains_pending=True),
    )
    STATIC_VOLUME = (
        "Create a PV for PVC {pvc}, or recreate it without its empty storageClassName",
        "an empty storageClassName rules out the default StorageClass",
    )
    VOLUME = "Provide the missing volume of {name}", "{why}"
    HOST_PORT = (
        "Move {name} or {holder} to another port, or run only one of them on each node",
        "host port {port} is taken by {holder}",
        Facts(explains_pending=True),
    )
    UNSEEN_OBSTACLE = "Run {command} to read why no node takes {name}", "the input does not show the obstacle"
    SCHEDULING_RULES = "Relax the affinity or topology spread of {name}", "no node meets its scheduling constraints"
    POD_RULES = "Relax the pod affinity or topology spread of {name}", "it would also keep the pod off a new node"
    NO_NODE_HELPS = "Relax the scheduling constraints of {name}", "it stays Pending even with more nodes like {node}"
    ONE_ZONE = "Let {name} run in a second zone", "it can run in only one"
    FAILED_ZONE = (
        "Add a node for {name} in another zone",
        "all nodes that it may use are in the failed zone",
        Facts(is_elsewhere=True),
    )
    FAILED_VOLUME_ZONE = (
        "Replicate the data of {name} to another zone, or accept its downtime",
        "its volume is in the failed zone, so a new node does not help",
    )
    FAILED_SELECTION = "Let {name} use other nodes", "all nodes that it may use fail together, and so would a copy"
    ONLY_SPOT = "Let {name} use on-demand nodes too", "it selects only Spot nodes"
    PRIORITY = "{options}", "with {priority}, it preempts other pods {why}"
    COMPETING_PODS = "Add a node for {name}, or raise its priority", "its pods compete with others for a node"
    # Decisions on memory
    MEMORY_LIMIT = "Raise the memory limit of {name}", "it is below the measured usage"
    MEMORY_REQUEST = "Raise the memory request of {name}", "it is below the usage"
    REQUEST_USAGE = "Raise the memory request of {name} to {request}, which a pod on {node} uses"
    MOVE_THEN_REQUEST = (
        "Move other pods off {node} first, and then raise the memory request of {name} to {request}",
        "that request fits on no node now, so the pod would stay Pending",
    )
    NODE_MEMORY = "Raise the memory request of {name} to its usage", "rescheduled pods exhaust node memory"
    MEMORY_GROWTH = "Raise the memory limit of {name}, or spread its load over more pods", "its memory grows with load"
    # Decisions on requests
    SERVERS = "Give {name} more workers or replicas", "all its workers are busy"
    WORKERS = "Give {name} more workers, or fewer or faster calls", "all its workers are busy"
    CONNECTION_POOL = "Enlarge the connection pool of {name}", "all its connections to {place} are busy"
    MAX_CONNECTIONS = (
        "Raise the connection limit of {place}, or shorten the queries",
        "it accepts too few connections for {name}",
    )
    LEDGER = "Speed up the {place} stage of {name}", "it is saturated; gxsim ledger says what would help"
    THROTTLED = "Raise the CPU limit of {name}", "it uses {share} of it on average, but bursts are throttled"
    SLOW_STEP = "Give {name} more {resource}, or make it faster", "it delays requests most, and uses {share} of that"
    # Decisions on CPU
    CPU = "Add CPU for {name}", Facts(family="CAPACITY")
    MORE_REPLICAS = "Add replicas or an HPA to {name}", "its replicas are at their CPU limit"
    MORE_SURVIVORS = "Add CPU or replicas to {name}", "the pods that survive a failure cannot carry the load"
    HPA_TARGET = "Lower the HPA target of {name}", "it reaches its CPU limit before its HPA adds enough replicas"
    BROKEN_HPA = "Repair the HPA of {name}, which reports that it cannot scale", Facts(kind="UNKNOWN")
    MAX_REPLICAS = (
        "Raise maxReplicas for {name}",
        "its HPA is at that limit",
        Facts(option="max-replicas", family="CAPACITY", has_patch=True),
    )
    CPU_LIMIT = "Raise the CPU limit of {name}, or reduce its work", "it is at that limit"
    PROCESSES = "Give {name} more processes, or raise GOMAXPROCS", "each process uses one core, whatever the CPU limit"
    UNKNOWN_PROCESSES = Sentence("Give the processes of {name}: ", ADD_PROCESSES), Facts(asks_for_input=True)
    HOT_PODS = "Balance the requests of {name}, or raise its CPU limit", "some pods reach that limit while others idle"
    CPU_REQUEST = "Raise the CPU request of {name}", "it uses more than it requests, and its nodes have none idle"
    OUTGROWN_NODE = "Move other pods off the node of {name}, which it outgrows, or use a larger node"
    THROUGH_OWNER = "Give {name} more CPU or replicas in {owner}", "that would revert an edit of the workload"
    QUOTA = "Raise ResourceQuota{limit} for {name}", "it rejects new pods", Facts(family="CAPACITY", is_elsewhere=True)
    ADMISSION = (
        "Make the pods of {name} pass admission",
        "it rejects new ones; gxsim check says why",
        Facts(kind="UNKNOWN"),
    )
    POOL_LIMIT = (
        "Raise the limit of node pool{limit} for {name}",
        "the pool has reached it",
        Facts(kind="NODE", is_elsewhere=True),
    )
    # Decisions on rollouts and drains
    ROLLING_UPDATE = (
        "Use RollingUpdate for {name} if two versions may overlap",
        "strategy Recreate stops all its pods at once",
    )
    FEWER_UNAVAILABLE = "Lower maxUnavailable of {name}", "it lets a rollout stop all pods at once"
    SLOWER_ROLLOUT = "Roll out {name} in smaller steps", "too many pods stop at once to carry the load"
    PLAN_DOWNTIME = "Plan downtime for each rollout of {name}", "{grounds}"
    NARROW_PDB = "Limit the selector of PDB {pdb} to the pods of {name}, so that it leaves out those of {others}"
    DELETE_PDB = "Delete PDB {pdb}, and keep only PDB {kept} for {name}"
    SEPARATE_PDB = "Change the selector of PDB {pdb} so that it leaves out {name}, but still protects {others}"
    LABEL_FOR_PDB = "Add {label} to the selector of PDB {pdb}, so that it protects {others} and leaves out {name}"
    SHARED_PDB = "Limit the selector of PDB {pdb} to {name}", "its pods are Ready, but the PDB also counts other pods"
    EVICTION_WITH_DOWNTIME = "Plan downtime for {name}, and delete its pod when PDB {pdb} blocks the drain", "{grounds}"

    @property
    def label(self) -> str:
        """The value of the column ``mitigation``."""
        return self.name.lower()

    @property
    def kind(self) -> Remedy:
        """This remedy, or the more general one that a table shows for it."""
        return Remedy[self.facts.kind or self.name]

    @property
    def family(self) -> Remedy:
        """This remedy, or the one under which a screen groups it with its variants."""
        return Remedy[self.facts.family or self.name]
