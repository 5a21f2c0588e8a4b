"""Fast path for pods that are pinned to one node by name, such as DaemonSet pods."""

from collections.abc import Callable
from dataclasses import fields, replace
from operator import attrgetter

from gxsim.kube.scheduler.active_plugins import ActivePlugins
from gxsim.kube.scheduler.nodes import NAME_FIELD
from gxsim.kube.scheduler.plugin import Demand, FilterContext
from gxsim.kube.scheduler.plugins.node_affinity import NodeAffinity
from gxsim.kube.state import PENDING
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.scheduler_profile import SchedulerProfile

_all_but_the_pin = attrgetter(*(field.name for field in fields(PodTemplate) if field.name != "node_affinity"))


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
