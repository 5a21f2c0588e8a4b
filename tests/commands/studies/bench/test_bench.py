"""The placement gate: a change for the worse shuts it, a harmless one does not."""

import json
import os
import re
import subprocess
import sys
import xml.etree.ElementTree as ET
from collections import Counter
from contextlib import suppress
from pathlib import Path
from types import SimpleNamespace

import pytest
import yaml
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.capacity.copies.quality import measure_quality
from gxsim.analysis.fixes.edits.keep_placement import place_case
from gxsim.cli import app
from gxsim.commands.changes.review.suite import calibration
from gxsim.commands.changes.review.suite.calibration import relative_duration
from gxsim.commands.changes.review.suite.suite import load_case
from gxsim.commands.studies.bench.bench import compare, count_moves, find_skipped_cases, has_failure, run_suite
from gxsim.commands.studies.bench.bench_baseline import _compress, read_baseline, write_baseline
from gxsim.commands.studies.bench.bench_measurement import CaseMeasurement, measure
from gxsim.errors import ScenarioError
from gxsim.loader.scenario.suites import read_suite
from gxsim.model.spec.placement_metrics import METRICS
from gxsim.model.spec.suite import BenchCase, BenchSuite
from tests.support import builders
from tests.support.cases.diffs import SUITE_API, SUITE_NODES, SUITE_WEB, write_suite
from tests.support.fuzz_inputs import mutants
from tests.support.paths import ROOT

SUITE = ROOT / "benchmarks/suite.yaml"


def gate(tmp_path: Path, **changes: str) -> tuple[bool, dict[str, str]]:
    """Whether the gate is shut by a change, and the verdict on each figure."""
    suite, before = run_suite(write_suite(tmp_path / "before"), speed=False)
    write_baseline(tmp_path / "baseline.json", suite, before)
    changed, now = run_suite(write_suite(tmp_path / "after", **changes), speed=False)
    findings = compare(changed, read_baseline(tmp_path / "baseline.json"), now)
    return has_failure(findings), {finding.figure: finding.verdict for finding in findings}


@pytest.mark.slow
def test_an_anti_affinity_that_is_removed_shuts_the_gate(tmp_path: Path) -> None:
    start, end = SUITE_WEB.index("      affinity:"), SUITE_WEB.index("      containers:")
    shut, verdicts = gate(tmp_path, web=SUITE_WEB[:start] + SUITE_WEB[end:])
    assert shut
    assert verdicts["guarded"] == "worse"


@pytest.mark.slow
def test_a_request_that_is_doubled_shuts_the_gate(tmp_path: Path) -> None:
    shut, verdicts = gate(tmp_path, api=SUITE_API.replace('cpu: "1"', 'cpu: "2"'))
    assert shut
    assert {verdicts["cpu_percent"], verdicts["fullest_percent"]} == {"worse"}


@pytest.mark.slow
def test_a_node_that_shrinks_shuts_the_gate(tmp_path: Path) -> None:
    shut, verdicts = gate(tmp_path, nodes=SUITE_NODES.replace('cpu: "4"', 'cpu: "3"', 1))
    assert shut
    assert verdicts["headroom"] == "worse"


@pytest.mark.slow
def test_survival_that_is_lost_shuts_the_gate(tmp_path: Path) -> None:
    shut, verdicts = gate(tmp_path, nodes=SUITE_NODES.replace('cpu: "4"', 'cpu: "2"'))
    assert shut
    assert "worse" in {verdicts["pending_n1"], verdicts["pending_n2"], verdicts["headroom_n1"]}


@pytest.mark.slow
@pytest.mark.parametrize(
    "changes",
    [
        {"web": "# a comment\n" + SUITE_WEB.replace("replicas: 3", "replicas: 3   # as before")},
        {"order": "awn"},
        {"order": "wna"},
        {"web": SUITE_WEB.replace('cpu: "1"', "cpu: 1000m")},
        {"nodes": "\n---\n".join(reversed(SUITE_NODES.split("\n---\n")))},
    ],
)
def test_a_harmless_change_leaves_the_gate_open(tmp_path: Path, changes: dict[str, str]) -> None:
    shut, verdicts = gate(tmp_path, **changes)
    assert not shut
    assert set(verdicts.values()) == {"same"}


