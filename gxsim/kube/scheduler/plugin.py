"""Base classes of the scheduler plugins, and the data that is passed to them.

A plugin is one class in ``plugins/`` and one entry in ``registry.PLUGINS``. Its base classes declare the extension
points that it implements. They differ in what a result depends on, and therefore in how long it can be cached:

==================  ==================================================  ==============================================
Base class          Result depends on                                   Computed
==================  ==================================================  ==============================================
``PreFilter``       the pod template and its PVCs                       once per template and storage change
``TemplateFilter``  the template and node properties                    once per ``key`` and node change
``TemplateScore``   the template and node properties                    once per ``key`` and node change
``ClaimFilter``     the template, node properties, PVCs and PVs         once per template and storage change
``NodeScore``       the template and the pods on the scored node        when the node's pods change
``ResourceScore``   the requests of the pod and of the node's pods      likewise, and in advance for a batch of pods
``PodFilter``       the pods on all nodes                               for each decision
``PodScore``        the pods on all nodes, and the feasible nodes       for each decision
==================  ==================================================  ==============================================
"""

from abc import ABC, abstractmethod
from collections.abc import Callable, Hashable, Mapping
from typing import Any, ClassVar, NamedTuple

import numpy as np
from msgspec import Struct
from numpy.typing import NDArray

from gxsim.kube.scheduler.binding_log import BindingLog, PodCounts
from gxsim.kube.scheduler.nodes import NodeTable
from gxsim.kube.scheduler.status import FilterVerdict, Rejection, Rows
from gxsim.kube.state import ClusterState
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.scheduler_profile import SchedulerProfile

POD_ADDED, POD_REMOVED, NODE_CHANGED, VOLUME_CHANGED = "pod added", "pod removed", "node changed", "volume changed"
# A new taint or cordon does not requeue the pods that it excludes: isSchedulableAfterNodeChange in kubernetes
# pkg/scheduler/framework/plugins/tainttoleration, or preCheckForNode in pkg/scheduler/eventhandlers.go before v1.32.
NODE_RESTRICTED = "node restricted"
ANY_EVENT = frozenset({POD_ADDED, POD_REMOVED, NODE_CHANGED, NODE_RESTRICTED, VOLUME_CHANGED})


class FilterContext(NamedTuple):
    """The pods that a filter must consider: those in the state, minus ``gone``, plus ``nominated``.

    ``requested`` has shape (nodes, resources) and already includes these changes.
    """

    requested: NDArray[np.int64]
    gone: frozenset[int] = frozenset()
    nominated: tuple[int, ...] = ()


class Constraints(Struct, frozen=True, kw_only=True, eq=False):
    """Results that depend only on a template's rules and on node properties, keyed by plugin name."""

    verdicts: Mapping[str, FilterVerdict]
    mask: NDArray[np.bool_]  # (nodes,) the node exists and passes all of these filters
    names: frozenset[str] | None  # The only nodes considered, or None for all.
    scores: Mapping[str, NDArray[np.int64] | int]  # Weighted: (nodes,), or one score for all nodes.
    unnormalised: Mapping[str, NDArray[np.int64]]  # (nodes,) raw scores, to be normalized over the feasible nodes


class Demand(Struct, kw_only=True):
    """Everything the plugins need to schedule the pods of one template and owner.

    ``prepared`` holds the working data of each plugin that depends on other pods.
    """

    template: PodTemplate
    owner: int
    signature: int
    constraints: Constraints
    requests: NDArray[np.int64]  # (resources,)
    requested: tuple[int, ...]  # Columns of the resources with a request above 0.
    unknown: tuple[str, ...]  # Requested resources that no node offers.
    scored_requests: NDArray[np.int64]  # CPU and memory as LeastAllocated counts them.
    verdicts: Mapping[str, FilterVerdict]  # From the node property filters and the PVC filters.
    mask: NDArray[np.bool_]  # (nodes,) passes all of those verdicts
    rejection: Rejection | None
    prepared: dict[str, Any] = {}
    filters: tuple[PodFilter, ...] = ()  # Pod filters that may reject it, except NodeResourcesFit.
    node_scores: tuple[tuple[NodeScore, int], ...] = ()  # (plugin, weight) for the plugins that score this pod
    pod_scores: tuple[tuple[PodScore, int], ...] = ()
    counts: tuple[PodCounts, ...] = ()  # Prepared data that tracks bindings.


class NodeLoad(NamedTuple):
    """The requested resources of the nodes in ``rows`` after adding a pod. Fields mirror the state's columns."""

    rows: Rows
    requested: NDArray[np.int64]  # (rows, resources)
    scored_requested: NDArray[np.int64]  # (rows, 2)

    @classmethod
    def with_pod(cls, state: ClusterState, demand: Demand, rows: Rows) -> NodeLoad:
        """Return the load of the node *rows* with one pod of *demand* added."""
        requested, scored = take_rows(state.requested, rows), take_rows(state.scored_requested, rows)
        return cls(rows, requested + demand.requests, scored + demand.scored_requests)

    def after(self, demand: Demand, extra_pods: NDArray[np.int64]) -> NodeLoad:
        """Return the load with *extra_pods* more pods of *demand* on each row."""
        requested = self.requested + np.outer(demand.requests, extra_pods).T
        return NodeLoad(
            self.rows, requested, self.scored_requested + np.outer(demand.template.scored_requests, extra_pods).T
        )


def take_rows(table: NDArray, rows: Rows) -> NDArray:
    """Return ``table[rows]`` for a column-major table, keeping the result column-major."""
    return table[rows] if isinstance(rows, slice) else table.T.take(rows, axis=1).T


class Handle(NamedTuple):
    """The shared objects that a plugin is constructed with."""

    nodes: NodeTable
    bindings: BindingLog
    profile: SchedulerProfile


