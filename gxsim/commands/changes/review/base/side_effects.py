"""Report what a failure does besides outages, such as lost data, memory pressure, overloads and failed Jobs."""

from collections.abc import Iterable

from gxsim.analysis.base.assumed_load import find_assumed_load
from gxsim.analysis.base.runs.failures import FailureKind
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.damage import Damage
from gxsim.analysis.failures.outage.effects import Effect, FailedPod, Meaning, Overloaded
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.analysis.failures.targets.judge import Judge, disruption_of
from gxsim.analysis.failures.targets.suite import Suite
from gxsim.analysis.fit.placement.required_quotas import find_failover_quotas
from gxsim.analysis.fixes.remediation.causes import NodeOutOfMemory
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.fixes.remediation.unblock import propose_quota_limits
from gxsim.analysis.inputs.gaps.assumed_cluster import has_assumed_nodes
from gxsim.commands.changes.review.base.change import ClusterView
from gxsim.commands.changes.review.base.measurements import describe_cap_fix, find_load_caps
from gxsim.commands.changes.review.findings import WARNING, Finding
from gxsim.model.spec.suite import DATA_LOSS

# For the title of a block, which may have several subjects. The phrases of the effects suit only one.
PROBLEMS = {
    Effect.OVERLOADED: "overloaded",
    Effect.OUT_OF_MEMORY: "out of memory",
    Effect.POD_DELETED: "not recreated",
    Effect.JOB_FAILS: "a failed Job",
    Effect.STARTS_EMPTY: "data loss",
    Effect.LEAVES_FILES: "data left in a hostPath",
}


def select_side_effects(side: ClusterView, impacts: Iterable[Impact]) -> list[Impact]:
    """Return those of *impacts* that are no outage and deserve a finding. Lost files count only for a datastore."""
    harmful = (impact for impact in impacts if impact.is_side_effect and impact.verdict is not Verdict.OK)
    noticed = [impact for impact in harmful if impact.counts_as is not Meaning.LOST_REDUNDANCY]
    judgements = Judge(Suite(), side.classifier).judge(noticed, None)
    return [entry.impact for entry in judgements if entry.loses_data or not entry.impact.loses_files]


def side_effect_finding(side: ClusterView, damage: Damage, impact: Impact) -> Finding:
    """Build the warning on *impact*, a side effect in *damage*."""
    failure, phrase = damage.failure.key, impact.effect.kind.phrase
    problem = PROBLEMS.get(impact.effect, phrase)
    is_assumed = has_assumed_nodes(side.state.cluster)
    label = f"one {failure.kind}" if is_assumed else failure.label
    rule, after = f"{failure.kind}-loss", impact.effect.value.replace("_", " ")
    fix: Proposal | str = ""
    assumption = None
    if impact.loses_files:
        rule = DATA_LOSS
    elif isinstance(impact.payload, Overloaded):
        overload = impact.payload.overload
        rule, after, fix = "overload", f"{overload.saturation:.0%}", side.propose_fix(overload.cause)
        if fix.remedy is Remedy.MAX_REPLICAS and (cap := find_load_caps(side).get(impact.vertex)):
            fix = describe_cap_fix(side, cap)
        elif fix.remedy is Remedy.QUOTA:
            fix = _propose_quota(side, damage, overload.cause.subject.namespace) or fix
        assumption = find_assumed_load(side.placed.case.model).find_for_shortage(overload.cause)
        if overload.cause.has_unknown_processes:
            phrase = problem = "may be overloaded"
    elif impact.effect is Effect.OUT_OF_MEMORY:
        fix = side.propose_fix(NodeOutOfMemory())
    elif impact.effect is Effect.JOB_FAILS:
        fix = f"Let {impact.name} retry a lost pod: review its {impact.reason}"
    elif isinstance(impact.payload, FailedPod) and impact.payload.controller_kind:  # its owner may retry it
        phrase = problem = "may not be recreated"
        fix = "Check that the software which starts this pod also retries it"
    elif impact.effect is Effect.POD_DELETED:
        fix = f"Run {impact.name} as a Job, which retries a lost pod"
    return Finding.on(
        impact.vertex,
        rule,
        WARNING,
        f"it {phrase} if {label} fails",
        after=after,
        summary=f"{impact.name} {phrase} if {label} fails",
        problem=f"{problem} after a {failure.kind} failure",
        why=impact.reason,
        fix=fix,
        assumption=assumption,
        failed_node=failure.name if failure.kind == FailureKind.NODE and not is_assumed else "",
        workloads=(impact.vertex,),
        impacts=(impact,),
        failure=disruption_of(failure.kind),
    )


def _propose_quota(side: ClusterView, damage: Damage, namespace: str) -> Proposal | None:
    """Return the limits that admit the replacement pods of *namespace* in *damage*, and after any node failure."""
    failures = [damage.failure.nodes, *([node] for node in range(len(side.state.nodes)))]
    limits = find_failover_quotas(side.state, namespace, failures)
    return propose_quota_limits(limits) if limits else None
