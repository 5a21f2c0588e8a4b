"""Instantiate the plugins of a scheduler profile and run them at each extension point."""

from collections.abc import Hashable, Iterator
from typing import Any, cast

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.scheduler import registry
from gxsim.kube.scheduler.binding_log import BindingLog, PodCounts
from gxsim.kube.scheduler.decision import Diagnosis
from gxsim.kube.scheduler.nodes import NodeTable
from gxsim.kube.scheduler.plugin import (
    ClaimFilter,
    Constraints,
    Demand,
    FilterContext,
    Handle,
    NodeScore,
    NormalisedTemplateScore,
    Plugin,
    PodFilter,
    PodScore,
    PreFilter,
    ResourceScore,
    TemplateFilter,
    TemplateScore,
)
from gxsim.kube.scheduler.plugins.node_affinity import NodeAffinity
from gxsim.kube.scheduler.plugins.node_resources_fit import NodeResourcesFit
from gxsim.kube.scheduler.plugins.user_policy import UserPolicy
from gxsim.kube.scheduler.plugins.volume_binding import VolumeBinding
from gxsim.kube.scheduler.status import ALL, UNRESOLVABLE, FilterVerdict, Rejection, Rows
from gxsim.model.k8s.fit_error import Constraint
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.scheduler_profile import SchedulerProfile

_PRUNED = Rejection.of("", UNRESOLVABLE, Constraint.NODE_AFFINITY_BY_NAME)

# (plugin name, weight, scores with shape (nodes,) or one score for all nodes)
WeightedScore = tuple[str, int, NDArray[np.int64] | int]


