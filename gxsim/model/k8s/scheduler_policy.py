"""A placement policy that the user writes in Python, and what its functions receive."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from numbers import Integral

import numpy as np
from numpy.typing import ArrayLike, NDArray

from gxsim.errors import Argument, ScenarioError

MAX_WEIGHT = 10_000


@dataclass(frozen=True, slots=True)
class PodInfo:
    """The pod that a ``Policy`` is asked about.

    Attributes
    ----------
    namespace, labels, priority
        As in the Pod.
    requests
        The amount of each resource: ``cpu`` in millicores and ``memory`` in bytes. It is 0 if none is requested.
    """

    namespace: str
    labels: Mapping[str, str]
    priority: int
    requests: Mapping[str, int]


@dataclass(frozen=True, slots=True)
class NodeColumns:
    """The nodes that a ``Policy`` is asked about. Every array has one entry per node. Failed nodes may be missing.

    Attributes
    ----------
    name
        The node names.
    labels
        An array for each label key. A node without the label has an empty string.
    allocatable, requested
        An array for each resource, such as ``cpu``, ``memory`` and ``pods``. ``requested`` excludes the new pod.
    """

    name: NDArray[np.str_]
    labels: Mapping[str, NDArray[np.str_]]
    allocatable: Mapping[str, NDArray[np.int64]]
    requested: Mapping[str, NDArray[np.int64]]


PolicyFunction = Callable[[PodInfo, NodeColumns], ArrayLike]


@dataclass(frozen=True, slots=True, kw_only=True)
class Policy:
    """A scheduler plugin in Python. Pass it as ``scheduler=``, or to ``Cluster.compare_schedulers``.

    Both functions take a ``PodInfo`` and the ``NodeColumns``, and return one value per node. They must depend on
    nothing else, because they are also called for hypothetical placements. Running pods of a snapshot do not move.

    Parameters
    ----------
    filter
        Returns True for the nodes that may take the pod. The built-in filters apply as well.
    score
        Returns 0 to 100 for each node on which the pod fits; higher is better, and fractions are rounded down. It
        replaces the scoring strategy of NodeResourcesFit. The other scores, such as topology spread, still count.
    weight
        The factor for `score`. The built-in scores have weights from 1 to 3.

    Examples
    --------
    >>> def avoid_worker_1(pod, nodes):
    ...     return nodes.name != "worker-1"
    >>> c = gxsim.cluster("shop.yaml", scheduler=gxsim.Policy(filter=avoid_worker_1))
    >>> c.nodes.set_index("node").pods["worker-1"].item()
    0
    """

    filter: PolicyFunction | None = None
    score: PolicyFunction | None = None
    weight: int = 1

    def __post_init__(self) -> None:
        if not self._functions:
            raise ScenarioError("Policy", "needs a filter or a score function")
        for role, function in self._functions.items():
            if not callable(function):
                raise ScenarioError(Argument(role), f"expected a function of (pod, nodes), got {function!r}")
        if not isinstance(self.weight, Integral) or not 1 <= self.weight <= MAX_WEIGHT:
            problem = f"expected a whole number from 1 to {MAX_WEIGHT:,}, got {self.weight!r}"
            raise ScenarioError(Argument("weight"), problem)

    @property
    def _functions(self) -> dict[str, PolicyFunction]:
        functions = {"filter": self.filter, "score": self.score}
        return {role: function for role, function in functions.items() if function is not None}

    def __repr__(self) -> str:
        arguments = [f"{role}={get_function_name(function)}" for role, function in self._functions.items()]
        if self.weight != 1:
            arguments.append(f"weight={self.weight}")
        return f"gxsim.Policy({', '.join(arguments)})"


def get_function_name(function: PolicyFunction) -> str:
    """Return the name of a function, of the function behind a ``functools.partial``, or of a callable's class."""
    return getattr(getattr(function, "func", function), "__name__", type(function).__name__)
