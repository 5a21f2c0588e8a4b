"""Cache the scheduling demands and node scores of recently scheduled pod templates."""

from collections import OrderedDict
from collections.abc import Hashable
from dataclasses import dataclass
from typing import Any

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.apiserver.pod_requests import incoming_scored_requests
from gxsim.kube.scheduler.active_plugins import ActivePlugins
from gxsim.kube.scheduler.binding_log import BindingLog
from gxsim.kube.scheduler.cached_scores import CachedScores
from gxsim.kube.scheduler.plugin import Constraints, Demand
from gxsim.model.k8s.pod import PodTemplate

_MAX_CACHE_SIZE = 512


@dataclass(slots=True)
class _CacheEntry:
    demand: Demand
    volume_revision: int
    cached: CachedScores | None = None  # None while the pod was only diagnosed, which needs no scores


class DemandCache:
    """Caches demands by (template, owner).

    Templates with the same rules share their constraints. If their requests are equal too, they share their scores.
    """

    def __init__(self, plugins: ActivePlugins, bindings: BindingLog):
        self._plugins = plugins
        self._state = plugins.nodes.state
        self._bindings = bindings
        self._known: OrderedDict[tuple[int, int], _CacheEntry] = OrderedDict()
        self._constraints: OrderedDict[Hashable, Constraints] = OrderedDict()
        self._scores: OrderedDict[Hashable, CachedScores] = OrderedDict()

    def forget(self, *, nodes_changed: bool) -> None:
        """Drop the cached demands. If *nodes_changed*, also drop the cached constraints and scores."""
        self._known.clear()
        if nodes_changed:
            self._constraints.clear()
            self._scores.clear()

    def forget_undone(self) -> None:
        """Drop the demands that may rest on templates or PVCs which a restored state lacks."""
        for key, entry in list(self._known.items()):
            if key[0] >= len(self._state.templates) or entry.demand.template.claims:
                del self._known[key]

    def look_up(self, pod: int) -> tuple[Demand, CachedScores]:
        """Return the scheduling inputs of *pod* and its node scores, both updated to the current state."""
        known = self._find_entry(pod)
        if known.cached is None:
            known.cached = self._cached_scores(known.demand)
        known.cached.catch_up()
        return known.demand, known.cached

    def look_up_demand(self, pod: int) -> Demand:
        """Return the scheduling inputs of *pod*, updated to the current state."""
        return self._find_entry(pod).demand

    def _find_entry(self, pod: int) -> _CacheEntry:
        state = self._state
        key = (state.pod_template.item(pod), state.pod_owner.item(pod))
        known = self._known.get(key)
        if known is None or (known.demand.template.claims and known.volume_revision != state.storage.revision):
            known = _CacheEntry(self.build_demand(pod, state.templates[key[0]]), state.storage.revision)
            _store(self._known, key, known)
        else:
            self._known.move_to_end(key)
        for counts in known.demand.counts:
            counts.catch_up()
        return known

    def build_demand(self, pod: int, template: PodTemplate) -> Demand:
        """Build the plugins' inputs from the requests and owner of *pod* and the scheduling rules of *template*."""
        state, plugins = self._state, self._plugins
        index = state.pod_template.item(pod)
        constraints = self.cached_constraints(template)
        requests = state.template_requests[index]
        verdicts, mask = constraints.verdicts, constraints.mask
        rejection = plugins.run_pre_filters(template)
        if template.claims and rejection is None:
            claim_verdicts = plugins.claim_verdicts(template)
            verdicts = {**verdicts, **claim_verdicts}
            for verdict in claim_verdicts.values():
                mask = mask & verdict.passes
        amounts = requests.tolist()
        demand = Demand(
            template=template,
            owner=state.pod_owner.item(pod),
            signature=self._bindings.signature_of(index),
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

    def cached_constraints(self, template: PodTemplate) -> Constraints:
        """Return the filter and score results that depend only on *template* and node properties, computed once."""
        key = self._plugins.key(template)
        constraints = self._constraints.get(key)
        if constraints is None:
            constraints = self._plugins.constraints(template)
            _store(self._constraints, key, constraints)
        return constraints

    def _cached_scores(self, demand: Demand) -> CachedScores:
        """Return the node scores for *demand*, shared with pods of equal requests and node rules where possible."""
        if not self._plugins.scores_by_load(demand) or demand.mask is not demand.constraints.mask:
            return CachedScores(self._plugins, self._bindings, demand)
        key = (demand.constraints, demand.requests.tobytes(), demand.scored_requests.tobytes(), demand.unknown)
        cached = self._scores.get(key)
        if cached is None:
            cached = CachedScores(self._plugins, self._bindings, demand)
            _store(self._scores, key, cached)
        return cached


def _store(cache: OrderedDict, key: Hashable, value: Any) -> None:
    """Store *value* in *cache*, evicting the oldest entry if the cache is full."""
    cache[key] = value
    if len(cache) > _MAX_CACHE_SIZE:
        cache.popitem(last=False)
