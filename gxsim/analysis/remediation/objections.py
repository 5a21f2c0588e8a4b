"""Why a fix is not advised."""

from enum import Enum
from typing import NamedTuple


class Code(Enum):
    """A reason with its text in result tables. ``{}`` stands for the object concerned."""

    # The fix is unsafe.
    OPERATOR_OWNED = "{} manages it and would revert an edit"
    SHARED_VOLUME = "a second replica would write to the same volume ({})"
    LOCAL_DATA = "a new pod would not have its data"
    SINGLETON = "its Recreate strategy allows only one pod at a time"
    CONTROL_PLANE_NODE = "{} is reserved for the control plane"
    ALREADY_SET = "it already has {}"
    NO_BACKUP = "no off-node backup of {} is known"
    NODE_RUNNING = "{} still runs its pods"
    # The simulation speaks against it.
    INVALID = "it cannot be simulated: {}"
    REPLACES_NAMED_PODS = "it replaces pods that a fault names"
    NOT_READY = "not all its pods get ready"
    HIDES_BROKEN_PODS = "it only replaces pods that are not ready"
    FEWER_PODS = "fewer of its pods recover"
    WORSE = "worse for {}"
    BLOCKS_DRAIN = "it blocks the drain"
    MOVES_RISK = "it only moves the risk to {}"
    USES_HEADROOM = "it uses the capacity needed if {} fails"
    HARMFUL = "{}"
    NO_GAIN = "no benefit"
    AVOIDS_NO_OUTAGE = "it avoids no outage"
    LESS_GAIN = "less benefit"
    # No fix applies to the outage.
    DEPENDENT = "the root cause is {}"
    NO_PODS = "it has no pods"
    STATIC_POD = "a static pod runs only on the node that has its file"
    BARE_POD = "no controller replaces a bare Pod; a Deployment would"
    DAEMON_SET = "a DaemonSet has no replicas to add or move; it needs a ready pod on another node"
    JOB = "a second pod of a Job would do its work twice; a Deployment can have replicas"
    NO_WORKLOAD = "the input lacks the Deployment, StatefulSet or ReplicaSet of the pods"
    POD_SECURITY = "Pod Security {} rejects its new pods; fix its template first"
    ALL_NODES_DOWN = "all nodes are down at once"
    DOWN_BEFORE = "the snapshot does not show that it worked before {} failed"
    NOT_REPRODUCED = "it stays up when the failure of {} is simulated"


class Objection(NamedTuple):
    """A reason against a fix, and the object that it concerns."""

    code: Code
    object: str = ""

    def __str__(self) -> str:
        return self.code.value.format(self.object)
