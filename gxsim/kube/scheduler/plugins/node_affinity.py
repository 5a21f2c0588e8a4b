"""NodeAffinity: filter by nodeSelector and required node affinity, and score by preferred node affinity."""

from collections.abc import Hashable, Iterable

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.scheduler.nodes import NAME_FIELD, NodeTable
from gxsim.kube.scheduler.plugin import NODE_CHANGED, Handle, NormalisedTemplateScore, PreFilter, TemplateFilter
from gxsim.kube.scheduler.status import UNRESOLVABLE, FilterVerdict, Rejection, first_rejection_verdict
from gxsim.model.k8s.fit_error import Constraint
from gxsim.model.k8s.pod import PodTemplate, PreferredNodeTerm
from gxsim.model.k8s.selectors import NodeSelector
from gxsim.util.kernels.normalise import by_maximum


class NodeAffinity(PreFilter, TemplateFilter, NormalisedTemplateScore):
    """The profile's ``added_affinity`` and ``added_preferences`` apply to every pod."""

    name = "NodeAffinity"
    weight = 2
    retry_on = frozenset({NODE_CHANGED})

    def __init__(self, handle: Handle):
        self._nodes = handle.nodes
        self._added = handle.profile.added_affinity
        self._added_preferences = handle.profile.added_preferences

    def key(self, template: PodTemplate) -> Hashable:
        return tuple(template.node_selector.items()), template.node_affinity, template.preferred_node_terms

    def names(self, template: PodTemplate) -> frozenset[str] | None:
        """Return the allowed node names if every required term selects by ``metadata.name``, otherwise None."""
        if template.node_affinity is None or not template.node_affinity.terms:
            return None
        union: frozenset[str] = frozenset()
        for term in template.node_affinity.terms:
            named = [frozenset(f.values) for f in term.fields if f.key == NAME_FIELD and f.operator == "In"]
            if not named:
                return None
            union |= frozenset.intersection(*named)
        return union

    def pre_filter(self, template: PodTemplate) -> Rejection | None:
        """Reject the pod if its terms require contradictory node names."""
        if self.names(template) == frozenset():
            return Rejection.of(self.name, UNRESOLVABLE, Constraint.CONFLICTING_NODE_AFFINITY)
        return None

    def filter(self, template: PodTemplate) -> FilterVerdict | None:
        rejected = {}
        if self._added is not None:
            reason = Constraint.ENFORCED_NODE_AFFINITY
            rejected[Rejection.of(self.name, UNRESOLVABLE, reason)] = ~self._nodes.selected_by(self._added)
        matching = required_nodes(self._nodes, template)
        if matching is not None:
            reason = Constraint.NODE_AFFINITY
            rejected[Rejection.of(self.name, UNRESOLVABLE, reason)] = ~matching
        return first_rejection_verdict(rejected) if rejected else None

    def score(self, template: PodTemplate) -> NDArray[np.int64] | None:
        """Return each node's summed weights of matching preferred terms, or None if there are no such terms."""
        terms = (*self._added_preferences, *template.preferred_node_terms)
        return sum_preferred_weights(self._nodes, terms) if terms else None

    def normalise(self, scores: NDArray[np.int64], feasible: NDArray[np.bool_]) -> NDArray[np.int64]:
        return by_maximum(scores, feasible)


def sum_preferred_weights(nodes: NodeTable, terms: Iterable[PreferredNodeTerm]) -> NDArray[np.int64]:
    """Return each node's summed weights of the *terms* that match it."""
    total = np.zeros(nodes.count, np.int64)
    for preferred in terms:
        total += preferred.weight * nodes.selected_by(NodeSelector((preferred.term,)))
    return total


def required_nodes(nodes: NodeTable, template: PodTemplate) -> NDArray[np.bool_] | None:
    """Return a mask of the nodes that match the nodeSelector and required affinity, or None if neither is set."""
    if not template.node_selector and template.node_affinity is None:
        return None
    matching = nodes.labelled(template.node_selector)
    if template.node_affinity is not None:
        matching = matching & nodes.selected_by(template.node_affinity)
    return matching
