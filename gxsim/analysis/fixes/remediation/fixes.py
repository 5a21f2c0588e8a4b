"""The fixes that advice proposes, the objections to them, and their syntax: ``--with spread=shop/cart``."""

from collections.abc import Collection, Iterable, Sequence
from enum import Enum
from itertools import count
from typing import NamedTuple

from gxsim.analysis.base.change import WITH, Change
from gxsim.analysis.fit.buying.copies import choose_copied_nodes
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.errors import Argument, ScenarioError
from gxsim.loader.files.fields import as_list, suggest_name
from gxsim.loader.node_pools.node_sets import find_one_node
from gxsim.loader.scenario.targets import ObjectTarget, match_one
from gxsim.model.catalogue.withdrawn_remedies import PULL_STEP
from gxsim.model.k8s.cluster import Cluster, Workload
from gxsim.model.k8s.names import split_key
from gxsim.model.k8s.node import HOSTNAME, Node
from gxsim.util.grouping import group_by
from gxsim.util.nested_fields import text_at
from gxsim.util.units import Quantity


class ObjectionCode(Enum):
    """A reason against a fix, with its text in result tables. ``{}`` stands for the object concerned."""

    # The fix is unsafe.
    OPERATOR_OWNED = "{} manages it and would revert an edit"
    ADDON_MANAGED = "{} would revert an edit; configure it at the provider"
    SHARED_VOLUME = "a second replica would write to the same volume ({})"
    SINGLE_NODE_VOLUME = "its pods share the ReadWriteOnce PVC {}, which only one node can use"
    LOCAL_DATA = "a new pod would not have its data"
    EMPTY_DIR = "its data exists only in {}"
    SINGLE_OPERATOR = "{} must run as a single replica"
    SEPARATE_STATE = "a second replica of {} would be a separate store"
    EMBEDDED_DATABASE = "it keeps its data in an embedded database ({}), which a second replica would not share"
    DEVELOPMENT_MODE = "replicas of {} share no sessions, and by default no database"
    UNKNOWN_STATE = "replicas of {} are not known to share their state"
    MAY_BE_STORE = "it may be a datastore ({}), whose replicas would not share data"
    SERVES_NO_REQUESTS = "it seems to serve no requests ({}), so a second replica may do its work twice"
    CAPPED = "its autoscaler allows only one replica"
    PAUSED = "ScaledObject {} sets its replicas by the annotation paused-replicas"
    TWO_WRITERS = "an early replacement could write to volume {} while the old pod still does"
    SHARDED = "replicas of {} are shards, not standbys"
    ELECTION_OFF = "its leader election is off ({})"
    NO_ELECTION = "it seems to be a controller ({}) without known leader election"
    RUNS_ONCE = "a second {} would do its work twice"
    HAS_IDENTITY = "the pods of a StatefulSet are not interchangeable"
    SINGLETON = "its Recreate strategy allows only one pod at a time"
    UNCONFIRMED = "nothing shows that it can run as two pods"
    QUOTA_FULL = "a ResourceQuota rejects a second pod"  # its object is what to raise
    CONTROL_PLANE_NODE = "{} is reserved for the control plane"
    ALREADY_SET = "it already has {}"
    NO_BACKUP = "no off-node backup of {} is known"
    NODE_RUNNING = "{} still runs its pods"
    # The simulation speaks against it.
    INVALID = "it cannot be simulated: {}"
    REPLACES_NAMED_PODS = "it replaces pods that a fault names"
    NOT_READY = "some of its new pods stay Pending or never become Ready"
    HIDES_BROKEN_PODS = "it only replaces pods that are not ready"
    WORSE = "worse for {}"
    PREEMPTS = "its rollout preempts {}"
    MOVES_RISK = "it only moves the risk to {}"
    USES_HEADROOM = "it uses the capacity needed if {} fails"
    BLOCKS_REPLACEMENT = "a replacement pod stays Pending if {} fails"
    HARMFUL = "{}"
    UNBLOCKS_OUTAGE = "nothing blocks any more, but an outage follows"
    NO_GAIN = "no benefit"
    UNDECIDED = "its effect is unknown"
    CONFLICTS = "it cannot be made together with an earlier fix"
    FIXED_BY_CHART = "chart {} fixes it at one replica"
    OVER_BUDGET = "the search ended first"
    # No fix applies to the outage.
    DEPENDENT = "the root cause is {}"
    PINNED = "its node constraints allow no other node"
    VOLUMES_TOGETHER = "the volumes of its pods are in one place"
    MEMBERS_TOGETHER = "it fails together with other members of its quorum"
    BACKGROUND = "it is background software, and only pauses"
    SETTLED = "it is accepted, or within what its clients tolerate"
    ONE_MEMBER = "it is one of several members that hold the same data; let its clients use the others"
    ONE_PRIMARY = "clients reach only one pod; add a failover"
    NO_PODS = "it has no pods"
    STATIC_POD = "a static pod runs only on the node that has its file"
    UNSIMULATED_OWNER = "the owner of its pod is not simulated, and may not recreate it"
    BARE_POD = "no controller replaces a bare Pod; a Deployment would"
    DAEMON_SET = "a DaemonSet has no replicas to add or move"
    JOB = "a second pod of a Job would do its work twice"


