"""``paths``, ``check``, ``bench``, ``diff``, ``whatif`` and ``headroom`` judge an objective alike."""

import json
import random
from pathlib import Path

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.targets.suite import resolve_suite
from gxsim.analysis.fixes.remediation.propose import propose_for_overload
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.questions.latency.objectives import ObjectiveMeter
from gxsim.analysis.questions.latency.steady_state import SteadyState
from gxsim.cli import app
from gxsim.commands.studies.bench.bench_baseline import read_baseline, write_baseline
from gxsim.commands.studies.bench.bench_history import make_entry
from gxsim.commands.traffic.paths.report.screen import paths_answer
from gxsim.errors import ScenarioError
from tests.support import builders
from tests.support.cases.objectives import exception, shop, suite, web

pytestmark = pytest.mark.usefixtures("findings_without_fixes")

EXAMPLE = Path(gxsim.__file__).parents[1] / "docs" / "example-traces"


def bench(folder, objects, *expect, baseline=None, **spec):
    builders.write_yaml(folder / "case.yaml", objects)
    cases = [{"name": "prod", "files": ["case.yaml"]}]
    file = builders.write_yaml(folder / "suite.yaml", [suite(*expect, cases=cases, **spec)])
    return gxsim.bench(file, baseline=baseline, speed=False)


def diff(folder, old, new, *expect):
    files = (builders.write_yaml(folder / name, objects) for name, objects in (("old.yaml", old), ("new.yaml", new)))
    return gxsim.diff(*files, suite=suite(*expect) if expect else None)


def levels(result, *rules):
    return [row["severity"] for row in result.findings.rows() if row["rule"] in rules]


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(4))
def test_the_commands_agree(tmp_path, seed):
    draw = random.Random(seed)
    replicas, time_ms, failure = draw.randint(3, 6), draw.choice([20, 50, 120]), ", node" * (seed % 3 == 2)
    rate = round(draw.uniform(0.35, 0.45) * replicas * 250 / time_ms, 1)
    old, new = (shop(web(replicas=replicas), rate=load * rate, serviceTime=f"{time_ms}ms") for load in (1, 4))
    measure = draw.choice(["p50", "p99"])
    (value_s,) = gxsim.paths(new, suite=suite(f"{measure}(all{failure}) < 1h")).tables["objectives"].columns["value"]
    is_met = seed % 2 == 0
    text = f"{measure}(all{failure}) < {1000 * value_s * (1.3 if is_met else 0.85):.1f}ms"

    by_paths = gxsim.paths(new, suite=suite(text))
    assert by_paths.tables["objectives"].columns["status"] == ["met" if is_met else "violated"]
    assert by_paths.verdict.is_error != is_met
    by_bench = bench(tmp_path, new, text)
    assert (by_bench.passed, by_bench.findings[0].now) == (is_met, value_s)
    errors = [] if is_met else ["error"]
    assert levels(gxsim.check(new, suite=suite(text)), "expectation") == errors
    assert levels(diff(tmp_path, old, new, text), "expectation") == errors
    by_whatif = gxsim.whatif(old, load="4x", suite=suite(text))
    assert (levels(by_whatif, "expectation"), by_whatif.fails_on()) == (errors, not is_met)

    (limit,) = gxsim.headroom(new, suite=suite(text)).load.objectives
    assert (limit.factor >= 1) == is_met
    if is_met:
        for factor, verdict in ((limit.factor, "holds"), (1.3 * limit.factor, "broken")):
            loaded = gxsim.whatif(new, load=f"{factor:.2f}x", suite=suite(text))
            assert loaded.review.expected.columns["verdict"] == [verdict]


@pytest.mark.slow
def test_paths_shows_the_judged_requests_in_its_table():
    result = gxsim.paths(shop(), suite=suite("p99(all) < 1s"))
    assert result.tables["objectives"].columns["value"] == [result.totals[0].observed_p99_s]
    assert paths_answer(result).foot.checked[0].startswith("Met: p99(all) < 1s (")


@pytest.mark.slow_variations
def test_paths_judges_the_objectives_of_a_scenario_as_run_does():
    expect = ["p99(all) < 100ms", "answered(all) >= 99%", "pending == 0"]
    objects = [*shop(), builders.document("Scenario", horizon="5m", expect=expect, dataPlane=["traffic"])]
    result = gxsim.paths(objects)
    assert result.verdict is Verdict.DEGRADED
    assert result.tables["objectives"].columns["status"] == ["violated", "met"]
    assert result.tables["objectives"].columns["value"] == [
        item.observed for item in gxsim.simulate(objects).verdicts[:2]
    ]


