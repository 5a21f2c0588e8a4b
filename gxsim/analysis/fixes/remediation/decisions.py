"""Explain what no safe change fixes: the causes, the product's own remedy if it has one, and what a person can do."""

from collections.abc import Iterable
from typing import NamedTuple

from gxsim.analysis.fixes.remediation.changes import format_changes, list_changes
from gxsim.analysis.fixes.remediation.fixes import Objection, ObjectionCode, Shorthand
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.fixes.remediation.remedy_finder import RemedyFinder
from gxsim.analysis.fixes.remediation.second_replica import is_assumed_stateless
from gxsim.kube.datastores.catalog import is_voter
from gxsim.kube.state import ClusterState
from gxsim.model.catalogue.lookup import find_software, identify_software, list_image_names
from gxsim.model.catalogue.software import Datastore
from gxsim.model.catalogue.withdrawn_remedies import NO_KNOWN_FIX
from gxsim.model.k8s.cluster import Cluster, Workload
from gxsim.model.k8s.hpa import KEDA_BOUNDS

NEEDS_SETUP = frozenset(
    {
        ObjectionCode.NO_ELECTION,
        ObjectionCode.SHARED_VOLUME,
        ObjectionCode.LOCAL_DATA,
        ObjectionCode.EMPTY_DIR,
        ObjectionCode.SEPARATE_STATE,
        ObjectionCode.UNKNOWN_STATE,
        ObjectionCode.EMBEDDED_DATABASE,
        ObjectionCode.MAY_BE_STORE,
        ObjectionCode.SHARDED,
        ObjectionCode.SINGLE_OPERATOR,
        ObjectionCode.HAS_IDENTITY,
    }
)
_STAYS_SINGLE = Remedy.SINGLE_INSTANCE.action
_BACK_UP = "Back up {name}, because a restart erases the data. Then plan for this downtime"
_MOVE_DATA = "Move the data of {name} to a database or object store, then run 2 replicas"
_IF_SAFE = "Run 2 replicas of {name} if two pods can share the work"
_TUNE_OWNER = "Accept the downtime of {name}, unless a setting of {object} shortens it. A direct edit would be reverted"
_DEPLOYMENT = "Run {name} from a Deployment"
# The first entry that applies decides. ``{name}`` is the workload, and ``{object}`` the object of the objection.
ACTIONS = {
    ObjectionCode.OPERATOR_OWNED: (
        "Accept the downtime of {name}, unless its operator offers a second replica. "
        "The pods belong to {object}, which would revert a direct edit"
    ),
    ObjectionCode.ADDON_MANAGED: "Ask for 2 replicas of {name} in the add-on's settings at the cluster's provider",
    ObjectionCode.ONE_MEMBER: Remedy.OTHER_MEMBERS.action,
    ObjectionCode.PINNED: "Widen the nodeSelector or node affinity of {name}, or add another node that matches",
    ObjectionCode.BARE_POD: _DEPLOYMENT,
    ObjectionCode.STATIC_POD: "Put the manifest of the static pod {name} on a second node",
    ObjectionCode.VOLUMES_TOGETHER: "Recreate one pod of {name} and its PVC elsewhere, once the others have its data",
    ObjectionCode.MEMBERS_TOGETHER: "Keep {name} apart from the other members of its quorum, or add members",
    ObjectionCode.ONE_PRIMARY: "Set up a failover for {name}, so that another pod takes over from the primary",
    ObjectionCode.SINGLE_OPERATOR: _STAYS_SINGLE,
    ObjectionCode.DEVELOPMENT_MODE: "Run {name} in production mode with a shared database, then run 2 replicas",
    ObjectionCode.EMBEDDED_DATABASE: (
        "Move the data of {name} from {object} to a shared database. Then run 2 replicas if the software supports that"
    ),
    ObjectionCode.MAY_BE_STORE: _STAYS_SINGLE,
    ObjectionCode.SEPARATE_STATE: _STAYS_SINGLE,
    ObjectionCode.SHARDED: "Give each shard of {name} a standby",
    ObjectionCode.RUNS_ONCE: _STAYS_SINGLE,
    ObjectionCode.SHARED_VOLUME: _MOVE_DATA,
    ObjectionCode.SINGLE_NODE_VOLUME: "Give each pod of {name} its own PVC, or use a ReadWriteMany volume",
    ObjectionCode.EMPTY_DIR: _MOVE_DATA,
    ObjectionCode.UNKNOWN_STATE: _MOVE_DATA,
    ObjectionCode.LOCAL_DATA: "Replicate the data of {name} to a second pod, or move it to a database or object store",
    ObjectionCode.HAS_IDENTITY: "Run 2 replicas of {name} if its clients can use either pod",
    ObjectionCode.TWO_WRITERS: _MOVE_DATA,
    ObjectionCode.ELECTION_OFF: "Turn on leader election in {name} ({object}), then run 2 replicas",
    ObjectionCode.NO_ELECTION: "Run 2 replicas of {name} if the software supports leader election",
    ObjectionCode.SERVES_NO_REQUESTS: _IF_SAFE,
    ObjectionCode.SINGLETON: "Run 2 replicas of {name} with strategy RollingUpdate, if two pods may overlap",
    ObjectionCode.CAPPED: "Raise the minimum and maximum of the autoscaler of {name} to 2",
    ObjectionCode.PAUSED: "Remove the annotation paused-replicas from ScaledObject {object}",
    ObjectionCode.FIXED_BY_CHART: "Run 2 replicas of {name} with a post-renderer, if two pods can share its work",
    ObjectionCode.QUOTA_FULL: "Raise {object}, then run 2 replicas of {name}",
    ObjectionCode.DAEMON_SET: "Let the DaemonSet {name} run on more nodes",
    ObjectionCode.JOB: "Make {name} safe to run again after an interruption",
    ObjectionCode.UNSIMULATED_OWNER: "Check that the owner of {name} recreates its pod on another node",
    ObjectionCode.NO_PODS: "Start the pods of {name}",
}


