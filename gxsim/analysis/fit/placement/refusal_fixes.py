"""Advise on pods that admission rejects, and on Pending pods for which no pool adds a node. Nothing here is tried."""

from collections import defaultdict
from collections.abc import Iterable, Iterator

from gxsim.analysis.base.fix_table import Fix, Label
from gxsim.analysis.fit.placement.admission_denials import describe_quota_fix
from gxsim.analysis.fit.placement.required_quotas import RequiredQuotas
from gxsim.analysis.inputs.input_summary import RejectedPodsRow
from gxsim.model.base.table import Table
from gxsim.model.k8s.denial import (
    LIMIT_RANGE,
    OPERATOR,
    POD_SECURITY,
    QUOTA_EXCEEDED,
    QUOTA_UNSPECIFIED,
    TERMINATING,
    WEBHOOK,
    Denial,
)
from gxsim.model.k8s.names import namespace_in
from gxsim.model.k8s.node_pool import RefusalCause
from gxsim.simulation.reasons.pools import refusal_remedy
from gxsim.simulation.results.node_pools import PoolRefusalRow
from gxsim.util.units import listed

MAX_NAMES = 2
REMEDIES = {  # {} stands for the quota, LimitRange, level or webhook, whose name may be unknown
    QUOTA_EXCEEDED: "raise ResourceQuota {}",
    QUOTA_UNSPECIFIED: "set the requests and limits that ResourceQuota {} requires",
    LIMIT_RANGE: "bring the requests and limits within LimitRange {}",
    POD_SECURITY: "meet the Pod Security level {}",
    TERMINATING: "wait until the namespace is deleted, and create it again",
    WEBHOOK: "restore the backend of webhook {}",
    OPERATOR: "restore the operator",
}


def advise_on_rejections(rejected: Iterable[RejectedPodsRow], required: RequiredQuotas | None = None) -> Iterator[Fix]:
    """Yield advice for each exceeded quota and each other cause, from rows of the table ``refused``.

    Its subjects are the keys of the workloads.
    """
    resources, behind_quota = defaultdict[str, set[str]](set), defaultdict[str, list[str]](list)
    by_remedy = defaultdict[str, list[str]](list)
    for entry in rejected:
        denial, workload = entry.why.denial, entry.workload
        if denial and denial.exceeded_quota and denial.resources:
            quota = f"{namespace_in(workload)}/{denial.exceeded_quota}"
            resources[quota].update(denial.resources)
            behind_quota[quota].append(workload)
        else:
            by_remedy[_describe_remedy(denial)].append(workload)
    by_text = defaultdict[str, list[str]](list)  # One sentence may raise all quotas of a namespace.
    for quota, names in resources.items():
        by_text[describe_quota_fix(quota, names, required)] += behind_quota[quota]
    for text, workloads in by_text.items():
        yield Fix(Label.TO_DO, f"{text}.", tuple(workloads))
    for remedy, workloads in by_remedy.items():
        yield Fix(Label.TO_DO, f"For {listed(workloads, MAX_NAMES)}, {remedy}.", tuple(workloads))


def _describe_remedy(denial: Denial | None) -> str:
    """Return an imperative clause on what ends *denial*."""
    if denial and denial.missing_priority_class:
        return f"create PriorityClass {denial.missing_priority_class}, or correct priorityClassName"
    if denial and denial.pod_field:
        return f"create the object that {denial.pod_field} names, or correct that field"
    if denial and denial.rule == POD_SECURITY and denial.advice:
        return f"change the pod template: {denial.advice}"
    if denial and denial.rule == WEBHOOK and denial.advice:
        return denial.advice
    if denial and denial.rule in REMEDIES:
        return " ".join(REMEDIES[denial.rule].format(denial.rule_name).split())
    return "correct what the API server's message names"


def list_decisive_refusals(refusals: Table[PoolRefusalRow] | None) -> list[PoolRefusalRow]:
    """Return the first row of ``pool_refusals`` for each workload, unless it only says that a pool is not scaled."""
    first: dict[str, PoolRefusalRow] = {}
    for entry in refusals.records() if refusals else ():
        if entry.cause != RefusalCause.FIXED_SIZE:
            first.setdefault(entry.workload, entry)
    return sorted(first.values(), key=lambda entry: -entry.pods)


def advise_on_pool_refusals(refusals: Table[PoolRefusalRow] | None) -> Iterator[Fix]:
    """Yield advice on the most relevant of the *refusals*. If that one is unknown, a known limit comes first.

    Its subjects are the keys of the workloads that the same pool refuses for the same cause.
    """
    rows = refusals.records() if refusals else []
    entries = list_decisive_refusals(refusals)[:1]
    if entries and entries[0].is_unknown:
        others = (entry for entry in rows if entry.workload == entries[0].workload)
        entries = [entry for entry in others if entry.cause == RefusalCause.AT_LIMIT][:1] + entries
    for entry in entries:
        if remedy := refusal_remedy(entry.why.details["refusal"]):
            alike = (other for other in rows if (other.cause, other.pool) == (entry.cause, entry.pool))
            workloads = tuple(dict.fromkeys(other.workload for other in alike))
            yield Fix(Label.NEEDS if entry.is_unknown else Label.TO_DO, remedy + ".", workloads)