class Objection(NamedTuple):
    """A reason against a fix, and the object that it concerns."""

    code: ObjectionCode
    object: str = ""

    def __str__(self) -> str:
        return self.code.value.format(self.object)


NODE_FIXES = (Remedy.NODE_UP, Remedy.UNCORDON, Remedy.ADD_NODE)
CONTROL_PLANE_FIXES = (Remedy.CONTROL_PLANE, Remedy.ZONAL_CONTROL_PLANE)
TOPOLOGY_KEYS = {Remedy.SPREAD: HOSTNAME, Remedy.ZONE_SPREAD: "topology.kubernetes.io/zone"}
MIN_DOMAINS = 2  # of a spread whose second domain an autoscaler has yet to add
TOLERATION_S = 30  # long enough for a node that is silent for a few seconds to keep its pods
DNS_CHECK_INTERVAL_S = 30  # assumed: a usual interval of a DNS provider's health checks
NOT_SIMULATED = "not simulated"  # the caveat of a fix that is only proposed
ZONE_CONDITION = f"the nodes must have the label {TOPOLOGY_KEYS[Remedy.ZONE_SPREAD]}, or the pods stay Pending"
IMAGE_CONDITION = f"first {PULL_STEP}"
QUOTA = "ResourceQuota"
KINDS_WITHOUT_ROLLOUT = ("ReplicaSet", "ReplicationController")
REPLICATED_KINDS = ("Deployment", "StatefulSet", *KINDS_WITHOUT_ROLLOUT)


class Shorthand(NamedTuple):
    """A change to a workload, node or pod, as ``--with`` spells it.

    ``argument`` is the key of a taint, the node to which a volume moves, or the assignment that raises a quota.
    ``size`` is that of a control plane, the new maximum of an HPA or a pool, the seconds between DNS health checks, or
    tells several new nodes of one kind apart.
    """

    kind: Remedy
    target: ObjectTarget = ObjectTarget(kind="ControlPlane", name="")
    argument: str = ""
    size: int = 0

    @classmethod
    def for_remedy(cls, argument: str) -> Shorthand:
        """Return the fix for ``--with remedy=`` *argument*."""
        return cls(Remedy.KNOWN, ObjectTarget(kind="Remedy", name=argument))

    @classmethod
    def for_backup(cls, name: str) -> Shorthand:
        """Return the fix that moves the Model's backups of this *name* off their nodes."""
        return cls(Remedy.OFF_DISK_BACKUP, ObjectTarget(kind="Backup", name=name))

    @classmethod
    def for_node(cls, kind: Remedy, name: str) -> Shorthand:
        return cls(kind, ObjectTarget(kind="Node", name=name))

    @classmethod
    def for_pool(cls, name: str, max_nodes: int) -> Shorthand:
        return cls(Remedy.POOL_SIZE, ObjectTarget(kind="NodePool", name=name), size=max_nodes)

    @classmethod
    def for_quota(cls, key: str, resource: str, limit: Quantity) -> Shorthand:
        """Return the fix that sets the *limit* of *resource* in the ResourceQuota with the ``namespace/name`` *key*."""
        namespace, name = split_key(key)
        target = ObjectTarget(kind=QUOTA, name=name, namespace=namespace)
        return cls(Remedy.RAISE_QUOTA, target, f"spec.hard[{resource}]={limit}")


Shorthands = tuple[Shorthand, ...]


def replicated_workloads(cluster: Cluster) -> dict[ObjectTarget, Workload]:
    """Return the workloads that have their own replica count and pod template."""
    return {target_of(workload): workload for workload in cluster.workloads if _is_replicated(workload)}


def target_of(workload: Workload) -> ObjectTarget:
    """Return *workload* as the target of a fix."""
    return ObjectTarget(kind=workload.kind, name=workload.name, namespace=workload.namespace)


def _is_replicated(workload: Workload) -> bool:
    return workload.kind in REPLICATED_KINDS and not (workload.kind in KINDS_WITHOUT_ROLLOUT and workload.owner)


def another_node(like: str, fixes: Collection[Shorthand]) -> Shorthand:
    """Return the fix that adds a node *like* the named one, on top of those that *fixes* add."""
    first = Shorthand.for_node(Remedy.ADD_NODE, like)
    return next(fix for serial in count() if (fix := first._replace(size=serial)) not in fixes)


