"""Results of filter plugins: a rejection with its reasons, and a verdict for many nodes at once."""

from collections.abc import Mapping
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.model.k8s.fit_error import CAPACITY_CONSTRAINTS, Constraint, Violation

UNSCHEDULABLE = "Unschedulable"  # Preempting pods could help.
UNRESOLVABLE = "UnschedulableAndUnresolvable"  # Preemption cannot help.

Rows = slice | NDArray[np.intp]
ALL = slice(None)


class Rejection(NamedTuple):
    """A plugin's rejection of a pod, like the Status of kube-scheduler's framework."""

    plugin: str
    code: str
    violations: tuple[Violation, ...]

    @classmethod
    def of(cls, plugin: str, code: str, constraint: Constraint, *names: str) -> Rejection:
        """Create a rejection by *plugin* with a single violation of *constraint*.

        *code* is UNSCHEDULABLE or UNRESOLVABLE. *names* are the details for the message, such as a PVC's name.
        """
        return cls(plugin, code, (Violation(constraint, names),))

    @property
    def reasons(self) -> tuple[str, ...]:
        """The violations in kube-scheduler's wording."""
        return tuple(map(str, self.violations))

    @property
    def lacking(self) -> tuple[str, ...]:
        """The names of the resources that are insufficient on the node."""
        resources = tuple(names[0] for constraint, names in self.violations if constraint is Constraint.RESOURCE)
        return (*resources, "pods") if Violation(Constraint.POD_COUNT) in self.violations else resources

    @property
    def is_capacity_shortage(self) -> bool:
        return self.violations[0].constraint in CAPACITY_CONSTRAINTS


class FilterVerdict(NamedTuple):
    """A filter's result per node. A code is 0 if the node passes, otherwise a 1-based index of its rejection."""

    codes: NDArray[Any]  # (rows,) integers
    rejections: tuple[Rejection, ...]

    @property
    def passes(self) -> NDArray[np.bool_]:
        return self.codes == 0


def reject_where(rejected: NDArray[np.bool_], plugin: str, code: str, constraint: Constraint) -> FilterVerdict:
    """Build a verdict that rejects the nodes in the mask *rejected* for one reason."""
    return FilterVerdict(rejected.view(np.int8), (Rejection.of(plugin, code, constraint),))


def first_rejection_verdict(rejected: Mapping[Rejection, NDArray[np.bool_]]) -> FilterVerdict:
    """Build a verdict from a node mask per rejection. Each node reports the first rejection that applies."""
    masks = list(rejected.values())
    codes = np.zeros(len(masks[0]), np.int8)
    for number in range(len(masks), 0, -1):
        codes[masks[number - 1]] = number
    return FilterVerdict(codes, tuple(rejected))