class ActivePlugins:
    """The filter and score plugins of *profile*, grouped by what their results depend on."""

    def __init__(self, nodes: NodeTable, bindings: BindingLog, profile: SchedulerProfile):
        self.nodes = nodes
        handle = Handle(nodes, bindings, profile)
        self._plugins: dict[str, Plugin] = {plugin.name: plugin(handle) for plugin in registry.PLUGINS}
        if profile.policy:
            self._plugins[UserPolicy.name] = UserPolicy(handle)
        self.fit = cast(NodeResourcesFit, self._plugins[NodeResourcesFit.name])
        self.binding = cast(VolumeBinding, self._plugins[VolumeBinding.name])
        self._affinity = cast(NodeAffinity, self._plugins[NodeAffinity.name])
        self.filters = registry.enabled_filters(profile)
        self._weights = {name: weight for name, weight in registry.score_weights(profile).items() if weight}
        filters = [self._plugins[name] for name in self.filters]
        scores = [self._plugins[name] for name in self._weights]
        self._pre_filters = [plugin for plugin in filters if isinstance(plugin, PreFilter)]
        self._template_filters = [plugin for plugin in filters if isinstance(plugin, TemplateFilter)]
        self._claim_filters = [plugin for plugin in filters if isinstance(plugin, ClaimFilter)]
        self._pod_filters = {plugin.name: plugin for plugin in filters if isinstance(plugin, PodFilter)}
        self._template_scores = [plugin for plugin in scores if isinstance(plugin, TemplateScore)]
        self._normalised = {p.name: p for p in self._template_scores if isinstance(p, NormalisedTemplateScore)}
        self._node_scores = [plugin for plugin in scores if isinstance(plugin, NodeScore)]
        self._not_by_load = {plugin for plugin in self._node_scores if not isinstance(plugin, ResourceScore)}
        self._pod_scores = [plugin for plugin in scores if isinstance(plugin, PodScore)]
        self._prepared = {plugin.name: plugin for plugin in (*self._pod_filters.values(), *self._pod_scores)}
        self._keyed = [*dict.fromkeys([*self._template_filters, *self._template_scores])]

    def forget(self) -> None:
        """Drop cached data that depends on node properties, because the nodes changed."""
        for plugin in self._plugins.values():
            plugin.forget()

    # ---- cacheable results -------------------------------------------------------------------------------------

    def key(self, template: PodTemplate) -> Hashable:
        """Return a cache key that is equal for templates with the same ``constraints``."""
        return tuple([plugin.key(template) for plugin in self._keyed])

    def filter_key(self, template: PodTemplate) -> Hashable:
        """Return a key that is equal for templates whose ``constraints`` reject the same nodes."""
        return tuple([plugin.key(template) for plugin in self._template_filters])

    def constraints(self, template: PodTemplate) -> Constraints:
        """Run the filter and score plugins that depend only on the template and on node properties."""
        verdicts = {
            plugin.name: result for plugin in self._template_filters if (result := plugin.filter(template)) is not None
        }
        mask = self.nodes.state.node_exists.copy()
        for verdict in verdicts.values():
            mask &= verdict.passes
        names = self._affinity.names(template) if self._affinity.name in self.filters else None
        if names is not None:
            mask &= self.nodes.named(names)
        scores: dict[str, NDArray[np.int64] | int] = {}
        unnormalised: dict[str, NDArray[np.int64]] = {}
        for plugin in self._template_scores:
            score = plugin.score(template)
            if score is None:
                continue
            weight, normalised = self._weights[plugin.name], plugin.name in self._normalised
            if not _has_distinct_values(score[mask]):  # Every node that could be feasible has the same score.
                uniform = self._normalised[plugin.name].normalise(score, mask) if normalised else score
                scores[plugin.name] = weight * int(uniform[mask].max(initial=0))
            elif normalised:
                unnormalised[plugin.name] = score
            else:
                scores[plugin.name] = weight * score
        return Constraints(verdicts=verdicts, mask=mask, names=names, scores=scores, unnormalised=unnormalised)

    def run_pre_filters(self, template: PodTemplate) -> Rejection | None:
        """Run the PreFilter plugins and return the first rejection, or None."""
        for plugin in self._pre_filters:
            if (rejection := plugin.pre_filter(template)) is not None:
                return rejection
        return None

    def claim_verdicts(self, template: PodTemplate) -> dict[str, FilterVerdict]:
        """Run the filters that depend on the pod's PVCs, and return their verdicts by plugin name."""
        return {p.name: v for p in self._claim_filters if (v := p.filter(template)) is not None}

    def prepare(self, demand: Demand) -> None:
        """Set up *demand* for scheduling by filling in its plugin data in place.

        This stores the working data of the plugins that depend on other pods, such as pod counts per topology domain,
        and selects the filter and score plugins that apply to the pod.
        """
        for plugin in self._prepared.values():
            part = plugin.prepare(demand)
            if part is not None:
                demand.prepared[plugin.name] = part
        prepared, weights = demand.prepared, self._weights
        demand.counts = tuple([part for part in prepared.values() if isinstance(part, PodCounts)])
        filters = [p for name, p in self._pod_filters.items() if name in prepared and p is not self.fit]
        demand.filters = tuple([p for p in filters if p.can_reject(demand)])
        demand.node_scores = tuple([(p, weights[p.name]) for p in self._node_scores if not p.skips(demand)])
        demand.pod_scores = tuple([(p, weights[p.name]) for p in self._pod_scores if p.name in prepared])

    def scores_by_load(self, demand: Demand) -> bool:
        """Return True if every per-node score for *demand* depends only on requested resources."""
        return self._not_by_load.isdisjoint(dict(demand.node_scores))

    # ---- filters -----------------------------------------------------------------------------------------------

    def verdicts(self, demand: Demand, rows: Rows, situation: FilterContext) -> Iterator[FilterVerdict]:
        """Yield each filter's verdict on the node *rows*, in plugin order.

        *situation* gives the nodes' requested resources and the pods that are hypothetically added or removed. A filter
        that has nothing to reject may be omitted.
        """
        for name in self.filters:
            if name in demand.verdicts:
                verdict = demand.verdicts[name]
                yield FilterVerdict(verdict.codes[rows], verdict.rejections)
            elif name in self._pod_filters and name in demand.prepared:
                result = self._pod_filters[name].filter(demand, rows, situation)
                if result is not None:
                    yield result

    def diagnose(self, demand: Demand, situation: FilterContext) -> Diagnosis:
        """Run all filters on all nodes, and record the first rejection of each node."""
        codes = self.nodes.state.node_exists.astype(np.int64) - 1
        if demand.rejection is not None:
            return Diagnosis(codes, (), demand.rejection)
        rejections: list[Rejection] = []
        if demand.constraints.names is not None:
            codes[~self.nodes.named(demand.constraints.names) & (codes == 0)] = 1
            rejections.append(_PRUNED)
        verdicts = tuple(self.verdicts(demand, ALL, situation))
        for verdict in verdicts:
            first = (codes == 0) & (verdict.codes > 0)
            np.add(verdict.codes, np.int64(len(rejections)), out=codes, where=first, dtype=np.int64)
            rejections += verdict.rejections
        return Diagnosis(codes, tuple(rejections), verdicts=verdicts)

    def first_rejection(self, demand: Demand, node: int, situation: FilterContext) -> Rejection | None:
        """Return the first filter's rejection of *node* in *situation*, or None if the pod fits there."""
        for verdict in self.verdicts(demand, np.array([node]), situation):
            if verdict.codes[0]:
                return verdict.rejections[int(verdict.codes[0]) - 1]
        return None

    # ---- scores ------------------------------------------------------------------------------------------------

    def normalised_scores(self, demand: Demand, feasible: NDArray[np.bool_]) -> list[WeightedScore]:
        """Return (plugin name, weight, score per node) for the plugins that score node properties, such as taints.

        The scores are normalized over the *feasible* nodes and not yet weighted. Scores that need no normalization or
        are equal on all nodes are in ``demand.constraints.scores`` instead.
        """
        return [
            (name, self._weights[name], self._normalised[name].normalise(scores, feasible))
            for name, scores in demand.constraints.unnormalised.items()
        ]

    def relative_scores(self, demand: Demand, feasible: NDArray[np.bool_]) -> list[WeightedScore]:
        """Return (plugin name, weight, unweighted scores) for the plugins whose scores depend on the *feasible* nodes.

        These are the normalized node property scores and the inter-pod scores, such as topology spread.
        """
        scores = self.normalised_scores(demand, feasible) if demand.constraints.unnormalised else []
        for plugin, weight in demand.pod_scores:
            score = plugin.score(demand, feasible)
            if score is not None:
                scores.append((plugin.name, weight, score))
        return scores

    def scores(self, demand: Demand, feasible: NDArray[np.bool_]) -> dict[str, NDArray[np.int64]]:
        """Return each plugin's weighted scores with shape (nodes,). Plugins that skip the pod are omitted."""
        weighted: dict[str, Any] = {
            **demand.constraints.scores,
            **{plugin.name: weight * plugin.score(demand, ALL) for plugin, weight in demand.node_scores},
            **{name: weight * score for name, weight, score in self.relative_scores(demand, feasible)},
        }
        return {name: np.broadcast_to(score, feasible.shape).astype(np.int64) for name, score in weighted.items()}


def _has_distinct_values(scores: NDArray[np.int64]) -> bool:
    return len(scores) > 0 and bool((scores != scores[0]).any())