class Plugin(ABC):
    """Base class of all plugins.

    ``name`` is the plugin's name in kube-scheduler. ``retry_on`` holds its queueing hints, the cluster events after
    which a pod that it rejected is retried.
    """

    name: ClassVar[str]
    retry_on: ClassVar[frozenset[str]] = ANY_EVENT

    @abstractmethod
    def __init__(self, handle: Handle): ...

    def forget(self) -> None:  # noqa: B027  # Most plugins cache nothing.
        """Drop cached data that depends on node properties, because the nodes changed."""


class Filter(Plugin):
    """A plugin at the PreFilter or Filter extension point."""


class Score(Plugin):
    """A plugin at the Score extension point. Scores are integers from 0 to 100, and ``weight`` is the default."""

    weight: ClassVar[int] = 1


class PreFilter(Filter):
    """Rejects a pod before any node is considered."""

    @abstractmethod
    def pre_filter(self, template: PodTemplate) -> Rejection | None:
        """Return the reason why pods of *template* cannot run on any node, or None."""


class _TemplatePlugin(Plugin):
    def key(self, template: PodTemplate) -> Hashable:
        """Return the parts of *template* that the plugin reads. Templates with equal keys get the same results."""
        return template


class TemplateFilter(_TemplatePlugin, Filter):
    """Filters nodes by their properties, such as labels and taints."""

    @abstractmethod
    def filter(self, template: PodTemplate) -> FilterVerdict | None:
        """Return the verdict for all nodes, or None if all pass."""


class TemplateScore(_TemplatePlugin, Score):
    """Scores nodes by their properties."""

    @abstractmethod
    def score(self, template: PodTemplate) -> NDArray[np.int64] | None:
        """Return each node's score from 0 to 100, or None to skip the pod."""


class NormalisedTemplateScore(TemplateScore):
    """Scores nodes by their properties on any scale, then normalizes over the feasible nodes."""

    @abstractmethod
    def normalise(self, scores: NDArray[np.int64], feasible: NDArray[np.bool_]) -> NDArray[np.int64]:
        """Scale the raw *scores* to 0..100 over the *feasible* nodes. Equal scores must stay equal."""


class ClaimFilter(Filter):
    """Filters nodes by the pod's PVCs and their PVs."""

    @abstractmethod
    def filter(self, template: PodTemplate) -> FilterVerdict | None:
        """Return the verdict for all nodes, or None if all pass. It is called only for pods with PVCs."""


class NodeScore(Score):
    """Scores each node independently of the others."""

    def skips(self, demand: Demand) -> bool:
        """Return True if the plugin does not score the pods of *demand*."""
        return False

    @abstractmethod
    def score(self, demand: Demand, rows: Rows) -> NDArray[np.float64]:
        """Return a score from 0 to 100 for each of the node *rows*."""

    def score_with(self, demand: Demand, load: NodeLoad) -> NDArray[np.float64]:
        """Return a score from 0 to 100 for each node in *load*."""
        return self.score(demand, load.rows)


class ResourceScore(NodeScore):
    """Scores each node by its requested resources alone, which may be hypothetical."""

    def __init__(self, handle: Handle):
        self._state = handle.nodes.state

    def score(self, demand: Demand, rows: Rows) -> NDArray[np.float64]:
        return self.score_with(demand, NodeLoad.with_pod(self._state, demand, rows))

    @abstractmethod
    def score_with(self, demand: Demand, load: NodeLoad) -> NDArray[np.float64]:
        """Return a score from 0 to 100 for each node in *load*."""


class _InterPodPlugin(Plugin):
    @abstractmethod
    def prepare(self, demand: Demand) -> object | None:
        """Return the plugin's working data for *demand*, or None to skip its pods.

        The result is stored in ``demand.prepared``. If it is a ``PodCounts``, it is updated before each decision. The
        method is called again when a template with new affinity terms appears.
        """


class PodFilter(_InterPodPlugin, Filter):
    """Filters nodes by the pods that run on them or on other nodes."""

    @abstractmethod
    def filter(self, demand: Demand, rows: Rows, situation: FilterContext) -> FilterVerdict | None:
        """Return the verdict for the node *rows*, or None if all pass."""

    def can_reject(self, demand: Demand) -> bool:
        """Return False if the data prepared for *demand* is used only for scoring."""
        return True

    def pods_per_node(self, demand: Demand) -> float:
        """Return how many pods of *demand* this filter lets a passing node take, which may be inf.

        Return 0 if placing one can change the verdict on other nodes, so that the pods cannot be batched.
        """
        return 0


class BatchScore(NamedTuple):
    """A score as a function of the pods added in a batch, where each pod changes only its own node's raw score."""

    counted: NDArray[np.bool_]  # (nodes,) the nodes that set the bounds; others score 0
    raw: Callable[[Rows, NDArray[np.int64] | int], NDArray[np.int64]]  # (node rows, pods added) -> raw scores
    normalise: Callable[[NDArray[np.int64], int, int], NDArray[np.int64]]  # (raw scores, minimum, maximum) -> scores


class PodScore(_InterPodPlugin, Score):
    """Scores nodes by the pods that run on them or on other nodes."""

    @abstractmethod
    def score(self, demand: Demand, feasible: NDArray[np.bool_]) -> NDArray[np.int64] | int | None:
        """Return scores from 0 to 100 over the *feasible* nodes, one score for all nodes, or None to skip the pod."""

    def batch_scores(self, demand: Demand, feasible: NDArray[np.bool_]) -> tuple[BatchScore, ...] | None:
        """Describe how the score changes during a batch of pods of *demand*.

        Return an empty tuple if the plugin skips these pods, or None if they change the scores of other nodes.
        """
        return None
