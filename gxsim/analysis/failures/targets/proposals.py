"""Propose one narrow, bounded exception for each root cause. Every command does so with ``propose_exceptions``.

A proposal lists workloads rather than applications, so that it does not cover a client that joins the release later.
Its ``maxDowntime`` is today's downtime plus 20%, and at least a minute more. An estimate counts at its upper end.
"""

import glob
import math
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from datetime import date, timedelta
from typing import NamedTuple

from gxsim.analysis.failures.outage.impact import HOST, is_route
from gxsim.analysis.failures.targets.exceptions import takes_down
from gxsim.analysis.failures.targets.judge import ANY_FAILURE_RULE, Judge, Judgement, Status, list_rules
from gxsim.analysis.failures.targets.root_causes import Harm, JudgedFailure, RootCause, find_root_causes
from gxsim.model.base.notes import Gap, GapReason
from gxsim.model.base.object_ref import CLUSTER
from gxsim.model.spec.suite import DATA_LOSS, Accepted, Disruption
from gxsim.simulation.dependencies.graph import PATH, SERVICE
from gxsim.simulation.reasons import brief_text
from gxsim.util.grouping import group_by

MARGIN, MIN_MARGIN_S = 0.2, 60.0  # assumed: covers random start times and restart back-offs
INTENDED = "Intended"  # the reason of a proposal for which gxsim knows none
VALIDITY = timedelta(days=90)  # of a proposal for a standing risk
# The limits of the simulation, and PDBs, since most exports cannot show that there are none. Any other gap is closed
# by supplying the missing input.
ACCEPTABLE_GAPS = {
    GapReason.PODS_NOT_IN_INPUT: "its operator creates pods that are not simulated",
    GapReason.UNKNOWN_KIND: "it is unknown whether its operator creates pods",
    GapReason.UNKNOWN_CONTROLLER: "how its pods are replaced is not simulated",
    GapReason.UNKNOWN_QUORUM: "its quorum is unknown",
    GapReason.SPLIT_DATA: "its pods may not share their data",
    GapReason.EVICTION_WEBHOOK: "a webhook decides on its eviction",
    GapReason.UNKNOWN_MIGRATION: "the input does not show whether it can migrate",
    GapReason.DEVICE_CLAIMS: "its device claims are not simulated",
    GapReason.GANG_SCHEDULING: "its gang scheduling is not simulated",
    GapReason.UNKNOWN_SCHEDULER: "its scheduler is not in the input",
    GapReason.VPA_RECOMMENDATION: "the recommendation of its VPA is not simulated",
    GapReason.HPA_METRIC: "the metric of its HPA is not simulated",
    GapReason.MISSING_PDBS: "the input has no PDBs; delete this entry and export them if the cluster has any",
}


class OpenFinding(NamedTuple):
    """A finding, gap or root cause that an exception accepts by its *object* and *rule*."""

    object: str
    rule: str
    reason: str = INTENDED
    failure: Disruption | None = None
    downtime_s: float | None = None

    def accept(self, last_day: str) -> Accepted:
        """Return the exception that allows it, with a margin on its downtime, until *last_day*."""
        return Accepted(
            object=glob.escape(self.object),
            rule=self.rule,
            reason=self.reason,
            last_day=last_day,
            failure=str(self.failure or ""),
            max_downtime_s=_add_margin_s(self.downtime_s),
        )


def propose_exceptions(
    judge: Judge,
    failures: Iterable[JudgedFailure],
    findings: Iterable[OpenFinding] = (),
    *,
    last_day: str,
    is_open: Callable[[Judgement], bool] = lambda judgement: not judgement.is_settled,
    explain: Callable[[RootCause], str] = lambda cause: INTENDED,
) -> tuple[Accepted, ...]:
    """Return the exceptions that accept the open judgements of *failures*, and *findings*, until *last_day*.

    Each names a root cause and what it takes down today. It allows today's downtime plus a margin.
    """
    exceptions = []
    for cause in find_root_causes(judge, failures, is_open):
        downtime_s = None if cause.harm is Harm.DATA_LOSS else _find_longest_s(cause.judgements)
        root = OpenFinding(_name_cause(judge, cause), _choose_rule(cause), explain(cause), cause.failure, downtime_s)
        exceptions.append(_with_dependants(root.accept(last_day), judge, cause.dependants))
    return _merge([*exceptions, *(finding.accept(last_day) for finding in findings)])


def choose_last_day() -> str:
    """Return the last day of an exception for a standing risk that is proposed today."""
    return (date.today() + VALIDITY).isoformat()


def list_acceptable_gaps(gaps: Iterable[Gap]) -> Iterator[OpenFinding]:
    """Yield the objects of those *gaps* that no further input would close."""
    for gap in gaps:
        if gap.reason in ACCEPTABLE_GAPS:
            for ref in gap.objects or (CLUSTER,):
                yield OpenFinding(str(ref), gap.reason.value, ACCEPTABLE_GAPS[gap.reason])


