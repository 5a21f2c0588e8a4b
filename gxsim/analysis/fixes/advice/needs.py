"""Say what input would settle what a failure or a drain leaves undecided. Start with ``with_needs``.

These rows of the table ``fixes`` take no trial, so a report may ask for those of one block directly.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from gxsim.analysis.base.fix_table import Fix, FixRow, build_need, defer_fixes, list_fixes
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import Effect, Pauses
from gxsim.analysis.failures.outage.impact import Impact, is_route
from gxsim.analysis.failures.targets.assessment import Assessment
from gxsim.analysis.failures.targets.exception_entries import format_entry
from gxsim.analysis.failures.targets.exceptions import SUGGESTED_VALIDITY
from gxsim.analysis.failures.targets.judge import Status
from gxsim.analysis.failures.targets.proposals import OpenFinding, propose_exceptions
from gxsim.analysis.failures.targets.unknown_starts import UnknownStart
from gxsim.analysis.failures.targets.unseen import NO_ENDPOINT
from gxsim.analysis.fixes.advice.adviser import propose_for_impact
from gxsim.analysis.inputs.gap_needs import export_hint, group_gaps_by_need
from gxsim.analysis.inputs.gaps.unseen_workloads import UnseenWorkload
from gxsim.analysis.inputs.input_summary import InputSummary
from gxsim.loader.render.unrendered import UnrenderedCause
from gxsim.model.base.model_options import CORRECT_GRAPH
from gxsim.model.base.notes import Gap, GapReason
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.base.table import Table
from gxsim.model.k8s.snapshot_header import FORBIDDEN
from gxsim.util.grouping import group_by
from gxsim.util.sentences import Option, Sentence
from gxsim.util.units import listed

MAX_NAMED = 2
DECLARE_DEPENDENCIES = Sentence("Confirm or delete each possible dependency. ", CORRECT_GRAPH, ".")


class DependencyNeed(NamedTuple):
    """The *need* for the objects *names*, which are backends of routes if it *is_for_routes*, or else clients."""

    names: list[str]
    need: Fix
    is_for_routes: bool


def with_needs(
    fixes: Table[FixRow],
    beginning: InputSummary | None,
    assessment: Assessment | None,
    impacts: Iterable[Impact] = (),
    *,
    lacks_nodes: bool = False,
) -> Table[FixRow]:
    """Return *fixes*, followed by what the input lacks to judge the *impacts* and the targets of *assessment*."""

    def list_rows() -> list[Fix]:
        found = list_fixes(fixes)
        needs = list(_list_target_needs(assessment)) if assessment else []
        needs += group_store_needs(impacts, assessment).values()
        needs += [build_node_need(beginning)] if lacks_nodes else []
        gaps_by_need = group_gaps_by_need(beginning.with_portable_paths()) if beginning else {}
        for need, gaps in gaps_by_need.items():
            needs += [need] if not assessment or without_unseen(gaps, assessment) else []
        known = {(fix.label, fix.text) for fix in found}
        return [*found, *(need for need in needs if (need.label, need.text) not in known)]

    return defer_fixes(list_rows)


def _list_target_needs(assessment: Assessment) -> Iterator[Fix]:
    for _, needs in group_unseen_needs(assessment):
        yield from needs
    yield from list_backend_needs(assessment)
    yield from group_start_needs(assessment).values()
    yield from (dependency.need for dependency in list_dependency_needs(assessment))


def list_undecided(assessment: Assessment) -> list[UnseenWorkload]:
    """List the unseen workloads that no exception accepts."""
    return [outcome.workload for outcome in assessment.unseen if outcome.status is Status.UNDECIDED]


def without_unseen(gaps: Iterable[Gap], assessment: Assessment) -> list[Gap]:
    """Return those of *gaps* that are not only about undecided workloads, which have needs of their own."""
    unseen = {workload.ref for workload in list_undecided(assessment)}
    return [gap for gap in gaps if not (gap.objects and unseen.issuperset(gap.objects))]


def group_unseen_needs(assessment: Assessment) -> list[tuple[list[UnseenWorkload], list[Fix]]]:
    """Return each group of undecided workloads that the same step settles, with its rows."""
    groups = group_by(list_undecided(assessment), lambda workload: (workload.reason, workload.fix))
    return [(group, list(map(build_need, _list_steps(assessment, group)))) for group in groups.values()]


def _list_steps(assessment: Assessment, group: Sequence[UnseenWorkload]) -> Iterator[str]:
    reason, fix = group[0].reason, group[0].fix
    names = listed([workload.ref.with_kind for workload in group], MAX_NAMED)
    if reason is GapReason.SKIPPED_WORKLOAD:
        yield from (f"Correct {item.ref.with_kind} at {item.source}: {item.problem}." for item in group)
    elif reason is GapReason.PODS_NOT_IN_INPUT:
        yield f"Add a snapshot that has the pods of {names}, or {_describe_exception(assessment, group)}"
    elif fix == UnrenderedCause.NOT_CACHED.fix:
        yield f"To render {names}, {fix}."
    else:
        yield f"To render {names}, {fix}. Otherwise, {_describe_exception(assessment, group)}"


def _describe_exception(assessment: Assessment, workloads: Sequence[UnseenWorkload]) -> str:
    """Word the exception that accepts the first of *workloads*, as an entry to paste into a Suite."""
    first = workloads[0]
    gap, last_day = OpenFinding(str(first.ref), first.reason.value, "Reviewed"), assessment.judge.suite.day
    (exception,) = propose_exceptions(assessment.judge, (), [gap], last_day=str(last_day + SUGGESTED_VALIDITY))
    entry = format_entry(exception)
    if len(workloads) == 1:
        return f"accept it under exceptions in a Suite: {entry}"
    return f"accept each under exceptions in a Suite, as in {entry}"


def list_backend_needs(assessment: Assessment) -> list[Fix]:
    """Return the row for the backends that the input lacks, if there are any."""
    backends = assessment.absent_backends
    if not backends:
        return []
    subject, accepted = ("those backends", "each Service") if backends[1:] else ("that backend", backends[0].service)
    text = Sentence(f"Add {subject} with ", Option("-f"), f", or accept {accepted} in a Suite (rule {NO_ENDPOINT}).")
    return [build_need(text)]


def group_start_needs(assessment: Assessment) -> dict[UnknownStart, Fix]:
    """Return the first unknown start time that leaves a target undecided, with its row. None counts beside a miss."""
    if not assessment.applications_with(Status.VIOLATED):
        for judgement in assessment.unknown_starts.values():
            if judgement.fails and (start := judgement.unknown_start):
                return {start: build_need(start.fix)}
    return {}


def list_dependency_needs(assessment: Assessment) -> Iterator[DependencyNeed]:
    """Yield the needs of the targets that are undecided only because a dependency is unknown."""
    undecided = [item.impact for item in assessment.judgements if item.fails and not item.unknown_start]
    doubts = [impact for impact in undecided if impact.effect is Effect.AT_RISK]
    if not doubts or assessment.applications_with(Status.VIOLATED):
        return
    routes = [impact for impact in doubts if is_route(impact) and impact.is_preexisting]
    if backends := list(dict.fromkeys(str(impact.dependency) for impact in routes)):
        need = build_need(f"Add {listed(backends, MAX_NAMED)} to the input, or correct the route.")
        yield DependencyNeed(backends, need, is_for_routes=True)
    if clients := list(dict.fromkeys(impact.name for impact in doubts if impact not in routes)):
        yield DependencyNeed(clients, build_need(DECLARE_DEPENDENCIES), is_for_routes=False)


def group_store_needs(impacts: Iterable[Impact], assessment: Assessment | None) -> dict[ObjectRef, Fix]:
    """Return the annotation that settles each datastore whose failover is undecided."""
    needs = {}
    for impact in list_open_failovers(impacts, assessment):
        needs[impact.payload_as(Pauses).store] = build_need(str(propose_for_impact(impact)))
    return needs


def list_open_failovers(impacts: Iterable[Impact], assessment: Assessment | None) -> list[Impact]:
    """Return an impact for each datastore whose failover is undecided: the one with the most open settings."""
    undecided = [impact for impact in impacts if impact.verdict is Verdict.UNKNOWN]
    if assessment:
        undecided = [judgement.impact for judgement in assessment.judgements if judgement.verdict is Verdict.UNKNOWN]
    ranked = []
    for impact in undecided:
        if isinstance(pauses := impact.payload, Pauses) and pauses.question:
            ranked.append((len(pauses.question.values), pauses.store, impact))
    by_store = {store: impact for _, store, impact in sorted(ranked, key=lambda entry: entry[0])}
    return [by_store[store] for store in sorted(by_store)]


def build_node_need(beginning: InputSummary | None) -> Fix:
    """Say how to get the Nodes. The built-in role ``view`` covers none, so most developers must ask."""
    if beginning is None or are_nodes_forbidden(beginning):
        return build_need("Ask for a ClusterRole that may list nodes; the role view does not cover them.")
    return build_need(export_hint(beginning, ["Node"]))


def are_nodes_forbidden(beginning: InputSummary | None) -> bool:
    return beginning is not None and beginning.not_listed.get("Node") == FORBIDDEN
