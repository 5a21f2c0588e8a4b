"""The score of ``gxsim survive``: against hand calculations, full runs and ``lose``, as a badge and in CI."""

import json
import math
import shlex
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

import pytest
from typer.testing import CliRunner, Result

import gxsim
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.base.runs.work_budget import WorkBudget
from gxsim.analysis.failures.outage.service_impact import FailureRuns, simulate_impact
from gxsim.analysis.fixes.edits.revisions import apply_changes
from gxsim.analysis.inputs.case import resolve_case
from gxsim.cli import app
from gxsim.commands.failures.survive.score import Score, compute_score, format_score
from gxsim.commands.failures.survive.score_fixes import ScoreTables
from tests.support import builders as b
from tests.support.builders import Object
from tests.support.cases.remediation import pinned_app, written
from tests.support.messages import Like


def survive(*words: str) -> Result:
    return CliRunner().invoke(app, ["survive", *words], env={"COLUMNS": "200"})


def needs(*pairs: str, **fields: Any) -> Object:
    """A Model in which of each of *pairs* the first needs the second."""
    stated = [{"from": f"Deployment/{a}", "to": f"Service/{b}", **fields} for a, b in map(str.split, pairs)]
    return {"apiVersion": "gxsim/v1alpha1", "kind": "Model", "metadata": {"name": "m"}, "spec": {"needs": stated}}


def scored(path: str, namespace: str = "") -> Score:
    return compute_score(SimulationStart(resolve_case(path)), namespace)


def count_full_runs(runs: FailureRuns) -> int:
    return len(runs.failures) - len(runs._shortcut_impacts)


def by_service(score: Score, column: str) -> dict[str, Any]:
    return {row["service"].partition("/")[2]: row[column] for row in score.services.rows()}


SHOP = [*pinned_app("core", on="a"), *pinned_app("web", replicas=2), *pinned_app("docs", replicas=2), needs("web core")]


@pytest.mark.slow
def test_a_small_cluster_has_the_score_that_is_worked_out_by_hand(tmp_path: Path) -> None:
    """2 nodes, 4 parts of the control plane and 2 failures for each of 3 workloads are 12 failures.

    docs has a pod on each node, and stops only with all of them: 1. core also stops with its one pod and its node: 3.
    web is like docs, and needs core: 1 + 3. That is 8 of 36, and 28 / 36 = 77.7 %.
    """
    path = written(tmp_path, SHOP, nodes="ab")
    score, of_core = gxsim.survive(path).score, ("node a", "crash loop of default/core", "all pods of default/core")
    assert by_service(score, "stopped_by") == {
        "web": (*of_core, "all pods of default/web"),
        "core": of_core,
        "docs": ("all pods of default/docs",),
    }
    assert by_service(score, "score_percent") == {"web": 800 / 12, "core": 900 / 12, "docs": 1100 / 12}
    assert [(row["failure_kind"], row["failures"], row["outages"]) for row in score.total.rows()] == [
        ("all", 12, 8),
        ("node", 2, 2),
        ("crash loop", 3, 2),
        ("all pods", 3, 4),
        ("control plane", 4, 0),
    ]
    assert format_score(score.percent) == "77.7%"


@pytest.mark.slow
@pytest.mark.parametrize(("target", "failure"), [("a", "node a"), ("deploy/core", "all pods of default/core")])
def test_lose_names_the_same_services(tmp_path: Path, target: str, failure: str) -> None:
    path = written(tmp_path, SHOP, nodes="ab")
    failing = gxsim.lose(path, target, duration_s="1h", advise=False).tables["failing"]
    stopped = {row["service"] for row in scored(path).services.rows() if failure in row["stopped_by"]}
    assert stopped == {row["object"] for row in failing.rows() if row["state"] == "fails"} != set()


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["answer", "ready", "start"])
def test_shared_short_runs_stop_what_a_whole_run_of_each_failure_stops(tmp_path: Path, kind: str) -> None:
    objects = [
        *pinned_app("web", replicas=2),
        *pinned_app("core", on="a"),
        *pinned_app("docs"),
        needs("web core", kind=kind),
    ]
    objects[0]["spec"]["template"]["spec"]["containers"][0]["readinessProbe"] = {"httpGet": {"port": 80}}
    runs = FailureRuns(SimulationStart(resolve_case(written(tmp_path, objects, nodes="ab"))))
    assert runs.evaluate() == [simulate_impact(runs.sweep, failure, runs.working) for failure in runs.failures]
    assert count_full_runs(runs) == 6 + 2 * (kind == "ready")


