"""The definition of a fault type, and the registry of types by Chaos Mesh kind and action or another tool's name."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from functools import cache
from importlib import import_module
from typing import Any, Literal

from msgspec import Struct

from gxsim.errors import ScenarioError
from gxsim.kube.state import ClusterState
from gxsim.loader.files.fields import nearest_name, suggest_name
from gxsim.model.spec.fault import Fault, FaultEffect
from gxsim.simulation.engine.components import Components

EXTRA_PARAMETERS = "any other"  # the name of the field that collects all undeclared parameters
Targets = Literal["nodes", "pods", "nodes or pods", "components", "workloads", "the cluster"]
WORKFLOW = "Workflow"
WORKFLOW_ACTIONS = ("serial", "parallel", "suspend")  # the actions of a Workflow

# The modules whose KINDS declare the actions of each kind. A lookup imports them in turn, until it succeeds.
_MODULES = {
    "ComponentChaos": ("components",),
    "IOChaos": ("degradations", "disk_fill"),
    "NetworkChaos": ("degradations",),
    "NodeChaos": ("nodes", "lost_disks"),
    "Operation": ("operations",),
    "PodChaos": ("disk_fill", "pods"),
    "StressChaos": ("degradations", "memory_stress"),
    "TimeChaos": ("degradations",),
    "ZoneChaos": ("nodes",),
}


@dataclass(frozen=True, slots=True)
class NoParameters:
    """The parameters of a fault type that takes none."""


class FaultContext(Struct, frozen=True):
    """What the start and end functions of a fault receive: the fault, its parameters, and the cluster at ``now``."""

    fault: Fault
    parameters: Any  # an instance of the fault type's ``parameters`` class
    components: Components
    now: float

    @property
    def state(self) -> ClusterState:
        return self.components.state


FaultAction = Callable[[FaultContext, Any], None]
FaultCheck = Callable[[ClusterState, Fault, Any, Sequence[int]], tuple[str, str] | None]


@dataclass(frozen=True, slots=True, kw_only=True)
class FaultKind:
    """One fault type, identified by Chaos Mesh's ``kind`` and ``action``.

    Attributes
    ----------
    begin, end
        Called with the row of each target, or once with all rows if ``together`` is set. A type without ``end`` is
        instantaneous.
    lasting
        Returns a variant of the type that has an ``end``, for a fault that is given a duration.
    by_operator
        The fault is a request to the API server, so it waits until that is up.
    only_deletes
        Starting it needs no put to etcd. A graceful pod deletion does need one.
    begins, ends, remark
        Message templates for reports; empty for no message. ``{t}`` stands for the targets and ``{amount}`` for the
        size of a degradation. ``remark`` returns a suffix for ``begins`` from the parameters.
    parameters
        A dataclass whose fields are declared with ``spec``.
    check
        Validates the parameters against the target rows that are known before the run. Returns the offending field
        and the problem, or None.
    """

    kind: str
    action: str
    aliases: tuple[str, ...] = ()  # the action's names in krkn and Litmus
    targets: Targets
    effect: FaultEffect
    by_operator: bool = False
    only_deletes: bool = False
    begins: str
    ends: str = ""
    parameters: type = NoParameters
    remark: Callable[[Any], str] | None = None
    check: FaultCheck | None = None
    begin: FaultAction
    end: FaultAction | None = None
    with_duration: Callable[[FaultKind, ClusterState, Any], FaultKind] | None = None
    together: bool = False
    without_targets: bool = False  # with ``together``: start and end even if nothing is selected

    def groups(self, rows: Sequence[int]) -> list[Any]:
        """Return the arguments for successive calls of ``begin`` or ``end``: each row, or one tuple of all."""
        if self.together:
            return [tuple(rows)] if rows or self.without_targets else []
        return list(rows)


def list_fault_kinds() -> list[FaultKind]:
    """Return all fault types, grouped by kind."""
    return [fault_kind for kind in sorted(_MODULES) for fault_kind in _import_fault_kinds(kind)]


def find_fault_kind(fault: Fault, path: str) -> FaultKind:
    """Look up the type of *fault*. Raise ScenarioError at *path* for an unknown kind or action."""
    if fault_kind := _look_up(fault.kind, fault.action):
        return fault_kind
    known = list_fault_kinds()
    kinds = sorted({WORKFLOW, *(fault_kind.kind for fault_kind in known)})
    if fault.kind not in kinds:
        raise ScenarioError(f"{path}.kind", f"unknown kind {fault.kind!r}; {suggest_name(fault.kind, kinds)}")
    candidates = [fault_kind for fault_kind in known if fault_kind.kind == fault.kind]
    actions = [candidate.action for candidate in candidates] or list(WORKFLOW_ACTIONS)
    if not nearest_name(fault.action, actions):  # an alias from another tool may be closer
        actions += [alias for candidate in candidates for alias in candidate.aliases]
    raise ScenarioError(f"{path}.action", f"unknown action {fault.action!r}; {suggest_name(fault.action, actions)}")


def has_duration(fault: Fault) -> bool:
    """Return True if the type of *fault* has a start and an end, and False if it is instantaneous like a pod kill."""
    fault_kind = _look_up(fault.kind, fault.action)
    return fault_kind is not None and fault_kind.end is not None


@cache
def _look_up(kind: str, action: str) -> FaultKind | None:
    for fault_kind in _import_fault_kinds(kind):
        if action in (fault_kind.action, *fault_kind.aliases):
            return fault_kind
    return None


def _import_fault_kinds(kind: str) -> Iterator[FaultKind]:
    for module in _MODULES.get(kind, ()):
        for fault_kind in import_module(f"gxsim.simulation.faults.{module}").KINDS:
            if fault_kind.kind == kind:
                yield fault_kind