@pytest.mark.slow
def test_a_change_for_the_better_leaves_the_gate_open(tmp_path: Path) -> None:
    shut, verdicts = gate(tmp_path, api=SUITE_API.replace('cpu: "1"', "cpu: 500m"))
    assert not shut
    assert verdicts["cpu_percent"] == "better"


def suite_of(**more: object) -> BenchSuite:
    return BenchSuite(cases=(BenchCase(name="one"),), **more)


def figures(**changed: float) -> dict[str, float]:
    return {**dict.fromkeys(METRICS, 10.0), **changed}


def test_a_figure_may_be_worse_by_what_the_suite_tolerates() -> None:
    before = {"one": CaseMeasurement(name="one", figures=figures())}
    now = [CaseMeasurement(name="one", figures=figures(imbalance_percent=10.5))]
    assert has_failure(compare(suite_of(), before, now))
    assert not has_failure(compare(suite_of(tolerance={"imbalance_percent": 1.0}), before, now))


def test_a_quorum_at_risk_and_pending_pods_rank_before_utilisation() -> None:
    before = {"one": CaseMeasurement(name="one", figures=figures(), quorum={"large": 2, "small": 1})}
    worse = figures(cpu_percent=11.0, lost_n1=11.0, pending=11.0)
    findings = compare(
        suite_of(), before, [CaseMeasurement(name="one", figures=worse, quorum={"large": 1, "small": 0})]
    )
    expected = ["quorum small", "quorum large", "pending", "lost_n1", "cpu_percent"]
    assert [finding.figure for finding in findings[:5]] == expected
    assert [finding.quorum_at_risk for finding in findings[:2]] == ["small", ""]


def test_a_figure_that_the_baseline_lacks_is_new() -> None:
    before = figures()
    del before["headroom"]
    now = [CaseMeasurement(name="one", figures=figures())]
    findings = compare(suite_of(), {"one": CaseMeasurement(name="one", figures=before)}, now)
    assert [(f.figure, f.before, f.now) for f in findings if f.verdict == "new"] == [("headroom", None, 10.0)]
    assert not has_failure(findings)


def test_a_figure_that_is_no_longer_measured_is_named() -> None:
    before = {"one": CaseMeasurement(name="one", figures=figures(clock_pods_short=3.0), places={"web": Counter("a")})}
    now = [CaseMeasurement(name="one", figures=figures(), places={"web": Counter("a")})]
    (gone,) = (finding for finding in compare(suite_of(), before, now) if finding.verdict != "same")
    assert (gone.figure, gone.before, gone.verdict, gone.detail) == (
        "clock_pods_short",
        3,
        "gone",
        "no longer measured",
    )
    assert not has_failure([gone])


def test_a_baseline_without_places_cannot_tell_what_moved() -> None:
    before = {"one": CaseMeasurement(name="one", figures=figures())}
    now = [CaseMeasurement(name="one", figures=figures(), places={"web": Counter("a")})]
    (moves,) = (finding for finding in compare(suite_of(), before, now) if finding.figure == "moved")
    assert moves.verdict == "new"


def test_pods_that_moved_are_named() -> None:
    before = {
        "one": CaseMeasurement(name="one", figures=figures(), places={"web": Counter(a=2, b=1), "db-0": Counter("a")})
    }
    now = [
        CaseMeasurement(
            name="one",
            figures=figures(),
            places={"web": Counter(a=1, b=2), "db-0": Counter("a"), "new-0": Counter("b")},
        )
    ]
    first = compare(suite_of(), before, now)[0]
    assert (first.figure, first.now, first.verdict, first.detail) == ("moved", 1, "worse", "web (a x2, b → a, b x2)")


def test_a_pod_that_came_or_went_has_not_moved() -> None:
    assert count_moves({"web": Counter(a=3)}, {"web": Counter(a=2)}) == {}
    assert count_moves({"web": Counter(a=2)}, {"web": Counter(a=1, Pending=1)}) == {"web": 1}


