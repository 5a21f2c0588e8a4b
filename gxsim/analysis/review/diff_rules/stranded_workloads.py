"""Find failures after which a workload can no longer be rescheduled, even if the change does not edit it."""

from collections import Counter
from collections.abc import Collection, Iterator, Mapping

from gxsim.analysis.core.failures import Failure, FailureKey, FailureKind, failures_by_key
from gxsim.analysis.review.base.change import ClusterView
from gxsim.analysis.review.base.next_pod import FreeSlots
from gxsim.analysis.review.findings import Key
from gxsim.kube.state import PODS


def find_newly_stranding(old: ClusterView, new: ClusterView, crowded: Collection[str]) -> set[FailureKey]:
    """Return the failures that leave half or more of a workload Pending in *new* but not in *old*.

    Only those are tested whose pods have few alternatives, and the *crowded* nodes, whose failure leaves more pods
    Pending than before.
    """
    before, after = failures_by_key(old.state), failures_by_key(new.state)
    stranding = set()
    for key in {*_find_tight(old, new, after), *(FailureKey(FailureKind.NODE, name) for name in crowded)}:
        if (workloads := _stranded(new, after.get(key))) and workloads - _stranded(old, before.get(key)):
            stranding.add(key)
    return stranding


def _stranded(side: ClusterView, failure: Failure | None) -> set[Key]:
    """Return the workloads of which at least half the pods stay Pending after *failure*, preempted ones included."""
    pending = side.pending_after_failure(failure.nodes) if failure else Counter()
    return {key for key, pods in pending.items() if 2 * pods >= len(side.pods.get(key, ()))}


def _find_tight(old: ClusterView, new: ClusterView, failures: Mapping[FailureKey, Failure]) -> Iterator[FailureKey]:
    """Yield the *failures* that displace pods of a workload of which fewer extra pods fit than before.

    A node counts if fewer fit elsewhere than it has pods in all. A zone counts if the workload's own pods do not fit.
    """
    state, before, after = new.state, FreeSlots(old.state), FreeSlots(new.state)
    pods_on = state.requested[:, PODS].tolist()
    zones = {node: key for key, failure in failures.items() if key.kind == FailureKind.ZONE for node in failure.nodes}
    for key, pods in new.pods.items():
        if not pods or key[0] == "DaemonSet":
            continue
        template, nodes = state.templates[state.pod_template[pods[-1]]], state.pod_node[pods].tolist()
        slots, total = after.count(template)
        if total >= before.count(old.workloads[key].template if key in old.workloads else template)[1]:
            continue
        for node in nodes:
            if total - slots[node] < pods_on[node]:
                yield FailureKey(FailureKind.NODE, state.nodes[node].name)
        for zone, count in Counter(zones[node] for node in nodes if node in zones).items():
            members = list(failures[zone].nodes)
            if len(members) < len(state.nodes) and total - slots[members].sum() < count:
                yield zone
