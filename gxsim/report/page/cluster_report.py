"""The parts that the pages of ``survive`` and ``drain`` share: heading, causes, applications, risks and capacity."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Any, NamedTuple

from gxsim.analysis.base.fix_table import Fix
from gxsim.analysis.failures.targets.applications import Application
from gxsim.analysis.failures.targets.assessment import Assessment
from gxsim.analysis.failures.targets.root_causes import Harm, RootCause
from gxsim.analysis.failures.targets.stakes import rank_causes
from gxsim.model.base.table import AnyTable
from gxsim.report.capacity.node_contents import UNUSABLE, NodeContents, collect_contents
from gxsim.report.common import document
from gxsim.report.common.answer import Answer
from gxsim.report.common.caveats import has_assumed_nodes
from gxsim.report.common.input_summary import answer_document
from gxsim.report.common.outline import build_outline
from gxsim.report.failures.applications import exceptions_grid
from gxsim.report.page.cause_picture import CausePicture
from gxsim.report.page.files import table_files
from gxsim.report.page.input_name import describe_snapshot_date, name_cluster
from gxsim.report.page.namespaces import list_namespaces
from gxsim.report.page.page_blocks import list_blocks, list_first_steps
from gxsim.report.page.templating import page_context, render_page, with_portable_paths
from gxsim.report.text.formatting import counted, duration
from gxsim.report.text.grid import Cell
from gxsim.util.output_record import DOCUMENT, PAGE
from gxsim.util.units import human_bytes

MAX_ROWS_IN_ALL = 5000  # of the tables behind all applications, or all nodes, which bounds the size of the page
MIN_ROWS, MAX_ROWS = 3, 30


class Finding(NamedTuple):
    """The *effect* of a *failure* on a *component* of an application."""

    component: str
    effect: str
    cause: str
    failure: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class ApplicationRow:
    """A row that opens to its ``findings`` and ``fixes``. One that ``is_minor`` is shown only on request.

    ``outcomes`` has a cell for each kind of failure, and ``planned`` the same once the plan is applied. A row that
    ``is_dependant`` is folded under the preceding one that is not, which counts its ``dependants``.
    """

    application: Application
    outcomes: Sequence[Cell]
    planned: Sequence[Cell] = ()
    planned_cause: str = ""
    cause: str = ""
    findings: Sequence[Finding] = ()
    fixes: Sequence[Fix] = ()
    target: Cell = Cell("")
    owners: Sequence[str] = ()
    loses_data: bool = False
    is_minor: bool = False
    is_dependant: bool = False
    dependants: int = 0


class Fullness(NamedTuple):
    """The pods on some nodes, their namespaces, and their CPU and memory requests as a percentage and as text."""

    name: str
    condition: str
    pods: int
    percents: Sequence[int]
    amounts: Sequence[str]
    namespaces: Sequence[str]


def render_report(
    template: str,
    answer: Answer,
    assessment: Assessment,
    rows: Sequence[ApplicationRow],
    picture: CausePicture | None = None,
    **context: Any,
) -> str:
    """Return the page of a *template* that extends ``cluster_report.html.j2``."""
    classifier = assessment.judge.classifier
    nodes = collect_contents(classifier.state).nodes
    has_sizes = all(node.offered for node in nodes)
    by_node = [_measure_fullness(node.name, [node], node.condition) for node in nodes if has_sizes]
    has_real_nodes = not has_assumed_nodes(answer.beginning)
    answer = with_portable_paths(answer)
    blocks = list_blocks(answer, classifier.model)
    return render_page(
        template,
        name=name_cluster(classifier.case),
        subtitle=[*_describe_input(assessment), counted(len(nodes), "node" if has_real_nodes else "assumed node")],
        picture=picture,
        first_steps=list_first_steps(blocks),
        blocks=blocks,
        list_namespaces=partial(list_namespaces, classifier.model),
        label_application=assessment.judge.applications.label,
        other_risks=build_outline(answer).risks.summarise_rest(),
        applications=fold_dependants(rows, rank_causes(assessment.judge, assessment.open_causes)),
        namespaces=sorted({row.application.namespace for row in rows} - {""}),
        max_findings=share_rows(sum(bool(row.findings) for row in rows)),
        has_real_nodes=has_real_nodes,
        has_suite=bool(assessment.judge.suite),
        exceptions=exceptions_grid(assessment),
        total=_measure_fullness("All Ready nodes", [node for node in nodes if node.condition not in UNUSABLE]),
        fullness=sorted(by_node, key=lambda node: -max(node.percents)),
        **page_context(answer),
        **context,
    )


def fold_dependants(rows: Sequence[ApplicationRow], causes: Sequence[RootCause]) -> list[ApplicationRow]:
    """Order *rows* like their *causes*. A dependant follows its worst cause, unless it goes down by itself too."""
    clients = {dependant.application for cause in causes for dependant in cause.dependants}
    remaining = {row.application: row for row in rows}
    leading: dict[Application, list[ApplicationRow]] = {}
    for cause in causes:
        if cause.harm is Harm.OVERLOAD and cause.application in clients:
            continue
        if cause.application in remaining and remaining[cause.application].findings:
            leading[cause.application] = [remaining.pop(cause.application)]
    for cause in causes:
        for dependant in cause.dependants if cause.application in leading else ():
            if not dependant.is_settled and dependant.application in remaining:
                row = remaining.pop(dependant.application)
                leading[cause.application].append(replace(row, is_dependant=True, is_minor=False))
    ordered = []
    for first, *dependants in leading.values():
        ordered += [replace(first, dependants=len(dependants), is_minor=False), *dependants]
    return [*ordered, *sorted(remaining.values(), key=lambda row: row.is_minor)]


def report_files(page: str, answer: Answer, tables: Mapping[str, AnyTable]) -> dict[str, str]:
    """Return the contents of report.html, result.json and tables/*.csv by file name."""
    return {PAGE: page, DOCUMENT: document.format_json(answer_document(answer)) + "\n"} | table_files(tables)


def share_rows(tables: int) -> int:
    """Return how many rows each of so many *tables* may show."""
    return min(MAX_ROWS, max(MIN_ROWS, MAX_ROWS_IN_ALL // max(1, tables)))


def _describe_input(assessment: Assessment) -> Iterator[str]:
    yield describe_snapshot_date(assessment.judge.classifier.case)
    if assessment.namespace:
        yield f"namespace {assessment.namespace} only"
    if default := assessment.judge.suite.default:
        yield f"default recovery target {duration(default.limit_s)}"
    elif not assessment.has_targets:
        yield "no recovery targets"


def _measure_fullness(name: str, nodes: Sequence[NodeContents], condition: str = "") -> Fullness:
    requested = [sum(node.requested(resource) for node in nodes) for resource in (0, 1)]
    allocatable = [sum(node.offered[resource] for node in nodes if node.offered) for resource in (0, 1)]
    percents = [round(100 * part / whole) if whole else 0 for part, whole in zip(requested, allocatable, strict=True)]
    amounts = [f"{allocatable[0] / 1000:g} CPU", human_bytes(allocatable[1])]
    pods = [block.namespace for node in nodes for block in node.blocks]
    return Fullness(name, condition, len(pods), percents, amounts, sorted(set(pods)))