def test_speed_shuts_the_gate_only_beyond_its_slack() -> None:
    before = {"one": CaseMeasurement(name="one", figures=figures(), speed=2.0)}
    for speed, shut in ((1.0, False), (3.0, False), (3.9, False), (4.1, True)):
        findings = compare(suite_of(), before, [CaseMeasurement(name="one", figures=figures(), speed=speed)])
        assert has_failure(findings) is shut


def test_a_case_that_is_gone_shuts_the_gate_and_a_new_one_does_not() -> None:
    before = {
        "one": CaseMeasurement(name="one", figures=figures()),
        "two": CaseMeasurement(name="two", figures=figures()),
    }
    now = [CaseMeasurement(name="one", figures=figures())]
    assert has_failure(compare(suite_of(), before, now))
    assert not has_failure(compare(suite_of(), {}, now))


@pytest.mark.slow
def test_the_calibration_makes_speed_a_ratio() -> None:
    work = [0]

    def count() -> None:
        work[0] += sum(range(1000))

    assert 0 < relative_duration(count, 3).loops < 1


def test_waiting_for_the_processor_does_not_count(monkeypatch) -> None:
    clock = SimpleNamespace(cpu_s=0.0)
    monkeypatch.setattr(calibration, "time", SimpleNamespace(thread_time=lambda: clock.cpu_s))

    def spend(cpu_s: float) -> None:
        clock.cpu_s += cpu_s

    monkeypatch.setattr(calibration, "run_calibration_loop", lambda: spend(0.25))
    assert relative_duration(lambda: spend(1.0), 3) == (4.0, 0.25)


@pytest.mark.parametrize(
    ("before", "now", "fails"), [(1.0, 20.0, False), (1.0, 22.0, True), (50.0, 99.0, False), (50.0, 101.0, True)]
)
def test_a_slowdown_must_exceed_both_the_percentage_and_a_tenth_of_a_second(before, now, fails) -> None:
    baseline = {"one": CaseMeasurement(name="one", figures=figures(), speed=before)}
    measured = CaseMeasurement(name="one", figures=figures(), speed=now, loop_s=0.005)
    assert has_failure(compare(suite_of(), baseline, [measured])) is fails


@pytest.mark.slow
def test_a_case_is_measured_the_same_twice() -> None:
    case = BenchCase(name="again", files=("../scenarios/from-scratch.yaml",))
    assert measure(case, SUITE.parent, speed=False) == measure(case, SUITE.parent, speed=False)


@pytest.mark.slow
def test_the_suite_of_this_project_agrees_with_its_baseline() -> None:
    names = ("documented", "improved", "from scratch", "without srv1089618", "microservices", "open-simulator")
    suite, now = run_suite(SUITE, only=names, speed=False)
    before = read_baseline(SUITE.parent / "baseline.json")
    worse = [f for f in compare(suite, before, now) if f.verdict in ("worse", "gone")]
    assert worse == []
    assert set(before) == {case.name for case in suite.cases}


@pytest.mark.slow
def test_a_grown_cluster_has_so_many_times_the_room() -> None:
    once, twice = (
        measure_quality(
            place_case(load_case(BenchCase(name="x", files=("from-scratch.yaml",), grow=n), ROOT / "scenarios"))
        )
        for n in (1, 2)
    )
    assert twice.metrics["nodes"] == 2 * once.metrics["nodes"]
    assert abs(twice.metrics["headroom"] - 2 * once.metrics["headroom"]) <= 2


@pytest.mark.slow
def test_the_gate_prints_writes_and_exits(tmp_path: Path) -> None:
    run, baseline = CliRunner(), tmp_path / "baseline.json"
    suite = write_suite(tmp_path / "before")
    options = ["--baseline", str(baseline), "--no-speed"]
    assert run.invoke(app, ["bench", str(suite), *options, "--update"]).exit_code == 0
    assert run.invoke(app, ["bench", str(suite), *options]).exit_code == 0
    worse = write_suite(tmp_path / "after", api=SUITE_API.replace('cpu: "1"', 'cpu: "2"'))
    junit, markdown = tmp_path / "junit.xml", tmp_path / "summary.md"
    shut = run.invoke(
        app, ["bench", str(worse), *options, "--junit", str(junit), "--markdown", str(markdown), "-o", "json"]
    )
    assert shut.exit_code == 1
    told = json.loads(shut.stdout)
    columns = told["tables"]["gate"]["columns"]
    verdicts = dict(zip(columns["figure"], columns["verdict"], strict=True))
    assert verdicts["cpu_percent"] == "worse"
    tests = ET.parse(junit).getroot()
    assert int(tests.attrib["failures"]) == list(verdicts.values()).count("worse")
    assert "❌ worse" in markdown.read_text(encoding="utf-8")


