"""VolumeBinding: a node must be able to access the pod's bound PVs, and to bind or provision its unbound PVCs.

With the StorageCapacityScoring feature gate, nodes also score by the storage that these PVCs would leave free.
"""

from collections.abc import Sequence

import numpy as np
from msgspec import Struct
from numpy.typing import NDArray

from gxsim.kube.scheduler.plugin import NODE_CHANGED, VOLUME_CHANGED, ClaimFilter, Demand, Handle, NodeScore, PreFilter
from gxsim.kube.scheduler.status import UNRESOLVABLE, FilterVerdict, Rejection, Rows
from gxsim.kube.scheduler.volumes import PodVolumes, VolumeChoice, VolumeFinder
from gxsim.model.k8s.cluster import Claim
from gxsim.model.k8s.fit_error import Constraint, Violation
from gxsim.model.k8s.pod import PodTemplate

# In the scheduler's order. Bit i of a node's code stands for reason i.
_REASONS = (
    Constraint.VOLUME_NODE_AFFINITY,
    Constraint.NO_MATCHING_PV,
    Constraint.STORAGE_CAPACITY,
    Constraint.BOUND_PV_MISSING,
)
_UNREACHABLE, _UNMATCHED, _FULL, _GONE = (1 << bit for bit in range(4))


class BindingPlan(Struct, frozen=True):
    """How a template's PVCs would be bound on each node. ``problems`` holds a bit set per node, 0 if it fits."""

    problems: NDArray[np.int8]
    choices: tuple[VolumeChoice, ...]
    selected: tuple[Claim, ...]  # Unbound PVCs that already have a selected node.


