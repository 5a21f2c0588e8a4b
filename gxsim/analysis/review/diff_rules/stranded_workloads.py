"""Find failures after which a workload can no longer be rescheduled, even if the change does not edit it."""

from collections import Counter
from collections.abc import Hashable, Iterator, Mapping, Set

from gxsim.analysis.core.failures import FailureKey, FailureKind, failures_by_key
from gxsim.analysis.review.base.change import ClusterView
from gxsim.analysis.review.base.next_pod import FreeSlots
from gxsim.analysis.review.base.shortfalls import Shortfall
from gxsim.analysis.review.findings import Key
from gxsim.kube.state import PODS


def is_newly_stranding(old: ClusterView, new: ClusterView, key: FailureKey, edited: Set[Key]) -> bool:
    """Return True if the failure *key* leaves a workload shorter of pods in *new* than in *old*.

    Workloads that are not *edited* do not count if they only trade places with others.
    """
    if not (after := _find_shortfalls(new, key)):
        return False
    before = _find_shortfalls(old, key)
    for level in set(after.values()):
        was, now = ({workload for workload in side if side[workload] >= level} for side in (before, after))
        if (now - was) & edited or (now - was and not is_trade_of_victims(was - edited, now - edited)):
            return True
    return False


def is_trade_of_victims(before: Set[Hashable], after: Set[Hashable]) -> bool:
    """Return True if the scheduling order can explain the new victims. It is assumed to trade one for up to two."""
    return 0 < len(after - before) <= 2 * len(before - after)


def _find_shortfalls(side: ClusterView, key: FailureKey) -> Mapping[Key, Shortfall]:
    failure = failures_by_key(side.state).get(key)
    return side.shortfalls_after_failure(failure.nodes) if failure else {}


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
        template, nodes = state.templates[state.pod_template[pods[-1]]], state.pod_node[pods].tolist()
        slots, total = after.count(template)
        if total >= before.count(old.workloads[key].template if key in old.workloads else template)[1]:
            continue
        for node, count in Counter(nodes).items():
            if total - slots[node] < pods_on[node] and (2 * count >= len(pods) or template.priority > lowest):
                yield FailureKey(FailureKind.NODE, state.nodes[node].name)