@pytest.mark.parametrize(
    ("spec", "message"),
    [
        ("{cases: [{name: a}]}", "spec.cases[0]: expected either files, or traceNodes and tracePods"),
        (
            "{cases: [{name: a, files: [x]}, {name: a, files: [x]}]}",
            "spec.cases[1].name: 'a' is the name of another case already",
        ),
        (
            "{cases: [{name: a, files: [x]}], tolerance: {imbalance: 1}}",
            "spec.tolerance.imbalance: unknown metric; did you mean 'imbalance_percent'?",
        ),
        ("{cases: [{name: a, file: [x]}]}", "spec.cases[0].file: unknown field; did you mean 'files'?"),
    ],
)
def test_a_suite_that_cannot_be_read_says_where(tmp_path: Path, spec: str, message: str) -> None:
    path = tmp_path / "suite.yaml"
    path.write_text(f"{{apiVersion: gxsim/v1alpha1, kind: BenchSuite, spec: {spec}}}")
    with pytest.raises(ScenarioError) as refused:
        read_suite(path)
    assert str(refused.value) == f"{path}:1: {message}"


def test_every_figure_of_the_gate_is_documented() -> None:
    page = (ROOT / "docs/reference/documents.md").read_text(encoding="utf-8")
    for figure, (better, _) in METRICS.items():
        assert better == "neither" or f"`{figure}`" in page


def test_a_baseline_is_read_as_editors_save_it(tmp_path: Path) -> None:
    file = tmp_path / "baseline.json"
    write_baseline(file, BenchSuite(cases=()), [CaseMeasurement(name="a", figures={"pods": 3})])
    file.write_text(file.read_text(), encoding="utf-16")
    assert read_baseline(file)["a"].figures == {"pods": 3}


BASELINE = {
    "apiVersion": "gxsim/v1alpha1",
    "kind": "BenchBaseline",
    "cases": {
        "a": {"figures": {"pods": 3}, "quorum": {"etcd": 1}, "speed": 1.5, "places": {"shop/web": "a x2, b"}},
        "b": {"figures": {"pods": 3, "cpu_percent": 2.5}, "speed": None, "places": _compress({"shop/web": "a"})},
    },
}


@pytest.mark.parametrize(
    ("before", "after", "message"),
    [
        ('"pods": 3', '"pods": "3"', "cases.a.figures.pods: expected a number of at least 0, got '3'"),
        ('"pods": 3', '"pods": null', "cases.a.figures.pods: expected a number of at least 0, got None"),
        ('"cpu_percent"', '"cpu_precent"', "figures.cpu_precent: unknown metric; did you mean 'cpu_percent'?"),
        ('"figures"', '"figure"', "cases.a.figure: unknown field; did you mean 'figures'?"),
        ("a x2, b", "a x2 b", "cases.a.places.shop/web: expected nodes such as 'a x2, b', got 'a x2 b'"),
        ("BenchB", "B", "expected a BenchBaseline of gxsim/v1alpha1, got Baseline of gxsim/v1alpha1"),
        ('{"api', '<<<<<<< HEAD\n{"api', "merge conflict"),
    ],
)
def test_a_broken_baseline_says_where(tmp_path: Path, before: str, after: str, message: str) -> None:
    file = tmp_path / "baseline.json"
    file.write_text(json.dumps(BASELINE).replace(before, after))
    with pytest.raises(ScenarioError, match=re.escape(message)):
        read_baseline(file)


@pytest.mark.slow
def test_packed_places_that_go_on_and_on_are_refused(tmp_path: Path) -> None:
    file = tmp_path / "baseline.json"
    file.write_text(
        json.dumps(BASELINE).replace(_compress({"shop/web": "a"}), _compress({"shop/web": "a" * (70 << 20)}))
    )
    with pytest.raises(ScenarioError, match=re.escape("cases.b.places: expected what gxsim bench --update writes")):
        read_baseline(file)


