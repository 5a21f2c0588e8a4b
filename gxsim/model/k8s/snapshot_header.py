"""The header in which ``gxsim snapshot`` records where and how a snapshot was taken.

A snapshot is a List, as from ``kubectl get -o json``, so that other tools can read it. The header is under
``metadata.gxsim``.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field

from gxsim.model.base.object_ref import ObjectRef
from gxsim.util.file_formats import SNAPSHOT_FORMAT

FIELD = "gxsim"
CLUSTER_NAMESPACE = "kube-system"  # as old as the cluster, so its uid identifies the cluster
WITH_SECURITY_CONTEXTS = 2  # the first format in which anonymised files keep the fields that Pod Security checks
VALIDATED = "gxsim/validated"  # annotates a manifest that was valid before anonymising dropped some of its fields
# Values of ``notListed``. They are stored in files, so they must not be reworded.
FORBIDDEN = "the user may not list them"
LIST_FAILED = "listing them failed"
UNKNOWN_KIND = "the server does not know them"  # so the cluster has none


@dataclass(frozen=True, slots=True, kw_only=True)
class SavedGap:
    """A gap of the input that the saved objects no longer show. The fields are stored under these names.

    ``reason``, ``objects`` and ``cause`` are those of the ``Gap``. The others are those of its ``Note``, whose reason
    is the ``detail`` and whose objects are the ``scope``. An input with a document of the kind ``closed_by`` closes it.
    """

    reason: str
    objects: tuple[ObjectRef, ...] = ()
    cause: str = ""
    category: str = ""
    subject: str = ""
    detail: str = ""
    scope: tuple[ObjectRef, ...] = ()
    spares: tuple[str, ...] = ()
    closed_by: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class SavedInjector:
    """A sidecar injector that the input showed to be installed, with the ``resources`` of its ``container``."""

    container: str
    by_default: bool = False
    resources: dict[str, dict[str, str]] = field(default_factory=dict)


@dataclass(frozen=True, slots=True, kw_only=True)
class SnapshotHeader:
    """A snapshot's ``time`` (RFC 3339, UTC), kubectl ``context``, and ``cluster``, which is the uid of kube-system.

    Unknown values are empty, and an empty ``namespace`` means all. ``kinds`` were listed, even if they had no objects.
    ``not_listed`` has the reason for each other kind, with its API group if a cluster need not have it. ``format``
    increases when gxsim starts writing something whose absence from older files must not be misread.
    """

    simulated: bool = False  # It shows the end of a simulation, and no running cluster.
    time: str = ""
    context: str = ""
    cluster: str = ""
    namespace: str = ""
    kinds: tuple[str, ...] = ()
    not_listed: Mapping[str, str] = field(default_factory=dict)
    api_versions: tuple[str, ...] = ()  # as ``kubectl api-versions`` prints them; empty if unknown
    gaps: tuple[SavedGap, ...] = ()
    injectors: tuple[SavedInjector, ...] = ()
    format: int = field(default=SNAPSHOT_FORMAT.version, compare=False)
