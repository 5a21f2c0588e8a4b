"""Find failures after which a workload can no longer be rescheduled, even if the change does not edit it."""

from collections import Counter
from collections.abc import Hashable, Iterator, Set

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.runs.failures import FailureKey, FailureKind
from gxsim.commands.changes.review.base.change import ClusterView
from gxsim.commands.changes.review.base.next_pod import FreeSlots
from gxsim.commands.changes.review.base.shortfalls import Shortfall
from gxsim.commands.changes.review.findings import Key
from gxsim.kube.state import PODS
from gxsim.model.k8s.pod import PodTemplate

# Assumed: once this many pods are Pending, the scheduling order alone changes their total requests by one share, and
# moves another between priorities. Zone failures of a production-shaped cluster of 50 nodes show 0.3% and 2%.
MIN_COMPETING_PODS = 20
SHORTAGE_NOISE, PRIORITY_NOISE = 0.02, 0.05


class ShortageComparison:
    """Compares what failures leave without capacity in *old* and in *new*. The change concerns the *edited* workloads.

    ``already_short`` collects the failures with a new victim that the old shortage explains.
    """

    def __init__(self, old: ClusterView, new: ClusterView, edited: Set[Key]):
        self._old, self._new, self._edited, self._slots = old, new, edited, FreeSlots(new.state)
        self.already_short = set[FailureKey]()

    def is_newly_stranding(self, key: FailureKey) -> bool:
        """Return True if the failure *key* leaves a workload shorter of pods than before.

        Unedited workloads do not count if they only trade places with others, or were at the same risk before.
        """
        if not (after := self._new.shortage_after(key).workloads):
            return False
        before = self._old.shortage_after(key).workloads
        for level in sorted(set(after.values())):
            was, now = ({workload for workload in side if side[workload] >= level} for side in (before, after))
            if (victims := now - was) & self._edited:
                return True
            if is_trade_of_victims(was - self._edited, now - self._edited):
                continue
            for victim in sorted(victims):
                if not self.was_at_risk(key, victim, only_waits=after[victim] is Shortfall.DELAYED):
                    return True
        return False

    def was_at_risk(self, key: FailureKey, workload: Key, *, only_waits: bool = False) -> bool:
        """Return True if another scheduling order could have made *workload* a victim of the failure *key* before.

        The failure must already leave many pods Pending that compete for its nodes, and hardly more now. Unless it
        *only_waits* for the pods that it preempts, some of them must have at least its priority.
        """
        if workload in self._edited or workload not in self._new.workloads:
            return False
        template = self._new.workloads[workload].template
        before = self._find_competitors(self._old, key, template)
        if len(before) < MIN_COMPETING_PODS:
            return False
        after, shortage = self._find_competitors(self._new, key, template), _sum_requests(before, template)
        if (_sum_requests(after, template) > (1 + SHORTAGE_NOISE) * shortage).any():
            return False
        was, now = (
            [pod for pod in pods if only_waits or pod.priority >= template.priority] for pods in (before, after)
        )
        if not was or (_sum_requests(now, template) - _sum_requests(was, template) > PRIORITY_NOISE * shortage).any():
            return False
        self.already_short.add(key)
        return True

    def _find_competitors(self, side: ClusterView, key: FailureKey, template: PodTemplate) -> list[PodTemplate]:
        """List the pods that the failure *key* leaves Pending although they may use every node that *template* may."""
        eligible = self._slots.find_eligible(template)
        return [pod for pod in side.shortage_after(key).pending if self._slots.find_eligible(pod)[eligible].all()]


def _sum_requests(pods: list[PodTemplate], like: PodTemplate) -> NDArray[np.int64]:
    """Sum what *pods* request of each resource that *like* requests. If that is none, count them."""
    names = [name for name, amount in like.requests.items() if amount]
    return np.array([sum(pod.requests.get(name, 0) for pod in pods) for name in names] or [len(pods)], np.int64)


def is_trade_of_victims(before: Set[Hashable], after: Set[Hashable]) -> bool:
    """Return True if the scheduling order can explain the new victims. It is assumed to trade one for up to two."""
    return 0 < len(after - before) <= 2 * len(before - after)


def find_tight_failures(old: ClusterView, new: ClusterView) -> Iterator[FailureKey]:
    """Yield the node failures that displace pods of a workload of which fewer extra pods fit than before.

    A node counts if fewer fit elsewhere than it has pods in all, and these are half the workload or can preempt.
    """
    state, before, after = new.state, FreeSlots(old.state), FreeSlots(new.state)
    pods_on = state.requested[:, PODS].tolist()
    lowest = min((template.priority for template in state.templates), default=0)
    for key, pods in new.pods.items():
        if not pods or key[0] == "DaemonSet":
            continue
        template, nodes = state.template_of(pods[-1]), state.pod_node[pods].tolist()
        slots, total = after.count(template)
        if total >= before.count(old.workloads[key].template if key in old.workloads else template)[1]:
            continue
        for node, count in Counter(nodes).items():
            if total - slots[node] < pods_on[node] and (2 * count >= len(pods) or template.priority > lowest):
                yield FailureKey(FailureKind.NODE, state.nodes[node].name)