@pytest.mark.slow
def test_bench_keeps_the_values_in_its_baseline_and_history(tmp_path):
    first, file = bench(tmp_path, shop(), "p99(all) < 1s"), tmp_path / "baseline.json"
    write_baseline(file, first.suite, first.measured)
    (value_ms,) = read_baseline(file)["prod"].objectives.values()
    assert value_ms == pytest.approx(1000 * first.findings[0].now, abs=1e-3)
    assert make_entry("s", first.measured, "abc").cases["prod"]["p99_ms all"] == value_ms

    slower = bench(tmp_path, shop(rate=24), "p99(all) < 2s", baseline=file)
    (row,) = (finding for finding in slower.findings if finding.figure == "p99_ms all")
    assert (slower.passed, row.verdict, row.before) == (True, "changed", value_ms)

    older = json.loads(file.read_text())
    del older["cases"]["prod"]["objectives"]
    assert bench(tmp_path, shop(), "p99(all) < 1s", baseline=builders.write_json(file, older)).verdict is Verdict.OK


def test_bench_cannot_pass_an_objective_without_requests(tmp_path):
    result = bench(tmp_path, shop()[:-1], "p99(all) < 1s")
    assert (result.verdict, result.passed) == (Verdict.UNKNOWN, False)
    assert bench(tmp_path, shop()[:-1], "p99(all) < 1s", exceptions=[exception("path/all", "expectation")]).passed


@pytest.mark.slow
def test_a_close_call_fails_no_gate(tmp_path):
    text = "p99(all) < 460ms"
    for result in (diff(tmp_path, shop(web(replicas=3)), shop(), text), bench(tmp_path, shop(), text)):
        assert result.verdict is Verdict.UNKNOWN
        assert getattr(result, "passed", None) or not result.fails


def test_a_misspelled_path_is_an_error_in_the_suite():
    with pytest.raises(ScenarioError, match="did you mean 'page'"):
        gxsim.check(shop(), suite=suite("p99(pgae) < 1s"))


@pytest.mark.slow_variations
@pytest.mark.parametrize(("rate", "expected"), [(22, []), (32, ["warning"])])
def test_without_an_objective_a_rise_by_half_is_a_warning(tmp_path, rate, expected):
    assert levels(diff(tmp_path, shop(), shop(rate=rate)), "latency") == expected


@pytest.mark.slow
def test_an_objective_that_was_missed_blocks_only_if_it_gets_worse(tmp_path):
    text = "p99(all) < 100ms"
    assert diff(tmp_path, shop(), shop(web(replicas=3)), text).expected.columns["verdict"] == ["as before"]
    assert diff(tmp_path, shop(web(replicas=3)), shop(), text).expected.columns["verdict"] == ["broken"]


@pytest.mark.slow
@pytest.mark.parametrize("expect", [(), ("p99(all) < 1s",)])
def test_other_changes_simulate_no_request(tmp_path, monkeypatch, expect):
    monkeypatch.setattr(SteadyState, "__init__", lambda *_: pytest.fail("requests are simulated"))
    old, bumped = shop(web(), web("blog")), web()
    bumped[0]["spec"]["template"]["spec"]["containers"][0]["image"] = "app:2"
    for new in (shop(web(), web("blog", 5, cpu_limit="200m")), shop(bumped, web("blog")), shop(bumped, web("blog", 3))):
        assert not diff(tmp_path, old, new, *expect).objectives


@pytest.mark.slow
def test_diff_reads_the_traces_as_those_of_the_old_manifests(tmp_path):
    others = [EXAMPLE / name for name in ("traces.jsonl.gz", "usage.csv", "model.yaml")]
    old, new, policy = EXAMPLE / "manifests.yaml", tmp_path / "new.yaml", suite("p99(all) < 600ms")
    new.write_text(old.read_text().replace("limits: {cpu: 300m}", "limits: {cpu: 100m}"))
    by_diff = gxsim.diff([old, *others], [new, *others], suite=policy)
    limit = "images/render:spec.template.spec.containers[0].resources.limits.cpu=100m"
    assert by_diff.fails
    assert by_diff.objectives == gxsim.whatif([old, *others], set=limit, suite=policy).review.objectives


@pytest.mark.slow
def test_an_hpa_follows_the_load_before_latency_is_judged(tmp_path):
    def scaled(max_replicas):
        metric = {
            "type": "Resource",
            "resource": {"name": "cpu", "target": {"type": "Utilization", "averageUtilization": 80}},
        }
        return shop([*web(), builders.hpa("shop/web", 2, max_replicas, metrics=[metric])], rate=32, cpuTime="10ms")

    text = "p99(all) < 600ms"
    assert diff(tmp_path, scaled(8), scaled(2), text).expected.columns["verdict"] == ["broken"]
    assert diff(tmp_path, scaled(2), scaled(8), text).expected.columns["verdict"] == ["holds"]