@pytest.mark.slow
def test_the_score_depends_on_neither_the_order_of_documents_nor_other_options(tmp_path: Path) -> None:
    objects = [*pinned_app("core"), *pinned_app("web"), *pinned_app("docs"), needs("web core")]
    first, second = written(tmp_path, objects, nodes="ab"), written(tmp_path, objects[::-1], "other", nodes="ba")
    other = gxsim.survive(second, sizes=1, most=1, horizon_s="2m", duration_s="5s", jobs=2).score
    assert [*other.services.rows()] == [*scored(first).services.rows()]


@pytest.mark.slow
def test_a_service_that_is_down_from_the_start_scores_0_and_one_without_pods_is_named(tmp_path: Path) -> None:
    outside = pinned_app("mail")[1] | {"spec": {"type": "ExternalName", "externalName": "mail.example.org"}}
    path, badge = (
        written(tmp_path, [*pinned_app("core", cpu="64"), *SHOP[2:], outside], nodes="ab"),
        tmp_path / "score.svg",
    )
    assert by_service(scored(path), "score_percent") == {"core": 0, "web": 0, "docs": 90}
    assert scored(path).not_judged == ("default/mail",)
    survive("-f", path, "--badge", str(badge))
    assert ElementTree.parse(badge).findtext("{*}title") == "gxsim score: 30.0%, 2 down"


@pytest.mark.slow
def test_an_inferred_need_of_another_namespace_lowers_only_the_score_at_worst(tmp_path: Path) -> None:
    web = [one | {"metadata": {"name": "web", "namespace": "shop"}} for one in pinned_app("web", replicas=2)]
    web[0]["spec"]["template"]["spec"]["containers"][0]["env"] = [{"name": "DB", "value": "http://core.default.svc:80"}]
    path = written(tmp_path, [*pinned_app("core", on="a"), *web], nodes="ab")
    (own,) = scored(path, "shop").services.rows()
    assert (own["score_percent"], own["at_worst_percent"]) == (90, 60)
    assert own in scored(path).services.rows()


@pytest.mark.slow
def test_the_three_best_changes_are_named_and_each_gives_its_score(tmp_path: Path) -> None:
    singles = [one for name in ("cart", "core", "mail", "queue") for one in pinned_app(name)]
    path = written(tmp_path, [*singles, *SHOP[2:6], needs("web queue", "docs queue")], nodes="ab")
    answer = json.loads(survive("-f", path, "-o", "rows").stdout)
    gains = answer["tables"]["score_gains"]
    assert [(row["workload"], row["outages_avoided"]) for row in gains] == [
        ("default/queue", 6),
        ("default/cart", 2),
        ("default/core", 2),
    ]
    for row in gains:
        again = json.loads(survive("-f", path, *shlex.split(row["options"]), "--no-advise", "-o", "json").stdout)
        assert again["score_percent"] == row["score_with_change_percent"] > answer["score_percent"]


