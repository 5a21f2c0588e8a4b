"""The registry of fault types, by Chaos Mesh kind and action, or by another tool's name for the action."""

from collections.abc import Iterator
from functools import cache
from importlib import import_module

from gxsim.errors import ScenarioError
from gxsim.loader.files.fields import nearest_name, suggest_name
from gxsim.model.spec.fault import Fault
from gxsim.simulation.faults.fault_kind import FaultKind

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