def list_new_nodes(likes: Iterable[str]) -> Shorthands:
    """Return a fix for a new node like each one that *likes* names."""
    nodes: Shorthands = ()
    for like in likes:
        nodes += (another_node(like, nodes),)
    return nodes


def group_by_workload(fixes: Iterable[Shorthand]) -> dict[ObjectTarget, list[Shorthand]]:
    """Group the fixes of workloads by their target, leaving out all other fixes."""
    of_workloads = (fix for fix in dict.fromkeys(fixes) if fix.target.kind in REPLICATED_KINDS)
    return dict(group_by(of_workloads, lambda fix: fix.target))


def ambiguous_workloads(cluster: Cluster, keys: Iterable[str]) -> frozenset[str]:
    """Return those of *keys* that replicated workloads of different kinds share."""
    return frozenset(key for key in keys if sum(map(_is_replicated, cluster.find_workloads(key))) > 1)


def format_fix(fix: Shorthand, ambiguous: Collection[str]) -> str:
    """Return *fix* as a value of ``--with``. It names the workload's kind only if its key is *ambiguous*."""
    target = fix.target
    if fix.kind is Remedy.DNS_HEALTH_CHECKS:
        return f"{fix.kind.facts.option}={fix.size}s"
    if fix.kind is Remedy.POOL_SIZE:
        return f"{fix.kind.facts.option}={target.name}:{fix.size}"
    if fix.kind in (*CONTROL_PLANE_FIXES, *NODE_FIXES, Remedy.RAISE_QUOTA, Remedy.KNOWN, Remedy.OFF_DISK_BACKUP):
        return f"{fix.kind.facts.option}={target.name or fix.size}"
    kind = f"{target.kind.lower()}/" if target.key in ambiguous else ""
    argument = f":{fix.argument or fix.size}" if fix.argument or fix.size else ""
    return f"{fix.kind.facts.option}={target.namespace}/{kind}{target.name}{argument}"


def list_fix_changes(fixes: Iterable[Shorthand], cluster: Cluster) -> list[Change]:
    """Return the options that apply *fixes* to *cluster*, each once."""
    distinct = dict.fromkeys(fixes)
    ambiguous = ambiguous_workloads(cluster, (fix.target.key for fix in distinct))
    return [to_change(fix, ambiguous) for fix in distinct]


def to_change(fix: Shorthand, ambiguous: Collection[str] = ()) -> Change:
    """Return the option that applies *fix*. See ``format_fix``."""
    if fix.target.kind == QUOTA:
        return Change("set", f"{fix.target.namespace}/quota/{fix.target.name}:{fix.argument}")
    return Change(WITH, format_fix(fix, ambiguous))


def find_copied_node(change: Change) -> str:
    """Return the name of the node of which *change* adds a copy, or "" for any other change."""
    option, _, name = change.value.partition("=")
    return name if (change.option, option) == (WITH, Remedy.ADD_NODE.facts.option) else ""


def list_copied_nodes(changes: Iterable[Change]) -> list[str]:
    """Return the name of the node that each new node among *changes* copies."""
    return list(filter(None, map(find_copied_node, changes)))


def parse_fixes(texts: str | Sequence[str], cluster: Cluster, namespace: str = "") -> list[Shorthand]:
    """Parse values of ``--with``, looking for names in *namespace* first. Raises ScenarioError."""
    fixes, copied = list[Shorthand](), list[Node]()
    for text in as_list(texts):
        fix = _parse_fix(text, cluster, namespace, copied)
        if fix.kind is Remedy.ADD_NODE:
            copied.append(find_one_node(cluster, fix.target.name))
        fixes.append(another_node(fix.target.name, fixes) if fix.kind == Remedy.ADD_NODE else fix)
    return fixes


