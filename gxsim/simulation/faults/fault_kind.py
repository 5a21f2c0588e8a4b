"""The definition of a fault type: its targets, parameters, effect, messages, and start and end functions."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any, Literal

from msgspec import Struct

from gxsim.kube.state import ClusterState
from gxsim.model.spec.fault import Fault, FaultEffect
from gxsim.simulation.engine.components import Components

EXTRA_PARAMETERS = "any other"  # the name of the field that collects all undeclared parameters
Targets = Literal["nodes", "pods", "nodes or pods", "components", "workloads", "the cluster"]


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
