"""Report Services that balance across databases which do not share their data, for ``check`` and ``diff``."""

from collections.abc import Iterator
from dataclasses import replace
from functools import partial

from gxsim.commands.changes.review.base.change import ClusterView, ReviewedChange
from gxsim.commands.changes.review.base.inspection import Inspection
from gxsim.commands.changes.review.findings import ERROR, WARNING, Finding, parse_key
from gxsim.loader.source_locations import ObjectField
from gxsim.model.base.model_options import ADD_REPLICAS
from gxsim.simulation.dependencies.build import get_graph
from gxsim.simulation.dependencies.graph import SERVICE
from gxsim.simulation.dependencies.separate_databases import SeparateDatabases, find_separate_databases
from gxsim.util.sentences import Sentence

RULE = "separate-databases"
SELECTOR_PATH = ("spec", "selector")


def database_findings(inspection: Inspection) -> Iterator[Finding]:
    """Report each Service that selects several unreplicated databases, at its selector."""
    for finding in map(_finding, _find_separate_databases(inspection.side)):
        yield inspection.with_location(finding, [ObjectField(parse_key(f"{SERVICE} {finding.object}"), SELECTOR_PATH)])


def new_database_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Report Services that select more unreplicated databases than before, at the edited Service or replica count."""
    current = _find_separate_databases(change.new)
    before = (
        {previous.service: len(previous.pods) for previous in _find_separate_databases(change.old)} if current else {}
    )
    for databases in current:
        count = before.get(databases.service, 0)
        if len(databases.pods) > count:
            finding = replace(_finding(databases), before=f"{count} databases" if count else "")
            edited = [key for key in finding.workloads if key in change.edits and finding.cause not in change.edits]
            yield replace(finding, cause=edited[0], path=("spec", "replicas")) if edited else finding


def _find_separate_databases(side: ClusterView) -> list[SeparateDatabases]:
    model = side.placed.case.model
    return find_separate_databases(side.state, model, partial(get_graph, side.state, model))


def _finding(databases: SeparateDatabases) -> Finding:
    """Build the finding. It is an error only if the Model confirms it, because manifests omit manual setup."""
    problem = f"{len(databases.pods)} databases do not share their data"
    return Finding(
        object=databases.service,
        rule=RULE,
        severity=ERROR if databases.is_stated else WARNING,
        before="",
        after=f"{len(databases.pods)} databases",
        message=f"the Service's {problem}: {databases.effect}",
        problem=problem,
        fix=""
        if databases.is_stated
        else Sentence(f"Replicate the databases behind {databases.service}, or declare their replicas: ", ADD_REPLICAS),
        summary=databases.summary,
        cause=parse_key(f"{SERVICE} {databases.service}"),
        path=SELECTOR_PATH,
        weight=float(databases.is_called),
        workloads=tuple(parse_key(f"{workload.kind} {workload.key}") for workload in databases.workloads),
    )