@pytest.mark.slow
@pytest.mark.parametrize(("workload", "whole_runs"), [("docs", 6), ("web", 8), ("core", 7)])
def test_after_a_change_only_what_reaches_it_is_played_again(tmp_path: Path, workload: str, whole_runs: int) -> None:
    objects = [*pinned_app("web"), *pinned_app("core"), *pinned_app("docs"), needs("web core", kind="ready")]
    objects[0]["spec"]["template"]["spec"]["containers"][0]["readinessProbe"] = {"httpGet": {"port": 80}}
    case = resolve_case(written(tmp_path, objects, nodes="ab"))
    changed = SimulationStart(apply_changes(case, {"changes": f"replica={workload}"}))
    runs = FailureRuns(changed, before=compute_score(SimulationStart(case)).cache)
    assert (runs.evaluate(), count_full_runs(runs)) == (FailureRuns(changed).evaluate(), whole_runs)


@pytest.mark.slow
def test_the_best_change_is_found_on_a_screened_node(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("gxsim.analysis.fixes.remediation.outcomes.count_affordable_nodes", lambda start: 0)
    path = written(tmp_path, [*pinned_app("mail", on="a"), *pinned_app("core"), *SHOP[2:4], SHOP[-1]])
    assert next(gxsim.survive(path, sizes=1).gains.table.rows())["workload"] == "default/core"


@pytest.mark.slow
def test_a_replica_that_would_exhaust_memory_comes_with_a_node(tmp_path: Path) -> None:
    usage = [{"namespace": "default", "workload": "core", "cpu": "1", "memory": "5Gi", "source": "test"}]
    usage.append(usage[0] | {"workload": "web"})
    path = written(tmp_path, [*pinned_app("core"), *SHOP[2:4], needs() | {"spec": {"usage": usage}}], nodes="abcd")
    (gain,) = gxsim.survive(path).gains.table.rows()
    assert gain["options"] == "--with node=c --with replica=default/core --with spread=default/core"


@pytest.mark.slow
def test_past_its_limits_survive_says_so_and_plays_when_asked(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("gxsim.commands.failures.survive.assess.SWEEP_WORK", 20)
    monkeypatch.setattr("gxsim.commands.failures.survive.score_fixes.RUNS_PER_NODE", 10**6)
    path = written(tmp_path, pinned_app("core"), nodes="ab")
    assert gxsim.survive(path).score.is_too_large
    assert not len(gxsim.survive(path, score=True).gains.table)
    assert len(gxsim.survive(path, advise=True).gains.table) == 1


@pytest.mark.slow
def test_the_screen_simulates_no_score_unless_it_shows_it(tmp_path, monkeypatch):
    path = str(written(tmp_path, pinned_app("core"), nodes="ab"))
    scored = []
    monkeypatch.setattr(
        "gxsim.commands.failures.survive.score_fixes.compute_score",
        lambda start, *_, **__: scored.append(start) or Score(),
    )
    assert "core" in survive("-f", path, "--no-advise").stdout
    assert not scored
    survive("-f", path, "--no-advise", "-v")
    assert len(scored) == 1


def test_the_other_tables_play_no_standard_failure(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delattr("gxsim.commands.failures.survive.score_fixes.compute_score")
    assert len(gxsim.survive(written(tmp_path, SHOP, nodes="ab"), sizes=1).tables["survival"]) == 2


@pytest.mark.slow
def test_a_notebook_shows_the_score_and_its_changes(tmp_path: Path) -> None:
    reply = gxsim.cluster(written(tmp_path, pinned_app("core"), nodes="ab")).survive()
    assert reply.service_scores.score_percent.tolist() == [62.5]
    assert "core is stateless" in reply._repr_html_()


@pytest.mark.slow
def test_each_of_several_clusters_has_its_score(tmp_path: Path) -> None:
    paths = [written(tmp_path, pinned_app("core", replicas=count), str(count), nodes="ab") for count in (1, 2)]
    assert json.loads(survive(*paths, "-o", "json").stdout)["tables"]["clusters"]["columns"]["score_percent"] == [
        62.5,
        87.5,
    ]


@pytest.mark.parametrize(
    ("words", "message"),
    [
        ("--badge score.png", "--badge: ...score.png"),
        ("--badge score.svg --no-score", "--badge: ...--no-score"),
        ("--advise other.json", "--advise: ...one cluster..."),
    ],
)
def test_options_that_cannot_be_followed_are_refused(tmp_path: Path, words: str, message: str) -> None:
    result = survive(written(tmp_path, SHOP), *words.split())
    assert str(result.exception) == Like(message)


def test_a_score_is_never_rounded_up() -> None:
    assert [*map(format_score, (0, 68.75, 99.56, 99.9996, 100))] == ["0.0%", "68.7%", "99.56%", "99.99960%", "100.0%"]


def suite(folder: Path, **spec: Any) -> str:
    (path := folder / "suite.json").write_text(
        json.dumps({"apiVersion": "gxsim/v1alpha1", "kind": "BenchSuite", "spec": spec})
    )
    return str(path)


@pytest.mark.slow
@pytest.mark.parametrize("is_asked", [True, False])
def test_bench_compares_the_score_only_where_the_case_asks(tmp_path: Path, is_asked: bool) -> None:
    path = suite(tmp_path, cases=[{"name": "shop", "files": ["cluster.json"], "score": is_asked}])
    words = ["bench", path, "--baseline", str(tmp_path / "baseline.json"), "--no-speed"]
    written(tmp_path, SHOP[:-1], nodes="ab")
    assert CliRunner().invoke(app, [*words, "--update"]).exit_code == 0
    written(tmp_path, SHOP, nodes="ab")
    result = CliRunner().invoke(app, words)
    assert (result.exit_code, "77.78" in result.stdout) == (1, is_asked)  # the new outage fails in both


@pytest.mark.slow
def test_bench_and_diff_judge_a_minimum(tmp_path: Path) -> None:
    old, new = (written(tmp_path, pinned_app("core", replicas=count), str(count), nodes="ab") for count in (2, 1))
    expect = ["score >= 80%", "service_score(default/*) >= 70%", "score >= 62.5%"]
    path = suite(tmp_path, cases=[{"name": "shop", "files": [new]}], expect=expect)
    verdicts = ["broken", "broken", "holds"]
    assert [*gxsim.bench(path, speed=False).tables["gate"].columns["verdict"]] == verdicts
    result = CliRunner().invoke(app, ["diff", old, new, "--suite", path, "-o", "json"])
    assert (result.exit_code, json.loads(result.stdout)["tables"]["expected"]["columns"]["verdict"]) == (1, verdicts)


@pytest.mark.slow
def test_a_replica_can_be_tried_beside_a_deployment_that_names_its_node(tmp_path: Path) -> None:
    pinned = pinned_app("pinned")[0]
    pinned["spec"]["template"]["spec"]["nodeName"] = "b"
    path = written(tmp_path, [pinned, *pinned_app("web")], nodes="ab")
    assert gxsim.survive(path, changes="replica=default/web").score.outages == 1


@pytest.mark.parametrize(("limit", "is_asked"), [(10, False), (math.inf, True)])
def test_reading_the_score_asks_for_it(monkeypatch: pytest.MonkeyPatch, limit: float, is_asked: bool) -> None:
    monkeypatch.setattr("gxsim.commands.failures.survive.score_fixes.compute_score", lambda *_, **__: Score())
    scoring = ScoreTables(None, "", WorkBudget(limit), known={}, planning=None, advise=None)
    assert scoring.is_asked == is_asked
    assert scoring.score.percent is None
    assert scoring.is_asked


@pytest.mark.parametrize(("score", "has_table"), [(None, True), (False, False)])
def test_the_score_can_be_turned_off(score: bool | None, has_table: bool) -> None:
    objects = [b.node("a"), b.node("b"), b.deployment("shop/web", 2, cpu="1")]
    assert ("score" in gxsim.survive(objects, score=score, advise=False).tables) == has_table
