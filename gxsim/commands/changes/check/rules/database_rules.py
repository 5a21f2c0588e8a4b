"""Report Services that balance across databases which do not share their data, for ``check`` and ``diff``."""

from collections.abc import Iterator
from dataclasses import replace
from functools import partial

from gxsim.commands.changes.review.base.change import ClusterView, ReviewedChange
from gxsim.commands.changes.review.base.inspection import Inspection
from gxsim.commands.changes.review.findings import ERROR, WARNING, Finding, parse_key
from gxsim.model.base.model_options import ADD_REPLICAS
from gxsim.simulation.dependencies.build import get_graph
from gxsim.simulation.dependencies.graph import SERVICE
from gxsim.simulation.dependencies.separate_databases import SeparateDatabases, find_separate_databases
from gxsim.util.sentences import Sentence

SEPARATE_DATABASES = "separate-databases"


def database_findings(inspection: Inspection) -> Iterator[Finding]:
    """Report each Service that selects several unreplicated databases, at its selector."""
    for databases in _find_separate_databases(inspection.side):
        yield inspection.with_cause_location(_separate_databases_finding(databases))


def new_database_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Report Services that select more unreplicated databases than before, at the edited Service or replica count."""
    current = _find_separate_databases(change.new)
    before = (
        {previous.service: len(previous.pods) for previous in _find_separate_databases(change.old)} if current else {}
    )
    for databases in current:
        count = before.get(databases.service, 0)
        if len(databases.pods) > count:
            finding = replace(_separate_databases_finding(databases), before=f"{count} databases" if count else "")
            edited = [key for key in finding.workloads if key in change.edits and finding.cause not in change.edits]
            yield replace(finding, cause=edited[0], path=("spec", "replicas")) if edited else finding


def _find_separate_databases(side: ClusterView) -> list[SeparateDatabases]:
    model = side.placed.case.model
    return find_separate_databases(side.state, model, partial(get_graph, side.state, model))


def _separate_databases_finding(databases: SeparateDatabases) -> Finding:
    """Build the finding. It is an error only if the Model confirms it, because manifests omit manual setup."""
    problem = f"{len(databases.pods)} databases do not share their data"
    fix = Sentence(f"Replicate the databases behind {databases.service}, or declare their replicas: ", ADD_REPLICAS)
    return Finding.on(
        parse_key(f"{SERVICE} {databases.service}"),
        SEPARATE_DATABASES,
        ERROR if databases.is_stated else WARNING,
        f"the Service's {problem}: {databases.effect}",
        after=f"{len(databases.pods)} databases",
        problem=problem,
        fix="" if databases.is_stated else fix,
        summary=databases.summary,
        path=("spec", "selector"),
        weight=float(databases.is_called),
        workloads=tuple(parse_key(f"{workload.kind} {workload.key}") for workload in databases.workloads),
    )
