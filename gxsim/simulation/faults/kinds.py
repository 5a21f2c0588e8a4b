"""The registry of fault types, by Chaos Mesh kind and action, or by another tool's name for the action."""

from gxsim.errors import ScenarioError
from gxsim.loader.files.fields import nearest_name, suggest_name
from gxsim.model.spec.fault import Fault
from gxsim.simulation.faults import components as fault_components
from gxsim.simulation.faults import degradations as fault_degradations
from gxsim.simulation.faults import disk_fill as fault_disk_fill
from gxsim.simulation.faults import lost_disks as fault_lost_disks
from gxsim.simulation.faults import memory_stress as fault_memory_stress
from gxsim.simulation.faults import nodes as fault_nodes
from gxsim.simulation.faults import operations as fault_operations
from gxsim.simulation.faults import pods as fault_pods
from gxsim.simulation.faults.fault_kind import FaultKind

WORKFLOW = "Workflow"
WORKFLOW_ACTIONS = ("serial", "parallel", "suspend")  # the actions of a Workflow

_KINDS = (
    *fault_nodes.KINDS,
    *fault_lost_disks.KINDS,
    *fault_degradations.KINDS,
    *fault_disk_fill.KINDS,
    *fault_memory_stress.KINDS,
    *fault_pods.KINDS,
    *fault_components.KINDS,
    *fault_operations.KINDS,
)
FAULTS: dict[tuple[str, str], FaultKind] = {
    (kind.kind, kind.action): kind for kind in sorted(_KINDS, key=lambda kind: kind.kind)
}
ALIASES = {alias: kind.action for kind in _KINDS for alias in kind.aliases}


def find_fault_kind(fault: Fault, path: str) -> FaultKind:
    """Look up the type of *fault*. Raise ScenarioError at *path* for an unknown kind or action."""
    kinds = sorted({WORKFLOW, *(kind for kind, _ in FAULTS)})
    if fault.kind not in kinds:
        raise ScenarioError(f"{path}.kind", f"unknown kind {fault.kind!r}; {suggest_name(fault.kind, kinds)}")
    action = ALIASES.get(fault.action, fault.action)
    if (fault.kind, action) not in FAULTS:
        actions = [a for k, a in FAULTS if k == fault.kind] or list(WORKFLOW_ACTIONS)
        hint = suggest_name(fault.action, actions)
        if not nearest_name(fault.action, actions):  # an alias from another tool may be closer
            hint = suggest_name(
                fault.action, [*actions, *(a for a, to in ALIASES.items() if (fault.kind, to) in FAULTS)]
            )
        raise ScenarioError(f"{path}.action", f"unknown action {fault.action!r}; {hint}")
    return FAULTS[fault.kind, action]


def has_duration(fault: Fault) -> bool:
    """Return True if the type of *fault* has a start and an end, and False if it is instantaneous like a pod kill."""
    kind = FAULTS.get((fault.kind, ALIASES.get(fault.action, fault.action)))
    return kind is not None and kind.end is not None
