"""Check capacity for pods that do not run now, such as those of CronJobs and HPAs, before and after a change."""

from collections.abc import Iterator, Mapping
from dataclasses import replace
from functools import cached_property

from gxsim.analysis.capacity.peak import PeakHpaRow
from gxsim.analysis.fit.checker import reschedule_stranded_pods
from gxsim.analysis.fit.outcomes import pending_reason
from gxsim.analysis.fit.placement.place import BATCH_KINDS, Placed
from gxsim.kube.controllers.admission.admission import Admission, AdmissionError
from gxsim.kube.controllers.volume.immediate_claims import bind_immediately
from gxsim.kube.scheduler import Framework, SchedulerProfile, trial_state
from gxsim.kube.state import NO_OWNER, ClusterState, pod_top_owners
from gxsim.simulation.reasons import brief_text
from gxsim.util.units import counted
lazy from gxsim.analysis.capacity.peak import Peak, scale_to_peak


class FuturePods:
    """Whether pods that will be created later fit beside the pods of a placement."""

    def __init__(self, placed: Placed):
        self._profile = placed.case.profile
        self._state = reschedule_stranded_pods(placed.state, self._profile)

    @cached_property
    def peak(self) -> Peak:
        """The cluster with every HPA at maxReplicas, plus rollout surge and Job pods."""
        return scale_to_peak(self._state, self._profile)

    @cached_property
    def pending_reasons(self) -> dict[str, str]:
        """The result of ``explain_next_pods``."""
        return explain_next_pods(self._state, self._profile)

    def describe_regressions(self, changed: FuturePods) -> Iterator[str]:
        """Describe each future pod or HPA maximum that fits in this cluster but not in the *changed* one."""
        yield from describe_lost_capacity(self.pending_reasons, changed.pending_reasons)
        yield from self.describe_capped_hpas(changed)

    def describe_capped_hpas(self, changed: FuturePods) -> list[str]:
        """Describe each HPA that can reach its maxReplicas in this cluster but not in the *changed* one."""
        hpas = self._hpas_with_less_capacity(changed)
        return [_describe_hpa_regression(old, new) for old, new in hpas if not old.limited_by]

    def caveats(self, changed: FuturePods) -> Iterator[str]:
        """Describe a minor regression in *changed*: an HPA with less capacity, or more Pending pods at peak."""
        if rows := self._hpas_with_less_capacity(changed):
            yield _describe_hpa_regression(*rows[0]) + (f" ({len(rows)} HPAs are affected)" if rows[1:] else "")
        elif (increase := changed.peak.pending - self.peak.pending) > 0:
            yield f"if all rollouts and Jobs run at once, no node fits {counted(increase, 'more pod')}"

    def _hpas_with_less_capacity(self, changed: FuturePods) -> list[tuple[PeakHpaRow, PeakHpaRow]]:
        """Return the old and new table row of each HPA for which fewer pods fit in the *changed* cluster."""
        old = {row.autoscaler: row for row in self.peak.autoscalers.records()}
        pairs = ((old.get(row.autoscaler, row), row) for row in changed.peak.autoscalers.records())
        return [(old_row, row) for old_row, row in pairs if row.fit < old_row.fit]


def explain_next_pods(state: ClusterState, profile: SchedulerProfile) -> dict[str, str]:
    """Return why one pod of each idle Job, CronJob and Deployment would not fit, or an empty string if it would."""
    state, reasons = trial_state(state), dict[str, str]()
    admission, framework = Admission(state), Framework(state, replace(profile, preemption=False))
    running = set(pod_top_owners(state)[state.pod_active].tolist())
    for row, owner in enumerate(state.owners):
        is_idle = row not in running and owner.parent == NO_OWNER and not owner.deleted
        if not is_idle or owner.kind not in (*BATCH_KINDS, "Deployment") or owner.workload.finished:
            continue
        try:
            pod = admission.create_pod(state, f"{owner.name}-later", owner.template, now=0.0, owner=row)
        except AdmissionError:  # different nodes would not change this
            continue
        if owner.template.ephemeral_volumes:
            bind_immediately(state)
        reasons[f"{owner.kind} {owner.key}"] = brief_text(pending_reason(framework.decide(pod)))
        state.delete(pod)
    return reasons


def describe_lost_capacity(before: Mapping[str, str], after: Mapping[str, str]) -> Iterator[str]:
    """Describe each idle workload whose next pod fits only *before* a change, given ``explain_next_pods`` of both."""
    for name, why in after.items():
        if why and before.get(name) == "":
            yield f"the next pod of {name} fits no node ({why})"


def _describe_hpa_regression(old: PeakHpaRow, new: PeakHpaRow) -> str:
    capacity = f"{new.fit} of its {new.max_replicas} pods instead of {old.fit}"
    return f"HPA {new.autoscaler} has capacity for {capacity}"