def test_paths_shows_the_latency_of_the_settled_hpa():
    metric = {
        "type": "Resource",
        "resource": {"name": "cpu", "target": {"type": "Utilization", "averageUtilization": 80}},
    }
    objects = shop([*web(replicas=1), builders.hpa("shop/web", 1, 8, metrics=[metric])], rate=32, cpuTime="10ms")
    result = gxsim.paths(objects, suite=suite("p99(all) < 1s"))
    assert result.tables["objectives"].columns["value"] == [result.totals[0].observed_p99_s]


@pytest.mark.slow
def test_a_limit_range_can_break_an_objective(tmp_path):
    old = shop(cpuTime="8ms")
    limit_range = {
        "apiVersion": "v1",
        "kind": "LimitRange",
        "metadata": {"name": "defaults", "namespace": "shop"},
        "spec": {"limits": [{"type": "Container", "default": {"cpu": "100m"}}]},
    }
    result = diff(tmp_path, old, [*old, limit_range], "p99(all) < 600ms")
    assert result.expected.columns["verdict"] == ["broken"]
    assert result.all_findings[0].assumption is not None


def test_an_objective_that_the_change_tightens_is_judged(tmp_path):
    old, new = ([*shop(), suite(f"p99(all) < {bound}")] for bound in ("1s", "100ms"))
    result = diff(tmp_path, old, new)
    assert (result.expected.columns["verdict"], result.fails) == (["as before"], False)


@pytest.mark.slow
def test_headroom_passes_the_suite_on_to_the_next_command(tmp_path):
    case = builders.write_yaml(tmp_path / "shop.yaml", shop(rate=10))
    file = builders.write_yaml(tmp_path / "suite.yaml", [suite("p99(all) < 100ms")])
    output = CliRunner().invoke(app, ["headroom", "-f", str(case), "--suite", str(file)]).stdout
    suggested = output.partition("gxsim paths ")[2].partition("\n\n")[0].split()
    assert suggested[suggested.index("--suite") + 1] == str(file)


@pytest.mark.parametrize(
    ("new", "remedy"),
    [
        (shop(web(cpu_limit="100m"), cpuTime="8ms"), Remedy.THROTTLED),
        (shop(rate=32), Remedy.SLOW_STEP),
        (shop(rate=50), Remedy.SERVERS),
    ],
)
def test_only_a_full_limit_gets_the_fix_for_an_overload(new, remedy):
    case, (objective,) = gxsim.load(new), resolve_suite(None, suite("p99(all) < 600ms")).objectives
    assert propose_for_overload(ObjectiveMeter(case).judge(objective).cause).remedy is remedy


@pytest.mark.slow
def test_size_adds_the_replicas_that_keep_an_objective():
    # An M/M/1 pod has a p99 of 600 ms at 12.3 requests a second, so 3 pods carry 44 but only 4 are fast enough.
    result = gxsim.size(shop(), load="2.2x", suite=suite("p99(all) < 600ms"))
    (relief,) = result.load_changes.raises
    assert (relief.objective, result.verdict) == ("p99(all) < 600ms", Verdict.AT_RISK)
    assert "unjudged-objective" not in [gap.reason.value for gap in result.gaps]
    assert 4 <= relief.amount <= 5


@pytest.mark.slow
def test_size_adds_the_replicas_that_keep_an_objective_with_a_node_down():
    # Two pods that remain of three have a p99 of 1.15 s at 16 requests a second each.
    result = gxsim.size(shop(web(replicas=3), rate=16), load="2x", suite=suite("p99(all, node) < 750ms"))
    assert result.load_changes.raises[-1].amount == 5
    (gap,) = (gap for gap in result.gaps if gap.reason.value == "unjudged-objective")
    assert "if you remove c" in gap.cause  # by requests alone, that node is spare


@pytest.mark.slow
def test_size_changes_nothing_for_an_objective_that_is_met():
    result = gxsim.size(shop(), load="1.1x", suite=suite("p99(all) < 1s"))
    assert result.load_changes is None
    assert "unjudged-objective" not in [gap.reason.value for gap in result.gaps]


@pytest.mark.slow
def test_size_is_not_ok_if_no_change_keeps_an_objective():
    result = gxsim.size(shop(), load="1.1x", suite=suite("p99(all) < 10ms"))
    assert result.verdict is Verdict.UNKNOWN
    assert "unjudged-objective" in [gap.reason.value for gap in result.gaps]