class VolumeBinding(PreFilter, ClaimFilter, NodeScore):
    name = "VolumeBinding"
    retry_on = frozenset({VOLUME_CHANGED, NODE_CHANGED})

    def __init__(self, handle: Handle):
        self._nodes = handle.nodes
        self._state = handle.nodes.state
        self._finder = VolumeFinder(handle.nodes)
        self._scores = handle.profile.storage_capacity_scoring

    def pre_filter(self, template: PodTemplate) -> Rejection | None:
        """Reject a pod if one of its PVCs is missing, lost, terminating, or unbound with immediate binding."""
        if not template.claims:
            return None
        for name in template.claims:
            claim = self._state.storage.claims.get(f"{template.namespace}/{name}")
            problem = None
            if claim is None and name in template.ephemeral_claims:
                problem = Violation(Constraint.EPHEMERAL_PVC_PENDING, (name,))
            elif claim is None or claim.missing:
                problem = Violation(Constraint.PVC_NOT_FOUND, (name,))
            elif claim.lost:
                problem = Violation(Constraint.PVC_LOST, (name, claim.volume))
            elif claim.deleting:
                problem = Violation(Constraint.PVC_DELETING, (name,))
            if problem:
                return Rejection(self.name, UNRESOLVABLE, (problem,))
        if any(not c.bound and (c.volume or not self._finder.is_delayed_binding(c)) for c in self._claims(template)):
            return Rejection.of(self.name, UNRESOLVABLE, Constraint.PVC_UNBOUND)
        return None

    def filter(self, template: PodTemplate) -> FilterVerdict | None:
        problems = self._plan(template).problems
        if not np.count_nonzero(problems):
            return None
        patterns, codes = np.unique(problems, return_inverse=True)
        rejections = tuple(self._rejection(int(pattern)) for pattern in patterns if pattern)
        return FilterVerdict(codes if patterns[0] == 0 else codes + 1, rejections)

    def skips(self, demand: Demand) -> bool:
        """Return True if the feature gate is off or the pod has no unbound PVC."""
        if not self._scores or self.pre_filter(demand.template) is not None:
            return True
        return all(claim.bound for claim in self._claims(demand.template))

    def score(self, demand: Demand, rows: Rows) -> NDArray[np.float64]:
        """Score the node *rows* by the PVs that the PVCs match there, or else by the capacity for provisioning.

        Source: Score in kubernetes pkg/scheduler/framework/plugins/volumebinding/volume_binding.go.
        """
        plan = self._plan(demand.template)
        waiting = [*plan.selected, *(choice.claim for choice in plan.choices)]
        capacities = [(claim, self._finder.capacity_bytes(claim)) for claim in waiting]
        scores = []
        for node in np.arange(self._nodes.count)[rows].tolist():
            matched = [(c.claim, c.volumes[c.chosen[node]].size_bytes) for c in plan.choices if c.chosen[node] >= 0]
            new = [(claim, int(capacity[node])) for claim, capacity in capacities if capacity[node] >= 0]
            scores.append(_free_percent(matched or new, shared=not matched))
        return np.array(scores, np.float64)

    def volumes_for(self, template: PodTemplate, node: int) -> PodVolumes:
        """Return the PVCs of *template* that would be bound to existing PVs or provisioned on *node*."""
        if all(claim.bound for claim in self._claims(template)):
            return PodVolumes()
        plan = self._plan(template)
        matched, provisioned = [], list(plan.selected)
        for choice in plan.choices:
            number = int(choice.chosen[node])
            if number < 0:
                provisioned.append(choice.claim)
            else:
                matched.append((choice.claim, choice.volumes[number]))
        return PodVolumes(tuple(matched), tuple(provisioned))

    def _rejection(self, problems: int) -> Rejection:
        """Build a node's rejection from the bit set *problems*, in which bit i stands for ``_REASONS[i]``."""
        violations = (Violation(constraint) for bit, constraint in enumerate(_REASONS) if problems >> bit & 1)
        return Rejection(self.name, UNRESOLVABLE, tuple(violations))

    def _claims(self, template: PodTemplate) -> list[Claim]:
        keys = dict.fromkeys(f"{template.namespace}/{name}" for name in template.claims)
        return [self._state.storage.claims[key] for key in keys]

    def _plan(self, template: PodTemplate) -> BindingPlan:
        """Match the template's PVCs to PVs on every node, and record each node's problems."""
        claims = self._claims(template)
        problems = self._check_bound_claims([c for c in claims if c.bound])
        waiting = [c for c in claims if not c.bound]
        if not waiting:
            return BindingPlan(problems, (), ())
        selected = tuple(c for c in waiting if c.selected_node)
        choices = tuple(self._finder.match([c for c in waiting if not c.selected_node]))
        provisioning = self._check_provisioning(selected, choices)
        for claim in selected:
            provisioning[~self._nodes.named([claim.selected_node])] = _UNMATCHED
        problems |= provisioning
        return BindingPlan(problems, choices, selected)

    def _check_bound_claims(self, claims: list[Claim]) -> NDArray[np.int8]:
        """Return the bit of each node's first problem with the bound *claims*, in the pod's order, or 0 for none."""
        problems = np.zeros(self._nodes.count, np.int8)
        for claim in claims:
            volume = self._state.storage.volumes.get(claim.volume)
            if volume is None:
                problems[problems == 0] = _GONE
            else:
                problems[(problems == 0) & ~self._finder.accessible_nodes(volume)] = _UNREACHABLE
        return problems

    def _check_provisioning(self, selected: tuple[Claim, ...], choices: tuple[VolumeChoice, ...]) -> NDArray[np.int8]:
        """Return the bit of each node's first problem with provisioning the PVCs that match no PV there, or 0.

        The *selected* PVCs need provisioning on every node. *choices* holds the matching PVs of the others.
        """
        problems = np.zeros(self._nodes.count, np.int8)
        for claim, chosen in [(claim, -1) for claim in selected] + [(c.claim, c.chosen) for c in choices]:
            possible, has_capacity = self._finder.check_provisioning(claim)
            if np.count_nonzero(provisioned := possible & has_capacity) < len(problems):
                failing = (chosen < 0) & ~provisioned & (problems == 0)
                problems[failing] = np.where(possible, _FULL, _UNMATCHED)[failing]
        return problems


def _free_percent(claims: Sequence[tuple[Claim, int]], *, shared: bool) -> int:
    """Return the percentage of capacity that *claims* leave free, averaged over their StorageClasses.

    Each PVC is paired with a capacity in bytes: that of its PV, or one that is *shared* by its class. The result is 0
    without PVCs. Source: buildScorerFunction in scorer.go, with the shape from SetDefaults_VolumeBindingArgs.
    """
    classes: dict[str | None, tuple[int, int]] = {}
    for claim, capacity_bytes in claims:
        requested, capacity = classes.get(claim.storage_class, (0, 0))
        classes[claim.storage_class] = requested + claim.size_bytes, capacity_bytes + (0 if shared else capacity)
    free = [max(0, 100 - requested * 100 // capacity) if capacity else 0 for requested, capacity in classes.values()]
    return int(sum(free) / len(free) + 0.5) if free else 0