def explain_cause(cause: RootCause, reasons: Mapping[str, str] | None = None) -> str:
    """Give the reason of the exception for *cause*. *reasons* has the known ones by object."""
    impact = cause.lead.impact
    reason = (reasons or {}).get(str(impact.root_object), "")
    if cause.harm is Harm.DATA_LOSS:
        return "it loses its data with its node"
    if not cause.own:
        return reason or "what depends on it misses a target"
    reason = reason or brief_text(impact.reason)
    if cause.harm is Harm.DOWN_NOW:
        return f"it is down without any failure: {reason}".removesuffix(": ")
    if cause.status is Status.MET:
        return "its downtime is so close to the target that timing decides"
    return reason if reason and impact.is_downtime else impact.effect.replace("_", " ")


def _choose_rule(cause: RootCause) -> str:
    """Return the usual rule for *cause*. An overload has its own, so that accepting it accepts no outage of a node."""
    if cause.harm is Harm.OVERLOAD and cause.failure is Disruption.NODE:
        return "overload"
    return list_rules(cause.lead)[0]


def _name_cause(judge: Judge, cause: RootCause) -> str:
    """Name the workload of *cause*, or only its Service if it has several pods and the others may stay up."""
    applications = judge.applications
    first, *others = {judgement.impact.root_object for judgement in cause.judgements}
    if first.kind == SERVICE and not others:
        workloads = [applications.find_workload(vertex) for vertex in applications.workloads(first)]
        if not all(workload and workload.replicas == 1 for workload in workloads):
            return str(first)
    return applications.names(cause.object)[0]


def _with_dependants(exception: Accepted, judge: Judge, dependants: Sequence[Judgement]) -> Accepted:
    """Add *dependants* to the ``takesDown`` of *exception*. A host is listed only if its backend does not cover it."""
    clients = {_name_dependant(judge, item) for item in dependants if not is_route(item.impact)}
    exception = replace(exception, takes_down=tuple(sorted(clients)))
    hosts = set()
    for host in (item for item in dependants if is_route(item.impact)):
        names = judge.list_accepting_names(host)
        has_backend = host.impact.is_downtime and exception.object in map(glob.escape, names)
        if not (has_backend or takes_down(exception, names)):
            hosts.add(_name_dependant(judge, host))
    return replace(exception, takes_down=(*exception.takes_down, *sorted(hosts)))


def _name_dependant(judge: Judge, judgement: Judgement) -> str:
    """Name a workload rather than its application, so that a client that joins the same release is not covered."""
    ref = judgement.impact.object
    workloads = judge.applications.workloads(ref)
    if ref.kind == HOST:
        name = ref.name.partition("/")[0]
    elif ref.kind == PATH:
        name = judgement.application.selector
    elif len(workloads) == 1:
        name = workloads[0].key
    else:
        name = judge.applications.names(ref)[0]
    return glob.escape(name)


def _find_longest_s(judgements: Iterable[Judgement]) -> float:
    """Return the longest downtime of *judgements*; inf if one of them lasts until repair or for an unknown time."""
    return max(
        math.inf if item.downtime_s is None else item.downtime_s + item.impact.estimate_margin_s for item in judgements
    )


def _add_margin_s(downtime_s: float | None) -> float | None:
    """Return *downtime_s* with a margin, in whole minutes. No downtime stays 0, and a permanent one has no limit."""
    if downtime_s is None or downtime_s == math.inf:
        return None
    if downtime_s == 0:
        return 0.0
    return 60.0 * math.ceil((downtime_s + max(MIN_MARGIN_S, MARGIN * downtime_s)) / 60)


def _merge(exceptions: Iterable[Accepted]) -> tuple[Accepted, ...]:
    """Keep one exception for each object, rule and failure. Lost data has one for all its failures.

    Beside a longer limit, harm without a duration needs a limit of 0, which it gets under the general rule.
    """
    groups = group_by(exceptions, lambda item: (item.object, item.rule, "" if item.rule == DATA_LOSS else item.failure))
    merged = []
    for _, group in sorted(groups.items()):
        widest = max(group, key=lambda item: math.inf if item.max_downtime_s is None else item.max_downtime_s)
        dependants = dict.fromkeys(name for exception in group for name in exception.takes_down)
        failure = widest.failure if all(exception.failure == widest.failure for exception in group) else ""
        merged.append(replace(widest, failure=failure, takes_down=tuple(dependants)))
        untimed = [exception for exception in group if exception.max_downtime_s == 0]
        if untimed and widest.max_downtime_s:
            merged.append(replace(untimed[0], rule=ANY_FAILURE_RULE, takes_down=()))
    return tuple(merged)
