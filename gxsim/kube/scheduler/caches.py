"""Spare the scheduler repeated work on similar pods: their demands, node scores and failed attempts."""

from collections import OrderedDict
from collections.abc import Callable, Hashable
from dataclasses import dataclass, fields, replace
from operator import attrgetter
from typing import Any

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.apiserver.pod_requests import incoming_scored_requests
from gxsim.kube.scheduler.active_plugins import ActivePlugins
from gxsim.kube.scheduler.binding_log import BindingLog
from gxsim.kube.scheduler.cached_scores import CachedScores
from gxsim.kube.scheduler.decision import Decision
from gxsim.kube.scheduler.nodes import NAME_FIELD
from gxsim.kube.scheduler.plugin import Constraints, Demand, FilterContext
from gxsim.kube.scheduler.plugins.node_affinity import NodeAffinity
from gxsim.kube.state import PENDING, ClusterState
from gxsim.kube.state.control_plane import NodeReservations
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.scheduler_profile import SchedulerProfile

_MAX_CACHE_SIZE = 512
_all_but_the_pin = attrgetter(*(field.name for field in fields(PodTemplate) if field.name != "node_affinity"))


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


class FailureCache:
    """The failed attempts since the cluster last changed, by class of pod.

    The pods of one template and owner are in one class. Others join it if they have the same requests, priority and
    node rules, unless volumes, devices or other pods decide where they fit.
    """

    def __init__(self, state: ClusterState, plugins: ActivePlugins):
        self._state, self._plugins = state, plugins
        self._reservations = state.records.get_or_create(NodeReservations)
        self._numbers: dict[Hashable, int] = {}  # The number of each class, which is quicker to hash.
        self._classes: dict[tuple[int, int], int] = {}  # by template and owner row
        self._failures: dict[int, Decision] = {}  # by class
        self._revisions: tuple[int, ...] = ()
        self._reserved: tuple[dict[int, int], dict[int, int]] = {}, {}

    def forget(self) -> None:
        """Drop all classes, because changed objects or new affinity terms may set their pods apart."""
        self._classes.clear()
        self._failures.clear()

    def classify(self, pod: int, demand: Demand) -> None:
        """Find the class of *pod*, whose *demand* fits nowhere."""
        template, rows = demand.template, self._rows(pod)
        key: Hashable = rows
        if not (demand.filters or template.claims or template.resource_claims):
            requests = demand.requests.tobytes(), demand.unknown
            key = self._plugins.filter_key(template), requests, template.priority, template.preemption_policy
        self._classes[rows] = self._numbers.setdefault(key, len(self._numbers))

    def has_failed_before(self, pod: int) -> bool:
        """Return True if *pod* has a class."""
        return bool(self._classes) and self._rows(pod) in self._classes

    def find(self, pod: int) -> Decision | None:
        """Return the decision for *pod* if one of its class has failed since the cluster last changed."""
        self._drop_outdated()
        known = self._failures.get(self._classes.get(self._rows(pod), -1))
        return known and Decision(pod, PENDING, known.node_names, known.diagnosis, known.nomination)

    def add(self, decision: Decision) -> None:
        """Record the failure of a classified pod."""
        self._drop_outdated()
        self._failures[self._classes[self._rows(decision.pod)]] = decision

    def _rows(self, pod: int) -> tuple[int, int]:
        return self._state.pod_template.item(pod), self._state.pod_owner.item(pod)

    def _drop_outdated(self) -> None:
        state, nominated, assumed = self._state, self._reservations.nominated, self._reservations.assumed
        pod_changes = len(state.touched) if nominated or assumed else 0  # A reservation ends with its pod.
        revisions = len(state.journal), state.storage.revision, state.node_revision, pod_changes
        if revisions != self._revisions or (nominated, assumed) != self._reserved:
            self._revisions, self._reserved, self._failures = revisions, (nominated.copy(), assumed.copy()), {}


class PinnedPods:
    """Checks only the target node of a pinned pod. Templates that differ only in their pin share one demand."""

    def __init__(self, plugins: ActivePlugins, profile: SchedulerProfile):
        self._plugins = plugins
        self._state = plugins.nodes.state
        self._profile = profile
        # owner -> (template fields without the pin, their demand)
        self._demands: dict[int, tuple[tuple, Demand | None]] = {}

    def forget(self) -> None:
        """Drop the cached demands."""
        self._demands.clear()

    def pinned_node(self, template: PodTemplate) -> int:
        """Return the node row if the template's node affinity consists of one node name, otherwise PENDING."""
        terms = template.node_affinity.terms if template.node_affinity else ()
        if len(terms) != 1 or terms[0].expressions or len(terms[0].fields) != 1:
            return PENDING
        (field,) = terms[0].fields
        is_pin = field.key == NAME_FIELD and field.operator == "In" and len(field.values) == 1
        return self._state.node_index.get(field.values[0], PENDING) if is_pin else PENDING

    def surely_fits(self, pod: int, node: int, build_demand: Callable[[int, PodTemplate], Demand]) -> bool:
        """Return True if *pod* certainly fits on its pinned *node*. False is inconclusive.

        *build_demand* builds the scheduling inputs from a pod and a template, and is called only if none are cached.
        """
        demand = self._unpinned(pod, build_demand)
        requested = self._state.requested
        if demand is None or not demand.mask[node] or not self._plugins.fit.fits(demand, node, requested):
            return False
        for counts in demand.counts if demand.filters else ():
            counts.catch_up()
        for plugin in demand.filters:
            verdict = plugin.filter(demand, slice(node, node + 1), FilterContext(requested))
            if verdict is not None and verdict.codes[0]:
                return False
        return True

    def _unpinned(self, pod: int, build_demand: Callable[[int, PodTemplate], Demand]) -> Demand | None:
        """Return the pod's scheduling inputs without the node affinity that pins it to one node.

        Return None if removing the affinity could change the result on that node.
        """
        template, owner = self._state.template_of(pod), self._state.pod_owner.item(pod)
        rest, known = _all_but_the_pin(template), self._demands.get(owner)
        if known is None or known[0] != rest:
            demand = build_demand(pod, replace(template, node_affinity=None)) if self._only_prunes(template) else None
            known = self._demands[owner] = rest, demand
        return known[1]

    def _only_prunes(self, template: PodTemplate) -> bool:
        """Return True if the pin only excludes other nodes and does not affect topology spread or volumes."""
        rules = template.topology_spread_constraints or self._profile.default_spread
        has_skew = any(rule.when_unsatisfiable == "DoNotSchedule" for rule in rules)
        return NodeAffinity.name in self._plugins.filters and not has_skew and not template.claims