@pytest.mark.slow
def test_any_field_of_a_baseline_or_suite_may_be_wrong(tmp_path: Path) -> None:
    cases = [
        {"name": "a", "files": ["x"], "tolerance": {"moved": 1}},
        {"name": "b", "traceNodes": "x", "tracePods": "y"},
    ]
    suite = {"apiVersion": "gxsim/v1alpha1", "kind": "BenchSuite", "metadata": {"name": "a"}, "spec": {"cases": cases}}
    file = tmp_path / "file.json"
    for document, reader in ((BASELINE, read_baseline), (suite, read_suite)):
        for broken in (document, *mutants(document)):
            file.write_text(json.dumps(broken))
            with suppress(ScenarioError):
                reader(file)


def test_a_baseline_that_is_not_there_says_how_to_write_it(tmp_path: Path) -> None:
    with pytest.raises(ScenarioError, match="write it with gxsim bench --update"):
        read_baseline(tmp_path / "none.json")


def shell_of(step: str) -> str:
    """What a step of the composite action runs."""
    action = yaml.safe_load((ROOT / "action.yml").read_text(encoding="utf-8"))
    return next(one["run"] for one in action["runs"]["steps"] if one.get("name") == step)


@pytest.mark.slow
def test_the_action_fails_on_a_worse_change_and_writes_its_summary(tmp_path: Path) -> None:
    suite, measured = run_suite(write_suite(tmp_path / "before"), speed=False)
    write_baseline(tmp_path / "baseline.json", suite, measured)
    write_suite(tmp_path / "after", api=SUITE_API.replace('cpu: "1"', 'cpu: "4"'))
    environment = {
        "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}",
        "PYTHONPATH": str(ROOT),
        "VENV_BIN": str(Path(sys.executable).parent),
        "OLD": str(tmp_path / "before"),
        "NEW": str(tmp_path / "after"),
        "SUITE": str(tmp_path / "after-suite.yaml"),
        "BASELINE": str(tmp_path / "baseline.json"),
        "JUNIT": str(tmp_path / "junit.xml"),
        "GITHUB_STEP_SUMMARY": str(tmp_path / "summary.md"),
    }
    for folder in ("before", "after"):  # the folder is what is compared; the suite lies beside it
        text = (tmp_path / folder / "suite.yaml").read_text(encoding="utf-8")
        (tmp_path / folder / "suite.yaml").unlink()
        (tmp_path / f"{folder}-suite.yaml").write_text(re.sub(r"\b(\d-\w\.yaml)", rf"{folder}/\1", text))
    codes = [
        subprocess.run(
            ["bash", "-eo", "pipefail", "-c", shell_of(step)], env=environment, capture_output=True
        ).returncode
        for step in ("Compare the placements", "Compare the metrics")
    ]
    assert codes == [1, 1]
    summary = (tmp_path / "summary.md").read_text(encoding="utf-8")
    assert "default/api" in summary  # moved, or Pending
    assert "❌ worse" in summary
    assert (tmp_path / "junit.xml").exists()


def test_an_optional_case_is_left_out_where_its_files_are_not_there(tmp_path: Path) -> None:
    case = "{name: elsewhere, files: [nowhere], optional: true}"
    path = tmp_path / "suite.yaml"
    path.write_text(f"{{apiVersion: gxsim/v1alpha1, kind: BenchSuite, spec: {{cases: [{case}]}}}}")
    suite, measured = run_suite(path)
    assert measured == []
    assert find_skipped_cases(suite, path) == {"elsewhere": "nowhere"}