def _parse_fix(text: str, cluster: Cluster, namespace: str, earlier: Sequence[Node]) -> Shorthand:
    """Parse one value of ``--with``, such as ``spread=shop/cart``, and check that its target exists."""
    where = Argument("changes", text)
    prefix, _, name = text.partition("=")
    kinds = {kind.facts.option: kind for kind in Remedy if kind.facts.option}
    if prefix not in kinds or not name:
        raise ScenarioError(where, f"expected CHANGE=WORKLOAD, such as spread=shop/cart; changes: {', '.join(kinds)}")
    kind = kinds[prefix]
    if kind in CONTROL_PLANE_FIXES:
        if not name.isdecimal() or int(name) < 1:
            raise ScenarioError(where, f"expected a number of control-plane nodes, such as {prefix}=3")
        return Shorthand(kind, size=int(name))
    if kind is Remedy.KNOWN:
        return Shorthand.for_remedy(name)  # only the running cluster shows which remedies apply
    if kind is Remedy.OFF_DISK_BACKUP:
        return Shorthand.for_backup(name)  # only the Model has the names
    if kind is Remedy.DNS_HEALTH_CHECKS:
        seconds = name.removesuffix("s")
        if not seconds.isdecimal() or int(seconds) < 1:
            raise ScenarioError(where, f"expected the seconds between two checks, such as {prefix}=30s")
        return Shorthand(kind, size=int(seconds))
    if kind is Remedy.POOL_SIZE:
        return _parse_max_nodes(name, cluster, where)
    if kind is Remedy.RAISE_QUOTA:
        namespaces = sorted({text_at(quota, "metadata", "namespace") for quota in cluster.quotas})
        if name not in namespaces:
            hint = suggest_name(name, namespaces) if namespaces else "the input has none"
            raise ScenarioError(where, f"expected a namespace with a ResourceQuota; {hint}")
        return Shorthand(kind, ObjectTarget(kind="Namespace", name=name))
    if kind in NODE_FIXES:
        copied = choose_copied_nodes(name, where, cluster, earlier=earlier) if kind is Remedy.ADD_NODE else []
        if copied[1:]:
            raise ScenarioError(where, "adds one node; repeat the change for each further one")
        node = copied[0] if copied else find_one_node(cluster, name, where)
        if kind == Remedy.NODE_UP and node.ready:
            raise ScenarioError(where, f"{node.name} is Ready in the input; name a node that is not")
        if kind == Remedy.UNCORDON and not node.unschedulable:
            raise ScenarioError(where, f"{node.name} is not cordoned in the input; name a node that is")
        return Shorthand.for_node(kind, node.name)
    if kind == Remedy.MOVE_VOLUME:
        pod, _, node_name = name.partition(":")
        if not node_name:
            raise ScenarioError(where, "expected volume=POD:NODE, such as volume=shop/db-1:worker-3")
        pod_namespace, _, pod = pod.rpartition("/")
        return Shorthand(kind, ObjectTarget(kind="Pod", name=pod, namespace=pod_namespace or namespace), node_name)
    key, size = "", 0
    if kind == Remedy.MAX_REPLICAS:
        name, _, number = name.partition(":")
        if not number.isdecimal() or (size := int(number)) < 1:
            raise ScenarioError(where, "expected max-replicas=WORKLOAD:COUNT, such as max-replicas=shop/web:12")
    if kind == Remedy.TOLERATE_TAINT:
        name, _, key = name.partition(":")
        if key not in (keys := sorted({taint.key for node in cluster.nodes for taint in node.taints})):
            hint = suggest_name(key, keys) if keys else "no node has a taint"
            raise ScenarioError(where, f"expected taint=WORKLOAD:KEY with the key of a node's taint; {hint}")
    target = find_replicated_workload(name, cluster, namespace, where)
    if size and not cluster.find_hpas(replicated_workloads(cluster)[target]):
        raise ScenarioError(where, f"{target.key} has no HPA")
    return Shorthand(kind, target, key, size)


def _parse_max_nodes(text: str, cluster: Cluster, where: Argument) -> Shorthand:
    name, _, number = text.partition(":")
    if not number.isdecimal():
        raise ScenarioError(where, "expected max-nodes=POOL:COUNT, such as max-nodes=workers:12")
    groups = [pool for pool in cluster.node_pools if pool.autoscaler and pool.family == name]
    if not groups:
        names = sorted({pool.family for pool in cluster.node_pools if pool.autoscaler})
        hint = suggest_name(name, names) if names else "the input has none"
        raise ScenarioError(where, f"expected an autoscaled pool; {hint}")
    if int(number) < (minimum := max(group.min_nodes for group in groups)):
        raise ScenarioError(where, f"expected at least the minimum of the pool, which is {minimum}")
    return Shorthand.for_pool(name, int(number))


def find_replicated_workload(name: str, cluster: Cluster, namespace: str, where: Argument) -> ObjectTarget:
    """Return the workload that the user calls *name*, looking in *namespace* first. Raises ScenarioError."""
    named = list(filter(_is_replicated, cluster.find_workloads(name)))
    if len(named) == 1 and not namespace:  # a plan names thousands of workloads this way
        return target_of(named[0])
    workloads = replicated_workloads(cluster)
    in_namespace = [target for target in workloads if target.namespace == namespace]
    target = match_one(name, in_namespace, where) or match_one(name, workloads, where)
    if target is None:
        hint = suggest_name(name, [workload.key if "/" in name else workload.name for workload in workloads.values()])
        raise ScenarioError(where, f"there is no Deployment, StatefulSet or ReplicaSet {name!r}; {hint}")
    return target
