"""Find failures after which a workload can no longer be rescheduled, even if the change does not edit it."""

from collections import Counter
from collections.abc import Iterator

from gxsim.analysis.core.failures import FailureKey, FailureKind, failures_by_key
from gxsim.analysis.review.base.change import ClusterView
from gxsim.analysis.review.base.next_pod import FreeSlots
from gxsim.analysis.review.findings import Key
from gxsim.kube.state import PODS


def is_newly_stranding(old: ClusterView, new: ClusterView, key: FailureKey) -> bool:
    """Return True if the failure *key* leaves half or more of a workload Pending in *new* but not in *old*."""
    workloads = _stranded(new, key)
    return bool(workloads and workloads - _stranded(old, key))


def _stranded(side: ClusterView, key: FailureKey) -> set[Key]:
    """Return the workloads of which at least half the pods stay Pending after the failure, preempted ones included."""
    failure = failures_by_key(side.state).get(key)
    pending = side.pending_after_failure(failure.nodes) if failure else Counter()
    return {workload for workload, pods in pending.items() if 2 * pods >= len(side.pods.get(workload, ()))}


def find_tight_failures(old: ClusterView, new: ClusterView) -> Iterator[FailureKey]:
    """Yield the failures that displace pods of a workload of which fewer extra pods fit than before.

    A node counts if fewer fit elsewhere than it has pods in all, and these are half the workload or can preempt. A zone
    counts if the workload's own pods do not fit.
    """
    state, before, after = new.state, FreeSlots(old.state), FreeSlots(new.state)
    pods_on, failures = state.requested[:, PODS].tolist(), new.failures
    lowest = min((template.priority for template in state.templates), default=0)
    zones = {node: key for key, failure in failures.items() if key.kind == FailureKind.ZONE for node in failure.nodes}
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
        for zone, count in Counter(zones[node] for node in nodes if node in zones).items():
            members = list(failures[zone].nodes)
            if len(members) < len(state.nodes) and total - slots[members].sum() < count:
                yield zone
