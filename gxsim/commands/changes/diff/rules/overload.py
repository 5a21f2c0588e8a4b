"""Report the limits that a change exhausts: CPU, memory, workers, connections and ledger stages."""

import math
from collections.abc import Iterator

import numpy as np

from gxsim.analysis.base.assumed_load import find_assumed_load
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.overloads import judge_overload
from gxsim.analysis.fit.utilisation.meter import LoadMeter, has_load
from gxsim.analysis.fit.utilisation.reasons import describe_shortage, scaling_blocker
from gxsim.analysis.fit.utilisation.table import Limit, Load, Pods
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.commands.changes.diff.rules.unready_pods import propose_for_quota
from gxsim.commands.changes.review.base.change import ClusterView, ReviewedChange
from gxsim.commands.changes.review.findings import ERROR, WARNING, Finding, qualified_name
from gxsim.kube.controllers.hpa.steady_state import find_steady_states
from gxsim.simulation.reasons import Reason, ReasonCode
from gxsim.simulation.results.overloads import FULL, WORSE, Resource, Shortage
from gxsim.util.units import human_duration

RULE = "overload"


def overload_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Report new overloads as errors, and warn of those during the rollout."""
    if not has_load(change.new.placed.case.model, change.new.state):
        return
    yield from _rollout_findings(change)
    if change.is_restart:
        return
    new = _SettledLoad(change, change.new)
    saturation = new.utilisation.saturation
    rows = sorted(np.flatnonzero(saturation > FULL).tolist(), key=lambda row: -saturation[row])
    earlier, reported = _SettledLoad(change, change.old).saturation_by_limit if rows else {}, set()
    for row in rows:
        limit, shortage = new.meter.limits[row], new.meter.explain(new.utilisation, row)
        key = limit.object.kind, limit.object.namespace, limit.object.name
        before = earlier.get((qualified_name(change.old_key(key)), limit.resource, _find_place(limit)), 0.0)
        if _is_worse(before, saturation[row]) and key not in reported:
            reported.add(key)
            blockers = new.find_blockers(shortage, row)
            why = describe_shortage(new.meter, new.utilisation, row).also(*blockers)
            is_uncertain = any(blocker.code is ReasonCode.HPA_METRIC_UNKNOWN for blocker in blockers)
            severity, text = (WARNING, "overloaded unless its HPA adds pods") if is_uncertain else (ERROR, "overloaded")
            if shortage.has_unknown_processes:
                severity, text = WARNING, "overloaded unless it has enough processes"
            if not shortage.resource.is_cpu:
                text += f"; limited by {shortage.resource.noun}"
            fix: Proposal | str = change.new.propose_fix(shortage.with_blockers(blockers))
            if any(blocker.code is ReasonCode.PODS_DO_NOT_START for blocker in blockers):
                fix = propose_for_quota(change, key) or fix
            yield _finding(change, shortage, severity, (before, float(saturation[row])), text=text, why=why, fix=fix)


def _find_place(limit: Limit) -> str:
    """Return what tells *limit* from others of its object. A channel has one, whichever stage is the slowest."""
    return "" if limit.resource is Resource.LEDGER else limit.place


def _rollout_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Warn of the workloads that are overloaded for a time while the change is applied."""
    overloads = (overload for find in change.rollout.overload_finders for overload in find())
    passing = [overload for overload in overloads if overload.duration_s < math.inf and not overload.was_overloaded]
    longest = {overload.workload: overload for overload in sorted(passing, key=lambda overload: overload.longest_s)}
    for workload, overload in longest.items():
        if judge_overload(overload) is not Verdict.OK:
            text = f"overloaded for {human_duration(round(overload.duration_s))} during the change"
            fix = Proposal(Remedy.SLOWER_ROLLOUT, str(workload))
            yield _finding(
                change, overload.cause, WARNING, (0.0, overload.saturation), text=text, why=overload.reason, fix=fix
            )


def _is_worse(before: float, after: float) -> bool:
    return after > (FULL if before <= FULL else WORSE * before)


def _finding(
    change: ReviewedChange,
    shortage: Shortage,
    severity: str,
    saturations: tuple[float, float],
    *,
    text: str,
    why: Reason,
    fix: Proposal | str,
) -> Finding:
    key, subject = (shortage.object.kind, shortage.object.namespace, shortage.object.name), shortage.subject
    before, after = (f"{saturation:.0%}" if 0 < saturation < math.inf else "" for saturation in saturations)
    summary = f"{qualified_name(key)}: {text}"
    if shortage.resource.is_cpu:
        summary += f"; demand is {after} of its CPU"
    return Finding.on(
        key,
        RULE,
        severity,
        text,
        before=before,
        after=after,
        summary=summary,
        why=why,
        workloads=((subject.kind, subject.namespace, subject.name),) if shortage.workload else (),
        weight=saturations[1] if after else 1.0,
        effect=Verdict.DEGRADED,
        fix=fix,
        assumption=find_assumed_load(change.new.placed.case.model).find_for_shortage(shortage),
        has_unknown_processes=shortage.has_unknown_processes,
    )


class _SettledLoad:
    """The utilisation on one *side* of *change*, once its HPAs have added the pods that they still want."""

    def __init__(self, change: ReviewedChange, side: ClusterView):
        state, case = side.state, side.placed.case
        node_memory = change.changes_load and not change.has_assumed_nodes  # Other rules cover today's memory.
        self.meter = LoadMeter(case.model, state, case.began_unix_s, node_memory=node_memory)
        if change.has_assumed_nodes:
            self.meter.cpu.capacity[:] = np.inf
        demand = self.meter.demand
        self._steady = find_steady_states(state.cluster, demand, case.model.control_plane)
        pod_shares = np.ones(len(demand))
        for key, steady in self._steady.items():
            if (row := demand.rows.get(key)) is not None and steady.replicas:
                pod_shares[row] = min(demand.entries[row].workload.replicas / steady.replicas, 1.0)
        is_ready = state.pod_active & state.pod_ready
        self.utilisation = self.meter.measure(Pods(state.pod_node, is_ready, is_ready), Load(pod_shares=pod_shares))

    @property
    def saturation_by_limit(self) -> dict[tuple[str, Resource, str], float]:
        keys = ((str(limit.object), limit.resource, _find_place(limit)) for limit in self.meter.limits)
        return dict(zip(keys, self.utilisation.saturation.tolist(), strict=True))

    def find_blockers(self, shortage: Shortage, row: int) -> list[Reason]:
        """List what keeps more pods or more CPU from ending the *shortage* in *row*."""
        workload = shortage.workload
        if workload is None or shortage.resource is Resource.NODE_MEMORY:
            return []
        all_serve = shortage.shares_work and (shortage.resource.is_cpu or workload.kind == "Deployment")
        missing = workload.replicas - self.utilisation.pods[row] if all_serve else 0
        blockers = [Reason(ReasonCode.PODS_DO_NOT_START, details={"pods": int(missing)})] if missing > 0 else []
        blockers += [Reason(ReasonCode.NO_IDLE_CPU)] if shortage.is_node_bound else []
        replicas = max(workload.replicas, self._steady[workload.key].replicas if workload.key in self._steady else 0)
        scaling = scaling_blocker(shortage, self.meter.demand, replicas, is_only_cause=not blockers)
        return [*blockers, scaling] if scaling else blockers