class Grounds(NamedTuple):
    """Why something is left to a person. *remedy* is an imperative clause, and empty unless it is known to apply.

    *no_fix* says why the catalogue has no remedy for this product. A workload that *has_replicas* never runs alone.
    """

    objections: tuple[Objection, ...]
    remedy: str = ""
    no_fix: str = ""
    has_replicas: bool = False

    @property
    def cause(self) -> str:
        return "; ".join(map(str, self.objections)) or "no known change helps"

    def __str__(self) -> str:
        if self.no_fix:
            return f"{self.cause}. No fix is known, because {self.no_fix}"
        return f"{self.cause}. To make it redundant, {self.remedy}" if self.remedy else self.cause


def find_grounds(state: ClusterState, workload: Workload | None, objections: Iterable[Objection]) -> Grounds:
    """Return the *objections* to fixing *workload*, with the remedy of its product if it runs as a single pod."""
    cluster, objections = state.cluster, tuple(dict.fromkeys(objections))
    codes = {objection.code for objection in objections}
    if workload is None or ObjectionCode.ADDON_MANAGED in codes:
        return Grounds(objections)
    if workload.replicas > 1 and all(hpa.min_replicas > 1 for hpa in cluster.find_hpas(workload)):
        return Grounds(objections, has_replicas=True)
    if ObjectionCode.OPERATOR_OWNED in codes:
        remedy = _describe_known_remedy(state, workload) if workload.is_reconciled or workload.other_owner else ""
        if len(codes) == 1 and not workload.owner:  # An autoscaler only copies the pod, so nothing else may object.
            remedy = remedy or _describe_keda_minimum(cluster, workload)
        owners = tuple(objection for objection in objections if objection.code is ObjectionCode.OPERATOR_OWNED)
        return Grounds(owners if remedy else objections, remedy)  # the operator's own setting removes the others
    if codes == {ObjectionCode.QUOTA_FULL}:
        condition = "if it is stateless, " if is_assumed_stateless(cluster, workload) else ""
        changes = format_changes(list_changes(cluster, workload, [Shorthand(Remedy.REPLICA), Shorthand(Remedy.SPREAD)]))
        return Grounds(objections, f"{condition}raise {objections[0].object}, then change {changes}")
    if codes & NEEDS_SETUP:
        remedy = _describe_known_remedy(state, workload)
        reasons = [NO_KNOWN_FIX[name] for name in list_image_names(workload.template) if name in NO_KNOWN_FIX]
        if reasons and not remedy:
            return Grounds(objections, no_fix=reasons[0])
        return Grounds(objections, remedy or _describe_quorum(cluster, workload))
    return Grounds(objections)


def _describe_known_remedy(state: ClusterState, workload: Workload) -> str:
    return next((remedy.summary for remedy in RemedyFinder(state).for_workload(workload)), "")


def _describe_keda_minimum(cluster: Cluster, workload: Workload) -> str:
    for hpa in cluster.find_hpas(workload):
        if (owner := hpa.keda_owner) and hpa.min_replicas < 2:
            field = ".".join(KEDA_BOUNDS[owner.kind]["minReplicas"])
            return f"change {owner.kind} {owner.name}: spec.{field} {hpa.min_replicas} → 2"
    return ""


def _describe_quorum(cluster: Cluster, workload: Workload) -> str:
    """Return the remedy for the only member of a store that votes, for which the catalogue has no entry."""
    software = identify_software(workload, cluster.software)
    quorum = software.quorum if isinstance(software, Datastore) else None
    if quorum is None or not is_voter(quorum, workload.template, has_volume=True):
        return ""
    neighbours = (other for other in cluster.workloads if other.namespace == workload.namespace and not other.owner)
    is_alone = sum(find_software(other.template) is software for other in neighbours) <= 1
    return "move its data to a new cluster of 3 members" if is_alone else ""


def choose_action(grounds: Grounds) -> str:
    """Return the imperative sentence that follows from *grounds*, with ``{name}`` in place of the workload."""
    if grounds.remedy:
        return f"Make {{name}} redundant: {grounds.remedy}"
    if grounds.no_fix:
        return Remedy.NO_KNOWN_FIX.action.replace("{why}", grounds.no_fix)
    objects = {objection.code: objection.object for objection in reversed(grounds.objections)}
    for code, action in ACTIONS.items():
        if code in objects:
            if code is ObjectionCode.OPERATOR_OWNED and grounds.has_replicas:
                return _TUNE_OWNER.replace("{object}", objects[code])
            if action == _STAYS_SINGLE and ObjectionCode.EMPTY_DIR in objects:
                return _BACK_UP
            return action.replace("{object}", objects[code])
    return Remedy.REDESIGN.action


def is_left_to_owner(grounds: Grounds) -> bool:
    """Return True if the action for *grounds* is to accept the downtime, because an owner would revert any edit."""
    is_owned = any(objection.code is ObjectionCode.OPERATOR_OWNED for objection in grounds.objections)
    return is_owned and not (grounds.remedy or grounds.no_fix)


def describe_grounds(grounds: Grounds) -> str:
    """Return the cause in *grounds*, or "" if their action names a remedy or gives that cause itself."""
    return "" if grounds.remedy or grounds.no_fix or is_left_to_owner(grounds) else grounds.cause