def test_a_node_that_is_removed_takes_its_running_pods_along(tmp_path: Path) -> None:
    pods = [
        {
            "apiVersion": "v1",
            "kind": "Pod",
            "metadata": {
                "name": f"web-{node}",
                "uid": node,
                "ownerReferences": [{"kind": "ReplicaSet", "name": "web", "uid": "web", "controller": True}],
            },
            "spec": {"nodeName": node, "containers": [{"name": "main", "image": "x"}]},
            "status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]},
        }
        for node in ("a", "b")
    ]
    (tmp_path / "cluster.yaml").write_text("\n---\n".join((SUITE_NODES, *map(json.dumps, pods))))
    case = BenchCase(name="without a", files=("cluster.yaml",), remove_nodes=("a",))
    placed = place_case(load_case(case, tmp_path)).pods().columns
    assert sorted(placed["node"]) == ["b", "c"]
    with pytest.raises(ScenarioError, match=r"^without z: removeNodes: node 'z' not found"):
        load_case(BenchCase(name="without z", files=("cluster.yaml",), remove_nodes=("z",)), tmp_path)


@pytest.mark.slow
def test_a_cut_to_one_replica_is_worse_and_in_nothing_better(tmp_path: Path) -> None:
    shut, verdicts = gate(tmp_path, web=SUITE_WEB.replace("replicas: 3", "replicas: 1"))
    assert (shut, verdicts["on_one_node"], "better" in verdicts.values()) == (True, "worse", False)


@pytest.mark.slow
def test_clock_figures_sum_over_nodes_and_regions_as_stored_baselines_do() -> None:
    figures = measure(
        BenchCase(name="gx", files=("node-loss.yaml",), clock=True), ROOT / "scenarios", speed=False
    ).figures
    assert (figures["clock_services_lost"], figures["clock_pods_short"]) == (60, 54)


def sized_suite(folder, small_pods, *, fail_on="regressions", large_cpu="1"):
    """Write a suite whose median pod is small only while small pods are the majority."""
    objects = [builders.node(name, cpu="8") for name in "abcd"]
    objects += [builders.deployment("small", small_pods, cpu="100m"), builders.deployment("large", 8, cpu=large_cpu)]
    builders.write_yaml(folder / "apps.yaml", objects)
    spec = {"failOn": fail_on, "cases": [{"name": "all", "files": ["apps.yaml"]}]}
    return builders.write_yaml(
        folder / "suite.yaml", [{"apiVersion": "gxsim/v1alpha1", "kind": "BenchSuite", "spec": spec}]
    )


def update_baseline(suite):
    baseline = suite.with_name("baseline.json")
    words = ["bench", str(suite), "--baseline", str(baseline), "--update", "--no-speed"]
    assert CliRunner().invoke(app, words, catch_exceptions=False).exit_code == 0
    return baseline


@pytest.mark.slow
def test_removing_pods_does_not_reduce_headroom(tmp_path):
    baseline = update_baseline(sized_suite(tmp_path, 12))
    result = gxsim.bench(sized_suite(tmp_path, 4), baseline=baseline, speed=False)
    headroom = next(finding for finding in result.findings if finding.figure == "headroom")
    assert (headroom.now - headroom.before, result.verdict) == (8, Verdict.OK)


@pytest.mark.slow
def test_an_update_keeps_the_reference_pod(tmp_path):
    update_baseline(sized_suite(tmp_path, 12))
    assert read_baseline(update_baseline(sized_suite(tmp_path, 4)))["all"].reference_pod.cpu_milli == 100


@pytest.mark.slow
def test_a_baseline_without_a_reference_pod_does_not_fail_on_removed_pods(tmp_path):
    baseline = update_baseline(sized_suite(tmp_path, 12))
    stored = json.loads(baseline.read_text())
    del stored["cases"]["all"]["referencePod"]
    baseline.write_text(json.dumps(stored))
    assert gxsim.bench(sized_suite(tmp_path, 4), baseline=baseline, speed=False).passed


@pytest.mark.slow
@pytest.mark.parametrize(
    ("fail_on", "large_cpu", "passed"),
    [("regressions", "1100m", False), ("outcomes", "1100m", True), ("outcomes", "3", False)],
)
def test_a_suite_may_fail_only_on_outcomes(tmp_path, fail_on, large_cpu, passed):
    baseline = update_baseline(sized_suite(tmp_path, 12))
    suite = sized_suite(tmp_path, 12, fail_on=fail_on, large_cpu=large_cpu)
    assert gxsim.bench(suite, baseline=baseline, speed=False).passed == passed
