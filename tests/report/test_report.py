"""Text, tables, figures and files of the report of a run."""

import io
import json
import re
import subprocess
import sys
from dataclasses import replace
from html.parser import HTMLParser
from pathlib import Path
from xml.etree import ElementTree

import numpy as np
import pandas as pd
import pytest

from gxsim.analysis.base.runs.tables import TABLE_NAMES, RunTables
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.inputs.input_summary import summarise_input
from gxsim.analysis.questions.scenario.expectations import evaluate_expectations
from gxsim.analysis.questions.scenario.failure_headroom import HEADROOM
from gxsim.analysis.questions.scenario.impacts import with_impacts
from gxsim.analysis.questions.scenario.result import Result
from gxsim.commands.failures.run.report.details import run_details
from gxsim.commands.failures.run.report.expectations import describe_expectations
from gxsim.commands.failures.run.report.page.html import page_details, render
from gxsim.commands.failures.run.report.page.plots import charts, figure, svg
from gxsim.commands.failures.run.report.page.pods_over_time import (
    ANSWERING,
    ARRIVED,
    DEAD,
    DOWN,
    STARTING,
    WAITING,
    node_pods,
)
from gxsim.commands.failures.run.report.screen import run_answer
from gxsim.commands.failures.run.run import with_run_fixes
from gxsim.commands.report import write as writing
from gxsim.errors import ScenarioError
from gxsim.kube.state import (
    ENDPOINT_NOT_READY,
    ENDPOINT_READY,
    NO_ENDPOINT,
    PENDING,
    PHASE_RUNNING,
    READY,
    UNKNOWN,
    ClusterState,
    Owner,
)
from gxsim.kube.state.timeline import Timeline
from gxsim.loader.case import Case
from gxsim.model.base.table import Column, TableSchema
from gxsim.model.k8s.cluster import Claim, Cluster, Service, Unmodelled, Volume, Workload
from gxsim.model.k8s.metrics import Usage
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.selectors import LabelSelector, NodeSelector, NodeSelectorTerm, Requirement
from gxsim.model.spec.expectation import Expectation
from gxsim.model.spec.fault import Fault, FaultSelector
from gxsim.model.spec.model import Backup, ConsensusGroup, Model
from gxsim.model.spec.scenario import Scenario
from gxsim.report.charts.palette import LIGHT
from gxsim.report.charts.shapes import Area, Picture, Text, rectangle
from gxsim.report.charts.svg_picture import Frame, svg_element
from gxsim.report.charts.time_axis import TimeSpan, spans, ticks, visible_marks
from gxsim.report.common import document
from gxsim.report.common.document import csv_text
from gxsim.report.common.faults import describe_fault
from gxsim.report.page import files
from gxsim.report.text.formatting import counted, listed, percent, time_of_day
from gxsim.simulation.results.unrecovered import UNRECOVERED
from tests.support.answers import fix_of, grid_rows, outcomes, risks, screen
from tests.support.cases.network_policies import NODES, SHOP, written

GIB = 2**30
HORIZON_S = 7200.0
LOST_S, NOTICED_S, EVICTED_S, MOVED_S, BACK_S = 60.0, 110.0, 410.0, 415.0, 2400.0


