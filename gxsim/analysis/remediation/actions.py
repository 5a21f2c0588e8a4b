"""Say what a person can do where an objection rules out the routine fix. Start with ``choose_action``."""

from gxsim.analysis.remediation.decisions import Grounds
from gxsim.analysis.remediation.fixes import ObjectionCode
from gxsim.analysis.remediation.remedy import Remedy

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
    ObjectionCode.NO_WORKLOAD: "Add the workload of {name} to the input with -f",
    ObjectionCode.NO_PODS: "Start the pods of {name}",
    ObjectionCode.POD_SECURITY: "Change the pod template of {name} so that Pod Security {object} admits it",
}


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
