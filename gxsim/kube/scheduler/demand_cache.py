"""Cache the scheduling demands and node scores of recently scheduled pod templates."""

from collections import OrderedDict
from collections.abc import Hashable
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.apiserver.pod_requests import incoming_scored_requests
from gxsim.kube.scheduler.active_plugins import ActivePlugins
from gxsim.kube.scheduler.cached_scores import CachedScores
from gxsim.kube.scheduler.plugin import Constraints, Demand
from gxsim.kube.scheduler.requested_resources import RequestedResources
from gxsim.model.k8s.pod import PodTemplate

_MOST_KEPT = 512


class _Known(NamedTuple):
    demand: Demand
    cached: CachedScores
    volume_revision: int


class Demands:
    """Caches demands by (template, owner).

    Templates with the same rules share their constraints. If their requests are equal too, they share their scores.
    """

    def __init__(self, plugins: ActivePlugins, bindings: RequestedResources):
        self._plugins = plugins
        self._state = plugins.nodes.state
        self._requested_resources = bindings
        self._known: OrderedDict[tuple[int, int], _Known] = OrderedDict()
        self._constraints: OrderedDict[Hashable, Constraints] = OrderedDict()
        self._scores: OrderedDict[Hashable, CachedScores] = OrderedDict()

    def forget(self, *, nodes_changed: bool) -> None:
        """Drop the cached demands. If *nodes_changed*, also drop the cached constraints and scores."""
        self._known.clear()
        if nodes_changed:
            self._constraints.clear()
            self._scores.clear()

    def look_up(self, pod: int) -> tuple[Demand, CachedScores]:
        """Return the demand of *pod* and its node scores, both updated to the current state."""
        state = self._state
        key = (state.pod_template.item(pod), state.pod_owner.item(pod))
        known = self._known.get(key)
        if known is None or (known.demand.template.claims and known.volume_revision != state.storage.revision):
            demand = self.demand(pod, state.templates[key[0]])
            known = _Known(demand, self._scores_of(demand), state.storage.revision)
            _keep(self._known, key, known)
        else:
            self._known.move_to_end(key)
        demand, cached, _ = known
        cached.catch_up()
        for counts in demand.counts:
            counts.catch_up()
        return demand, cached

    def demand(self, pod: int, template: PodTemplate) -> Demand:
        """Build a demand from the requests and owner of *pod* and the scheduling rules of *template*."""
        state, plugins = self._state, self._plugins
        index = state.pod_template.item(pod)
        constraints = self._constraints_of(template)
        requests = state.template_requests[index]
        verdicts, mask = constraints.verdicts, constraints.mask
        rejection = plugins.rejection(template)
        if template.claims and rejection is None:
            claim_verdicts = plugins.claim_verdicts(template)
            verdicts = {**verdicts, **claim_verdicts}
            for verdict in claim_verdicts.values():
                mask = mask & verdict.passes
        amounts = requests.tolist()
        demand = Demand(
            template=template,
            owner=state.pod_owner.item(pod),
            signature=self._requested_resources.signature_of(index),
            constraints=constraints,
            requests=requests,
            requested=tuple([resource for resource in plugins.fit.resources if amounts[resource] > 0]),
            unknown=plugins.fit.unknown(template),
            scored_requests=self._scored_requests(index),
            verdicts=verdicts,
            mask=mask if rejection is None else np.zeros_like(mask),
            rejection=rejection,
        )
        plugins.prepare(demand)
        return demand

    def _scored_requests(self, index: int) -> NDArray[np.int64]:
        """Return the CPU and memory by which an incoming pod of the template row *index* is scored.

        They differ from what a bound pod counts for only if the pod sets pod-level resources.
        """
        spec = self._state.templates[index].manifest.get("spec") or {}
        if spec.get("resources"):
            return np.array(incoming_scored_requests(spec), np.int64)
        return self._state.template_scored[index]

    def _constraints_of(self, template: PodTemplate) -> Constraints:
        key = self._plugins.key(template)
        constraints = self._constraints.get(key)
        if constraints is None:
            constraints = self._plugins.constraints(template)
            _keep(self._constraints, key, constraints)
        return constraints

    def _scores_of(self, demand: Demand) -> CachedScores:
        if not self._plugins.scores_by_load(demand) or demand.mask is not demand.constraints.mask:
            return CachedScores(self._plugins, self._requested_resources, demand)
        key = (demand.constraints, demand.requests.tobytes(), demand.scored_requests.tobytes(), demand.unknown)
        cached = self._scores.get(key)
        if cached is None:
            cached = CachedScores(self._plugins, self._requested_resources, demand)
            _keep(self._scores, key, cached)
        return cached


def _keep(cache: OrderedDict, key: Hashable, value: Any) -> None:
    """Store *value* in *cache*, evicting the oldest entry if the cache is full."""
    cache[key] = value
    if len(cache) > _MOST_KEPT:
        cache.popitem(last=False)