def shop() -> Cluster:
    """Three nodes; a web Deployment of 3, a voting StatefulSet of 3 on node-local volumes, a bare pod's place."""
    amounts = {"cpu": 4000, "memory": 16 * GIB, "ephemeral-storage": 100 * GIB, "pods": 110}
    nodes = tuple(
        Node(name=f"node-{i}", labels={"kubernetes.io/hostname": f"node-{i}"}, allocatable=amounts, capacity=amounts)
        for i in range(3)
    )
    templates = {
        app: PodTemplate(
            namespace="shop",
            labels={"app": app.rstrip("012")},
            requests={"cpu": cpu, "memory": GIB},
            limits={"cpu": 2 * cpu, "memory": 2 * GIB},
            claims=claims,
        )
        for app, cpu, claims in (("web", 500, ()), *((f"db{i}", 1000, (f"data-db{i}-0",)) for i in range(3)))
    }
    workloads = [Workload(kind="Deployment", namespace="shop", name="web", template=templates["web"], replicas=3)]
    workloads += [
        Workload(kind="StatefulSet", namespace="shop", name=app, template=template)
        for app, template in templates.items()
        if app != "web"
    ]
    return Cluster(
        nodes=nodes,
        namespaces={"shop": {}},
        workloads=tuple(workloads),
        services=tuple(
            Service(namespace="shop", name=name, selector=_labels(**labels))
            for name, labels in (("web", {"app": "web"}), ("db", {"app": "db"}), ("one", {"app": "db", "x": "y"}))
        ),
        claims=tuple(
            Claim(
                namespace="shop",
                name=f"data-db{i}-0",
                storage_class="local",
                size_bytes=GIB,
                volume=f"pv-{i}",
                bound=True,
            )
            for i in range(3)
        ),
        volumes=tuple(
            Volume(name=f"pv-{i}", storage_class="local", size_bytes=20 * GIB, node_affinity=_only(f"node-{i}"))
            for i in range(3)
        ),
        unmodelled=(Unmodelled(kind="Certificate", name="shop/tls<b>", source="shop.yaml:9"),),
    )


def _labels(**labels: str) -> LabelSelector:
    return LabelSelector(tuple(Requirement(key, "In", (value,)) for key, value in labels.items()))


def _only(node: str) -> NodeSelector:
    at = Requirement("kubernetes.io/hostname", "In", (node,))
    return NodeSelector(terms=(NodeSelectorTerm(expressions=(at,)),))


def lost_node() -> tuple[ClusterState, Timeline]:
    """node-0 stops at 60 s, is noticed at 110 s and back at 2400 s; its web pod moves at 410 s, its database waits."""
    state = ClusterState(shop())
    timeline = Timeline(state)
    pods = {}
    for workload in state.cluster.workloads:
        owner = state.add_owner(Owner.from_workload(workload))
        for i in range(workload.replicas):
            node = i if workload.kind == "Deployment" else int(workload.name[-1])
            name = f"{workload.name}-{i}"
            pods[name] = pod = state.create(name, workload.template, owner=owner, ordinal=i)
            state.bind(pod, node)
            state.start(pod, 0.0)
            state.mark_pod_ready(pod, 0.0)
            state.publish(pod, ENDPOINT_READY)
    timeline.record(0.0)
    lose(state, timeline, pods)
    timeline.close(HORIZON_S)
    return state, timeline


def lose(state: ClusterState, timeline: Timeline, pods: dict[str, int]) -> None:
    state.fail(0)
    timeline.record(LOST_S)
    state.mark_ready(0, UNKNOWN)
    for name in ("web-0", "db0-0"):
        state.mark_pod_not_ready(pods[name])
        state.publish(pods[name], ENDPOINT_NOT_READY)
    timeline.record(NOTICED_S)
    state.terminate(pods["web-0"], EVICTED_S)
    new = state.create("web-3", state.templates[state.pod_template[pods["web-0"]]], now=EVICTED_S, owner=0, ordinal=0)
    timeline.record(EVICTED_S)
    state.bind(new, 1)
    state.start(new, MOVED_S)
    state.mark_pod_ready(new, MOVED_S)
    state.publish(new, ENDPOINT_READY)
    timeline.record(MOVED_S)
    state.repair(0)
    state.mark_ready(0, READY)
    state.delete(pods["web-0"])
    state.publish(pods["web-0"], NO_ENDPOINT)
    state.publish(pods["db0-0"], ENDPOINT_READY)
    state.mark_pod_ready(pods["db0-0"], BACK_S)
    timeline.record(BACK_S)


