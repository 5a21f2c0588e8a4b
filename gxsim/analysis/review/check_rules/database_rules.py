"""Findings of ``check`` and ``diff`` on Services that lead to several databases which do not share their data."""

from collections.abc import Iterator
from dataclasses import replace
from functools import partial

from gxsim.analysis.rbac.pod_groups import Place
from gxsim.analysis.review.base.change import Change, Side
from gxsim.analysis.review.base.inspection import Inspection
from gxsim.analysis.review.findings import ERROR, WARNING, Finding, key_of
from gxsim.simulation.dependencies.build import graph_of
from gxsim.simulation.dependencies.graph import SERVICE
from gxsim.simulation.dependencies.separate_databases import SeparateDatabases, separate_databases

RULE = "separate-databases"
SELECTOR = ("spec", "selector")


def database_findings(inspection: Inspection) -> Iterator[Finding]:
    """One for each such Service, at its selector."""
    for finding in map(_finding, _of(inspection.side)):
        yield inspection.located(finding, [Place(key_of(f"{SERVICE} {finding.object}"), SELECTOR)])


def new_database_findings(change: Change) -> Iterator[Finding]:
    """The same where the change makes it so, or adds databases: at the Service, or else at the replicas."""
    found = _of(change.new)
    before = {one.service: len(one.pods) for one in _of(change.old)} if found else {}
    for databases in found:
        count = before.get(databases.service, 0)
        if len(databases.pods) > count:
            finding = replace(_finding(databases), before=f"{count} databases" if count else "")
            edited = [key for key in finding.workloads if key in change.edits and finding.cause not in change.edits]
            yield replace(finding, cause=edited[0], path=("spec", "replicas")) if edited else finding


def _of(side: Side) -> list[SeparateDatabases]:
    model = side.placed.case.model
    return separate_databases(side.state, model, partial(graph_of, side.state, model))


def _finding(databases: SeparateDatabases) -> Finding:
    """An error where the Model states it; manifests alone do not show what was set up by hand."""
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
        else f"Replicate the databases behind {databases.service}, or declare their replicas in a Model",
        summary=databases.summary,
        cause=key_of(f"{SERVICE} {databases.service}"),
        path=SELECTOR,
        weight=float(databases.is_called),
        workloads=tuple(key_of(f"{one.kind} {one.key}") for one in databases.workloads),
    )
