"""What a reader has to know about an input and an answer: left out, not modelled, assumed, unknown."""

from dataclasses import dataclass
from enum import Enum, auto
from typing import Any

LEFT_OUT = "left out"  # an object that an API server would refuse
NOT_MODELLED = "not modelled"  # a kind, or a part of an object, that gxsim does not simulate
NO_EFFECT = "without effect"  # a field that was given and changes nothing
ASSUMED = "assumed"  # a value that the input does not give: from a version table, inferred, or a default
UNKNOWN = "unknown"  # a value that nothing gives; the reason says what would make it known
PLACED_ANEW = "pod placement is simulated"  # reason of an assumption
CATEGORIES = (LEFT_OUT, NOT_MODELLED, NO_EFFECT, ASSUMED, UNKNOWN)


# What an assumed value decides; an answer lists those that it rests on.
ABOUT_NODE_LOSS = "node loss"
ABOUT_PRESSURE = "pressure"  # memory or disks run short
ABOUT_CONTROL_PLANE = "control plane"  # its servers or processes fail
ABOUT_SERVERS = "servers"  # nodes of the control plane fail
ABOUT_SERVICES = "services"  # which pods stand behind a Service
ABOUT_START_UPS = "start-ups"  # how long a new pod takes to be ready
ABOUT_PULLS = "image pulls"  # how long images take to a node that lacks them
ABOUT_RUN_TIMES = "run times"  # how long the pods of Jobs run
ABOUT_ATTACHMENTS = "attachments"  # whether a lost node keeps the volumes of its pods
ABOUT_ETCD = "etcd"  # when its database is full
ABOUT_USAGE = "usage"  # of CPU and memory, as it was measured
ABOUT_REQUESTS = "requests"  # how many users send on the paths of the Model
ABOUT_PATHS = "paths"  # what is assumed where the Model lacks paths, populations or stations
ABOUT_PLAYING = "playing"  # how a run plays its faults, in an answer that rests on the runs of several scenarios
ABOUT_OUTAGES = (
    ABOUT_SERVICES,
    ABOUT_START_UPS,
    ABOUT_PULLS,
    ABOUT_ATTACHMENTS,
    ABOUT_USAGE,
)  # of Services, whatever they come from


class NoteCode(Enum):
    """Identifies the notes that later steps act on."""

    CONTROL_PLANE_CONTINUES = auto()  # it is assumed to outlive the removal of its nodes
    DUPLICATE = auto()  # an object is given twice with different content
    MANIFEST_ADDS = auto()  # a manifest adds a workload to a snapshot
    MANIFEST_CHANGES = auto()  # a manifest changes an object of a snapshot
    SCALED_UNDER_HPA = auto()  # a workload with an HPA is scaled manually


@dataclass(frozen=True, slots=True, kw_only=True)
class Note:
    """One line of the list that ends every answer.

    ``subject`` is an object (``Deployment shop/web``) or the path of a value (``controlPlane.nodeMonitorGracePeriod``),
    ``value`` what was assumed, ``reason`` why or from where, ``source`` the ``file:line`` of the object.
    ``about`` is one of the constants above for what matters to some answers only; empty for what every answer lists.
    ``missing`` are the kinds that would tell and that the input lacks; what is missing is said first.
    ``files`` are the paths in ``subject`` and ``reason``, for which stored documents have other names.
    ``first`` says that a part of the input does not count against what its user may expect; that is said first, too.
    ``field_path`` locates the invalid field of an object that is left out, and ``rejection`` is the API server's
    objection without what follows from it.
    """

    category: str
    subject: str
    reason: str
    value: Any = None
    source: str = ""
    about: str = ""
    missing: tuple[str, ...] = ()
    files: tuple[str, ...] = ()
    first: bool = False
    code: NoteCode | None = None
    field_path: tuple[str | int, ...] = ()
    rejection: str = ""


def unknown_without(kind: str, subject: str, taken: str, source: str = "") -> Note:
    """A note on what only objects of *kind* would tell, which the input lacks; *taken* is what the answer rests on."""
    return Note(category=UNKNOWN, subject=subject, reason=taken, source=source, missing=(kind,))