def result_of(*expected: str) -> Result:
    """The result of that run, with these expectations."""
    state, timeline = lost_node()
    model = Model(
        usage=(Usage(namespace="shop", workload="*", cpu_milli=400, memory_bytes=GIB // 2, source="measured"),),
        consensus_groups=(
            ConsensusGroup(name="db", protocol="etcd", namespace="shop", pod_selector={"app": "db"}, source="here"),
        ),
        backups=(
            Backup(
                name="dump",
                namespace="shop",
                workload="db*",
                every_s=86400,
                keep=3,
                restore_s=(600, 900),
                source="here",
            ),
        ),
    )
    fault = Fault(
        kind="NodeChaos", action="node-stop", at_s=LOST_S, duration_s=2340, selector=FaultSelector(nodes=("node-0",))
    )
    scenario = Scenario(
        name="shop-loss",
        question="What if <node-0> stops?",
        manifests=("shop",),
        horizon_s=HORIZON_S,
        clock="23:00",
        faults=(fault,),
        expect=tuple(Expectation.parse(text) for text in expected),
    )
    headroom = HEADROOM.table(
        [
            {
                "node_lost": "node-0",
                "pods": 2,
                "stay_with_node": 1,
                "to_move": 1,
                "placed": 1,
                "pending": 0,
                "largest_cpu_percent": 62.5,
                "largest_memory_percent": 12.5,
                "first_refusal": "",
            }
        ]
    )
    case = Case(scenario=scenario, cluster=state.cluster, model=model, digests={"shop/all.yaml": "ab" * 32})
    run = RunTables(case, timeline)
    named = {name: run[name] for name in TABLE_NAMES} | {"headroom": headroom}
    return Result(
        case=case,
        seed=7,
        state=state,
        timeline=timeline,
        tables=named,
        services=tuple(run.services),
        quorum=tuple(run.quorum),
        verdicts=evaluate_expectations(scenario.expect, named),
        assumptions=("Nobody sleeps.",),
        provenance={"gxsim": "0.1.0", "seed": 7},
        beginning=summarise_input(case, state),
    )


@pytest.fixture(scope="module")
def result() -> Result:
    return result_of("quorum(db) == kept", "unavailable(shop/*) < 90s", "stuck == 0", "moved == 0")


def rows_of(result: Result, name: str) -> list[list[str]]:
    (grid,) = (grid for grid in run_details(result) if grid.name == name)
    return [[cell.text for cell in cells] for cells in grid.rows]


# ---- words ----------------------------------------------------------------------------------------------------------


def test_a_failure_that_only_costs_replicas_is_no_outage(result: Result) -> None:
    answer = run_answer(with_impacts(result))
    assert answer.verdict is Verdict.WARNING  # for the Service that selects no pod
    assert outcomes(answer) == [("one", "no pods")]
    assert [(name.text, effect.text) for name, effect, _ in answer.table.rows] == [("db quorum", "kept")]
    details = next(grid for grid in answer.details() if grid.name == "impacts")
    assert ("shop/db", "degraded for ~39m") in [(name.text, effect.text) for name, effect, _ in details.rows]


def test_only_failed_expectations_are_named(result: Result) -> None:
    assert [verdict.expectation.text for verdict in result.failed_expectations] == ["moved == 0"]
    assert "moved == 0" in screen(result)
    assert "stuck == 0" not in screen(result)
    assert not describe_expectations(result_of())


def test_a_fault_is_one_line(result: Result) -> None:
    (fault,) = result.case.scenario.faults
    assert describe_fault(fault, 0.0) == "node-stop node-0 at 00:01:00 for 39m"
    pods = FaultSelector(namespaces=("shop",), label_selectors={"app": "web"})
    every = {"mode": "fixed", "value": "2", "duration_s": None, "schedule_s": 600.0}
    killed = replace(fault, kind="PodChaos", action="pod-kill", selector=pods, **every)
    assert describe_fault(killed, 0.0) == "pod-kill fixed 2 of app=web, namespace shop at 00:01:00, every 10m"


def test_words_read_like_speech() -> None:
    assert [counted(n, "pod") for n in (0, 1, 2)] == ["no pod", "1 pod", "2 pods"]
    assert listed([]) == "none"
    assert listed(["a"]) == "a"
    assert listed(list("abcdef"), most=4) == "a, b, c and 3 more"
    assert [percent(share) for share in (0.0, 0.4, 45.4)] == ["0%", "0.4%", "45%"]
    assert time_of_day(2 * 3600.0, 23 * 3600) == "01:00:00 +1d"
    assert time_of_day(None, 0) == "–"


# ---- sections -------------------------------------------------------------------------------------------------------


def test_a_lost_node_says_when_it_was_noticed_and_back(result: Result) -> None:
    assert rows_of(result, "node_losses") == [["node-0", "23:01:00", "50s", "23:01:50", "23:40:00", "23:40:00"]]


def test_services_show_how_long_their_failure_went_undetected(result: Result) -> None:
    assert rows_of(result, "services") == [
        ["shop/db", "2 of 3", "–", "–", "39m", "50s", "33%"],
        ["shop/web", "2 of 3", "–", "–", "5m55s", "50s", "33%"],
    ]


def test_quorum_tells_how_many_more_may_go(result: Result) -> None:
    assert rows_of(result, "quorum") == [
        ["db", "23:00:00", "23:01:00", "3 of 3", "kept", "1", "1"],
        ["db", "23:01:00", "23:40:00", "2 of 3", "kept", "0", "0"],
        ["db", "23:40:00", "01:00:00 +1d", "3 of 3", "kept", "1", "1"],
    ]


def test_pods_that_wait_for_their_volume_say_so(result: Result) -> None:
    database, web = rows_of(result, "pods")
    assert web == ["shop/web", "1", "5m55s", "moved to node-1", ""]
    assert database[:4] == ["shop/db0", "1", "39m", "back in place"]
    assert "data-db0-0" in database[4]


def test_volumes_say_what_else_holds_the_data(result: Result) -> None:
    expected = ["shop/data-db0-0", "node-0", "20Gi", "39m", "backup on the same disk"]
    assert rows_of(result, "volumes") == [expected]


def test_the_load_is_given_before_during_and_after(result: Result) -> None:
    rows = rows_of(result, "nodes")
    first = rows[[line[0] for line in rows].index("node-0") :][:3]
    assert first[0] == ["node-0", "cpu", "4", "38→38→25%", "75→75→50%", "20→0→10%"]
    assert [line[:2] for line in first[1:]] == [["", "memory"], ["", "volumes"]]


def test_failed_expectations_stand_first(result: Result) -> None:
    assert rows_of(result, "expectations")[0][:3] == ["moved == 0", "1", "fails"]


@pytest.mark.slow
def test_a_run_with_empty_tables_has_no_empty_sections(result: Result) -> None:
    empty = {name: table if name == "uptime" else table.schema.table([]) for name, table in result.tables.items()}
    quiet = replace(result, tables=empty, quorum=(), verdicts=())
    assert {grid.name for grid in run_details(quiet)} == {"faults", "assumptions"}
    assert render(quiet).endswith("</html>")


# ---- terminal -------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("width", [40, 64, 80, 132])
def test_the_details_fit_the_terminal(result: Result, width: int) -> None:
    text = screen(result, verbose=True, width=width)
    # An option to paste stays in one line.
    assert max(len(line) for line in text.splitlines() if not line.lstrip().startswith("--set ")) <= width
    text = " ".join(text.split())
    for name in ("node-0", "shop/db", "shop/data-db0-0", "stuck == 0", "Nobody sleeps."):
        assert name in text


def test_the_timeline_says_when_each_party_sees_the_failure(result: Result) -> None:
    assert [cells[:2] for cells in rows_of(result, "incident")][:6] == [
        ["23:01:00", "actual state"],
        ["23:01:00", "actual state"],
        ["23:01:00", "clients"],
        ["23:01:00", "control plane"],
        ["23:01:50", "control plane"],
        ["23:01:50", "control plane"],
    ]


def test_the_page_lists_the_objects_of_each_event(result: Result) -> None:
    (grid,) = (grid for grid in page_details(result) if grid.name == "incident_objects")
    events = {(row["Time"], row["Object"], row["Node"]) for row in grid_rows(grid)}
    assert {("23:01:00", "shop/db0-0", "node-0"), ("23:06:55", "shop/web-3", "node-1")} <= events


def test_what_does_not_recover_stands_with_its_cause_and_what_helps(result: Result) -> None:
    rows = [
        ("shop/db0", "StatefulSet", "db0-0", 1, "node-0", 60.0, "volume", "volume of claim x lies on node-0", "wait"),
        ("shop/web", "Deployment", "web-3", 1, "", 410.0, "nothing fits", "0/3 nodes", "add a node"),
        ("shop/web", "Deployment", "web-4", 1, "", 420.0, "nothing fits", "0/3 nodes", "add a node"),
    ]
    names = [column.name for column in UNRECOVERED.columns]
    table = UNRECOVERED.table(dict(zip(names, (*row, 0), strict=True)) for row in rows)
    stuck = replace(result, tables={**result.tables, "unrecovered": table})
    assert rows_of(stuck, "unrecovered") == [
        ["shop/db0", "1", "23:01:00", "volume of claim x lies on node-0", "wait"],
        ["shop/web", "2", "23:06:50", "0/3 nodes", "add a node"],
    ]
    answer = run_answer(with_run_fixes(with_impacts(stuck), advise=False))
    assert answer.verdict is Verdict.DEGRADED
    expected = {("0/3 nodes.", "Add a node."), ("Volume of claim x lies on node-0.", "Wait.")}
    assert expected <= {(risk.why, fix_of(risk)) for risk in risks(answer)}


# ---- pictures -------------------------------------------------------------------------------------------------------


def test_lanes_count_what_a_loop_counts() -> None:
    state, timeline = lost_node()
    shown = {lane.name: lane for lane in node_pods(timeline, max_nodes=10)}
    served: set[int] = set()
    for time_s in timeline.times_s():
        columns = [timeline.at(f"pod_{name}", time_s) for name in ("exists", "node", "phase", "ready", "serving")]
        counts = {name: [0] * 6 for name in shown}
        for pod, (exists, node, phase, ready, serving) in enumerate(zip(*columns, strict=True)):
            served |= {pod} if serving else set()
            if not exists or phase > PHASE_RUNNING:
                continue
            late = state.pod_created_s[pod] > 0
            condition = (ARRIVED if late else ANSWERING) if ready and serving else DEAD if ready else None
            if condition is None:
                condition = STARTING if serving or pod not in served else DOWN
            name = "Pending" if node == PENDING else state.nodes[node].name
            counts[name][WAITING if node == PENDING else condition] += 1
        for name, lane in shown.items():
            row = np.searchsorted(lane.times_s, time_s, side="right") - 1
            assert lane.counts[row].tolist() == counts[name], (name, time_s)


def test_a_zoom_stands_beside_the_whole_run(result: Result) -> None:
    assert [(span.from_s, span.to_s) for span in spans(result)] == [(30.0, 660.0), (0.0, HORIZON_S)]


def test_time_is_marked_at_round_times_of_day() -> None:
    positions, labels = ticks(TimeSpan("", 0.0, 7200.0), start_s=23 * 3600 + 300)
    assert labels == ["23:30", "00:00 +1d", "00:30", "01:00"]
    assert positions == [1500, 3300, 5100, 6900]
    assert ticks(TimeSpan("", 0.0, 20.0), start_s=0)[1] == ["00:00:00", "00:00:05", "00:00:10", "00:00:15", "00:00:20"]
    assert ticks(TimeSpan("", 0.0, 30 * 86400.0), start_s=0)[1][:2] == ["day 1", "day 6"]


def test_moments_that_cannot_be_labelled_are_left_out(result: Result) -> None:
    zoom, whole = spans(result)
    assert [name for _, name in visible_marks(result, zoom)] == ["down", "detected", "evicted"]
    assert [name for _, name in visible_marks(result, whole)] == ["down", "recovered"]


@pytest.mark.slow
def test_every_chart_is_in_the_figure(result: Result) -> None:
    drawn = figure(result)
    overview = [chart for chart in charts(result) if chart.overview]
    assert [chart.name for chart in overview] == ["pods by node", "services", "quorum", "nodes"]
    assert [ax.get_title("left") for ax in drawn.axes] == ["First 10 minutes"] * 3 + ["CPU", "Memory"]
    assert [part.texts[0].get_text() for part in drawn.subfigs] == [chart.title for chart in overview]


def test_a_picture_takes_its_colours_from_the_page_and_is_the_same_twice(result: Result) -> None:
    for chart in charts(result):
        for panel in chart.panels:
            element = svg(panel, "salt")
            assert element == svg(panel, "salt")
            assert element.startswith("<svg")
            assert not any(colour in element for colour in LIGHT.values())
            assert "<dc:date>" not in element
            assert "id=" not in re.sub(r"<(clipPath|pattern|path|symbol) [^>]*>", "", element)


# ---- page -----------------------------------------------------------------------------------------------------------


class Page(HTMLParser):
    """Collects what a test asks of a page."""

    def __init__(self, text: str):
        super().__init__()
        self.ids: list[str] = []
        self.links: list[str] = []
        self.depth: list[str] = []
        self.feed(text)

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        given = dict(attrs)
        self.ids += [given["id"] or ""] if "id" in given else []
        self.links += [given[name] or "" for name in ("href", "src", "xlink:href") if name in given]
        if tag not in ("meta", "link", "br", "img", "wbr"):
            self.depth.append(tag)

    def handle_startendtag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.handle_starttag(tag, attrs)
        self.handle_endtag(tag)

    def handle_endtag(self, tag: str) -> None:
        assert self.depth.pop() == tag


@pytest.mark.slow
def test_the_page_needs_no_network_and_its_links_lead_somewhere(result: Result) -> None:
    page = Page(render(result))
    assert page.depth == []
    assert all(link.startswith("#") and link[1:] in page.ids for link in page.links)
    anchors = [name for name in page.ids if not re.fullmatch(r"[a-z][0-9a-f]{10}", name)]  # clip paths share theirs
    assert len(anchors) == len(set(anchors))


@pytest.mark.slow
def test_everything_on_the_page_is_escaped(result: Result) -> None:
    evil = "<script>alert(1)</script>&\"'"
    scenario = replace(result.case.scenario, question=evil, name=evil)
    cluster = replace(result.case.cluster, unmodelled=(Unmodelled(kind=evil, name=evil, source=evil),))
    case = replace(result.case, scenario=scenario, cluster=cluster, digests={evil: evil})
    text = render(replace(result, case=case, assumptions=(evil,)))
    assert text.count("<script") == 1  # the page's own
    assert text.count("&lt;script&gt;alert(1)&lt;/script&gt;&amp;") >= 6


@pytest.mark.slow
def test_the_page_is_the_same_twice_and_names_no_day(result: Result) -> None:
    assert render(result) == render(result)
    assert not re.search(r"20\d\d-\d\d-\d\d", render(result))


# ---- files ----------------------------------------------------------------------------------------------------------


def test_the_document_is_json_with_everything_to_run_it_again(result: Result) -> None:
    found = json.loads(document.format_json(run_answer(result).document()), parse_constant=pytest.fail)
    assert [found[key] for key in ("apiVersion", "kind", "schemaVersion")] == ["gxsim/v1alpha1", "Result", 1]
    assert found["provenance"] == {"gxsim": "0.1.0", "seed": 7, "digests": {"shop/all.yaml": "ab" * 32}}
    assert found["verdicts"][3] == {"expectation": "moved == 0", "observed": 1.0, "holds": False}
    assert found["scenario"]["horizon_s"] == HORIZON_S
    assert found["notModelled"][0]["kind"] == "Certificate"
    assert set(found["tables"]) == set(result.tables)
    assert found["tables"]["node_losses"]["columns"]["noticed_s"] == [NOTICED_S]
    assert all(len(column) == t["rows"] for t in found["tables"].values() for column in t["columns"].values())


def test_json_has_no_infinity_and_no_nan() -> None:
    odd = [np.float64("inf"), -float("inf"), float("nan"), np.int64(3), np.bool_(True), (1, None)]
    assert document.to_json_types(odd) == ["inf", "-inf", None, 3, True, [1, None]]


@pytest.mark.slow
def test_csv_files_read_back_as_the_tables(result: Result) -> None:
    for table in result.tables.values():
        back = pd.read_csv(io.StringIO(csv_text(table.columns)), keep_default_na=False, na_values=[""])
        assert list(back.columns) == list(table.columns)
        for name, values in table.columns.items():
            expected = pd.Series(values).astype(object).where(lambda s: s != "", None)
            read = back[name].astype(object).where(back[name].notna(), None)
            assert list(read) == [None if v is None or v != v else v for v in expected], (table.name, name)


def test_names_of_columns_are_no_formulas_either() -> None:
    assert csv_text({"=x": [1]}) == "'=x\n1\n"


def test_numbers_stay_numbers_in_csv() -> None:
    values = [-1.5, 3, "-x", "a-b", None]
    table = TableSchema("odd", "", (Column("x", object, ""),)).table([{"x": value} for value in values])
    assert csv_text(table.columns) == 'x\n-1.5\n3\n\'-x\na-b\n""\n'


@pytest.mark.slow
def test_the_same_result_writes_the_same_bytes(result: Result, tmp_path: Path) -> None:
    first, second = (writing.write(result, tmp_path / name) for name in ("a", "b"))
    assert [path.name for path in first] == [path.name for path in second]
    assert len(first) == 2 + len(result.tables)
    assert all(one.read_bytes() == other.read_bytes() for one, other in zip(first, second, strict=True))


@pytest.mark.slow
def test_nothing_is_written_when_something_cannot_be(result: Result, tmp_path: Path) -> None:
    writing.write(result, tmp_path)
    before = {path: path.read_bytes() for path in tmp_path.rglob("*") if path.is_file()}
    odd = TableSchema("odd", "", (Column("x", set, ""),)).table([{"x": {"set"}}])
    broken = replace(result, tables={**result.tables, "odd": odd})
    with pytest.raises(TypeError):
        writing.write(broken, tmp_path)
    assert {path: path.read_bytes() for path in tmp_path.rglob("*") if path.is_file()} == before


@pytest.mark.parametrize(
    ("name", "folder"),
    [
        ("gx/node-loss", "out/gx/node-loss"),
        ("Loss of a node", "out/Loss of a node"),
        ("v1.2", "out/v1.2"),
        ("../../escaped", "out/escaped"),
        ("/tmp/elsewhere", "out/tmp/elsewhere"),
        (r"C:\other", "out/C-/other"),
        ("..", "out/scenario"),
        ("loss at 22:10\n", "out/loss at 22-10-"),
    ],
)
def test_the_folder_of_a_run_is_inside_out_whatever_the_name_of_its_scenario(name: str, folder: str) -> None:
    assert files.folder_of(name) == Path(folder)


@pytest.mark.slow
def test_the_page_of_an_earlier_run_does_not_stay(result: Result, tmp_path: Path) -> None:
    writing.write(result, tmp_path)
    assert (tmp_path / "report.html").exists()
    writing.write(result, tmp_path, page=False)
    assert sorted(path.name for path in tmp_path.iterdir()) == [".gxsim-output", "result.json", "tables"]


@pytest.mark.slow
def test_the_tables_of_an_earlier_run_do_not_stay_but_files_of_the_user_do(result: Result, tmp_path: Path) -> None:
    writing.write(result, tmp_path)
    (tmp_path / "tables" / "mine.csv").write_text("mine")
    fewer = {name: table for name, table in result.tables.items() if name != "skews"}
    writing.write(replace(result, tables=fewer), tmp_path, page=False)
    assert {path.stem for path in (tmp_path / "tables").iterdir()} == {*fewer, "mine"}


def test_a_folder_that_cannot_be_written_is_the_users_error(result: Result, tmp_path: Path) -> None:
    (tmp_path / "file").write_text("")
    with pytest.raises(ScenarioError, match=r"file: cannot be written: file is not a folder$"):
        writing.write(result, tmp_path / "file", page=False)


@pytest.mark.parametrize("name", ["result.json", "tables"])
def test_a_run_does_not_write_through_a_link_in_its_folder(result: Result, tmp_path: Path, name: str) -> None:
    (tmp_path / "out").mkdir()
    (tmp_path / "own").write_text("mine")
    (tmp_path / "out" / name).symlink_to(tmp_path / "own")
    with pytest.raises(ScenarioError, match="is a symbolic link"):
        writing.write(result, tmp_path / "out", page=False)
    assert (tmp_path / "own").read_text() == "mine"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("scenario", "option", "unneeded"),
    [
        (
            "shop.yaml",
            "--no-report",
            ("gxsim.traffic.topology.routes", "gxsim.fabric", "gxsim.monitoring.base", "gxsim.monitoring.promql"),
        ),
        # Its network policies are held against the links of its channel and the targets of its Prometheus.
        (
            "gx/node-loss-srv1117946",
            "--no-report",
            (
                "gxsim.traffic.run",  # the load on its paths needs their routes, but no simulated request
                "gxsim.fabric.channel",
                "gxsim.fabric.pipeline",
                "gxsim.monitoring.rules.manager",
                "gxsim.monitoring.promql.engine",
            ),
        ),
        ("gx/node-loss-srv1117946", "--report", ()),  # the dashboards of a ledger need its channel and its paths
    ],
)
def test_a_run_without_requests_and_ledger_loads_no_more_than_it_needs(
    scenario: str, option: str, unneeded: tuple[str, ...], tmp_path: Path
) -> None:
    spec = {"manifests": [written(tmp_path / "policies.yaml", [*NODES, *SHOP]).name], "horizon": "10m"}
    shop = {"apiVersion": "gxsim/v1alpha1", "kind": "Scenario", "metadata": {"name": "shop"}, "spec": spec}
    scenario = scenario if scenario.startswith("gx/") else str(written(tmp_path / scenario, [shop]))
    program = f"""
import sys
from gxsim import cli
sys.argv = ["gxsim", "run", {scenario!r}, {option!r}, "--out", {str(tmp_path / "out")!r}]
try:
    cli.main()
except SystemExit:
    pass
heavy = ("networkx", "pandas", "matplotlib", "joblib", "numba", *{unneeded!r})
assert "gxsim.analysis.failures.outage.denied_connections" in sys.modules  # the policies are judged
print([name for name in sys.modules if name.startswith(heavy)], file=sys.stderr)
"""
    ended = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=False)
    assert ended.stderr.splitlines()[-1] == "[]"
    assert (tmp_path / "out/report.html").exists() == (option == "--report")


@pytest.mark.slow
def test_dashboards_and_alerts_load_fabric_only_once_they_meet_a_channel() -> None:
    program = "import sys, gxsim.analysis.questions.scenario.dashboards, gxsim.commands.failures.alerts.alerts; "
    program += "print('gxsim.fabric' in sys.modules)"
    assert (
        subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True).stdout == "False\n"
    )


def test_a_shape_is_where_its_axes_put_it_and_a_text_is_no_markup() -> None:
    picture = Picture(
        x_limits=(10, 20),
        y_limits=(0, 2),
        ticks=[],
        areas=[Area([rectangle(10, 15, 0, 1)], "bad")],
        lines=[],
        texts=[Text((10, 1), "<b> & c")],
    )
    element = ElementTree.fromstring(svg_element(picture, Frame(120, 60, 10, 110, 10, 50), "name"))
    assert element[0].attrib == {"class": "shape", "d": "M10,50 10,30 60,30 60,50Z", "style": "fill:var(--bad)"}
    assert element[-1].text == "<b> & c"
