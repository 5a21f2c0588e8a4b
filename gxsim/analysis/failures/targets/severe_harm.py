"""Decide which harm is severe. The gates ``drain``, ``whatif`` and ``diff`` fail on it by default.

Harm is severe if waiting does not undo it: data is gone, something stays down until a person acts, or a release never
finishes. ``gxsim drain n1 && kubectl drain n1`` must stop before that. Caches and scratch files do not count, and
neither does harm that was there before or that rests on an inferred dependency.
"""

from collections.abc import Iterable
from enum import IntEnum
from typing import NamedTuple

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.analysis.failures.targets.judge import Judgement
from gxsim.kube.datastores.catalog import has_valuable_data
from gxsim.kube.kubelet.node_local_data import can_restore_data, data_directories, empty_dirs, has_host_path_pv
from gxsim.kube.state import NO_OWNER, ClusterState, pod_top_owner, pod_workload_key
from gxsim.simulation.reasons.broken_components import blames_stopped_component

# With these effects, it depends on the pod whether the files matter.
FILE_EFFECTS = (Effect.STARTS_EMPTY, Effect.LEAVES_FILES, Effect.POD_DELETED)


class SevereHarm(IntEnum):
    """A harm that fails a gate by default. Larger is worse."""

    STALLED_RELEASE = 1  # also an evicted pod that a broken control plane does not replace
    ENDLESS_OUTAGE = 2  # also one that lasts until a node is uncordoned, or a store is unsealed
    LOST_DATA = 3  # of a persistent volume, or of a datastore on any volume

    @property
    def verdict(self) -> Verdict:
        """The verdict on a change that does this harm."""
        if self is SevereHarm.LOST_DATA:
            return Verdict.DATA_LOSS
        return Verdict.PERMANENT_OUTAGE if self is SevereHarm.ENDLESS_OUTAGE else Verdict.DEGRADED


class SevereImpact(NamedTuple):
    """An *impact*, and the *harm* that makes it severe."""

    harm: SevereHarm
    impact: Impact


def classify_severe_harm(state: ClusterState, impact: Impact) -> SevereHarm | None:
    """Return the severe harm that *impact* does to the cluster in *state*, or None if it is a lesser one."""
    if impact.verdict is Verdict.OK:
        return None
    if impact.effect is Effect.DATA_LOST or (impact.effect in FILE_EFFECTS and _loses_only_copy(state, impact)):
        return SevereHarm.LOST_DATA
    may_stay_down = impact.effect is Effect.MAY_GO_DOWN and impact.is_permanent and not impact.is_background
    if impact.verdict is Verdict.PERMANENT_OUTAGE or may_stay_down:
        return SevereHarm.ENDLESS_OUTAGE
    is_not_replaced = impact.missing_pods and blames_stopped_component(impact.reason)
    return SevereHarm.STALLED_RELEASE if is_not_replaced else None


def find_severe_impacts(state: ClusterState, judgements: Iterable[Judgement]) -> list[SevereImpact]:
    """List the severe impacts among *judgements* that no target or exception allows, worst first."""
    severe = []
    for judgement in judgements:
        harm = None if judgement.is_settled else classify_severe_harm(state, judgement.impact)
        if harm:
            severe.append(SevereImpact(harm, judgement.impact))
    return sorted(severe, key=lambda item: -item.harm)


def _loses_only_copy(state: ClusterState, impact: Impact) -> bool:
    """Return True if the files of *impact* are those of a datastore or of a PV, and no replica has them."""
    pod = next((pod for pod in state.bound_pods().tolist() if pod_workload_key(state, pod) == impact.name), None)
    if pod is None:
        return False
    template = state.template_of(pod)
    if impact.effect is Effect.STARTS_EMPTY:  # a replica or a cache does not have this effect
        return _is_store(state, pod)
    if can_restore_data(state, pod, state.pod_active & state.pod_ready):
        return False
    if impact.effect is Effect.POD_DELETED:
        return _is_store(state, pod) and bool(data_directories(state, pod, empty_dirs(state, pod)))
    # Beside a PVC, a datastore's hostPath holds something else, such as backups.
    return has_host_path_pv(state, pod) or (_is_store(state, pod) and not template.persistent_claims)


def _is_store(state: ClusterState, pod: int) -> bool:
    row = pod_top_owner(state, pod)
    if row == NO_OWNER:
        return has_valuable_data(state.template_of(pod), state.pod_names[pod], replicas=1)
    return has_valuable_data(state.template_of(pod), state.owners[row].name, state.owners[row].replicas)
