"""A reserve by pool in ``check``, ``diff``, ``whatif`` and ``bench``."""

from dataclasses import replace

import pytest

import gxsim
from gxsim.commands.report.render import render
from gxsim.commands.studies.bench.bench_baseline import write_baseline
from gxsim.commands.studies.bench.bench_history import make_entry
from gxsim.commands.studies.bench.report.bench import metric_title
from gxsim.commands.studies.bench.report.metric_files import format_openmetrics
from tests.support.builders import deployment, document, node, write_yaml

pytestmark = pytest.mark.usefixtures("findings_without_fixes")

GROUP = "eks.amazonaws.com/nodegroup"
DB_TAINT = [{"key": "db", "effect": "NoSchedule"}]


@pytest.fixture(autouse=True)
def _in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def cluster(replicas, name="c.yaml"):
    """Write a pool of 12 CPU with *replicas* pods of 1 CPU, beside an empty pool of 32 CPU."""
    apps = [node(f"apps-{number}", labels={GROUP: "apps"}) for number in range(3)]
    db = [node(f"db-{number}", cpu="16", labels={GROUP: "db"}, taints=DB_TAINT) for number in range(2)]
    return write_yaml(name, [*apps, *db, deployment("shop/web", replicas, cpu="1", memory="100Mi")])


def suite(*expect, **spec):
    return write_yaml("suite.yaml", [document("Suite", "goals", expect=list(expect), **spec)])


def broken(result):
    return [(row["object"], row["after"]) for row in result.tables["findings"].rows() if row["rule"] == "expectation"]


def bench(replicas, *expect, baseline=None):
    cases = [{"name": "shop", "files": [str(cluster(replicas))]}]
    return gxsim.bench(suite(*expect, cases=cases), baseline=baseline, speed=False)


def test_check_judges_each_pool_and_rejects_an_unknown_one():
    assert broken(gxsim.check(cluster(6), suite=suite("cpu_percent(*, node) < 70", "cpu_percent < 20"))) == [
        ("pool/apps", "75.0% without apps-0")
    ]
    with pytest.raises(gxsim.ScenarioError, match="the pools are apps and db"):
        gxsim.check(cluster(6), suite=suite("cpu_percent(app) < 70"))


def test_a_zone_reserve_is_undecided_without_zones():
    result = gxsim.check(cluster(2), suite=suite("cpu_percent(apps, zone) < 70"))
    assert broken(result) == [("pool/apps", "a node has no zone label")]


@pytest.mark.slow
@pytest.mark.parametrize(("replicas", "objects"), [(5, []), (6, ["pool/apps"])])
def test_diff_blames_the_change_that_breaks_a_reserve(replicas, objects):
    result = gxsim.diff(cluster(4, "old.yaml"), cluster(replicas), suite=suite("cpu_percent(apps, node) < 70"))
    assert [name for name, _ in broken(result)] == objects


@pytest.mark.slow
def test_whatif_judges_the_reserve_after_a_node_is_removed():
    result = gxsim.whatif(cluster(3), remove_node="apps-2", suite=suite("cpu_percent(apps, node) < 70"))
    assert broken(result) == [("pool/apps", "75.0% without apps-0")]


def test_bench_fails_a_full_pool():
    result = bench(9, "cpu_percent(*) < 70")
    assert [(failure.now, failure.detail) for failure in result.failures] == [(75, "75.0% for pool/apps")]


def test_bench_stores_each_known_reserve_of_the_fullest_pool():
    measured = bench(6, "cpu_percent(*, node) < 80", "cpu_percent(apps, zone) < 80", "cpu_percent < 80").measured
    assert measured[0].objectives == {"pool_cpu_percent *, node": 75}
    assert make_entry("s", measured, "abc").cases["shop"]["pool_cpu_percent *, node"] == 75
    assert 'gxsim_pool_cpu_percent{case="shop",pool="*, node"} 75.0' in format_openmetrics(measured)
    assert metric_title("pool_cpu_percent *, node") == "cpu_percent(*, node)"


@pytest.mark.slow_variations
@pytest.mark.parametrize(("stored", "verdicts"), [({}, []), ({"pool_cpu_percent *, node": 10}, ["changed"])])
def test_only_its_bound_fails_a_reserve_whatever_the_baseline_has(stored, verdicts, tmp_path):
    first, file = bench(6, "cpu_percent(*, node) < 80"), tmp_path / "baseline.json"
    write_baseline(file, first.suite, [replace(first.measured[0], objectives=stored)])
    result = bench(6, "cpu_percent(*, node) < 80", baseline=file)
    assert result.passed
    assert [finding.verdict for finding in result.findings if finding.figure.startswith("pool_")] == verdicts


@pytest.mark.parametrize(
    ("replicas", "expect", "hidden"),
    [
        (9, ["cpu_percent < 70"], ["apps"]),
        (9, ["cpu_percent < 70", "cpu_percent(apps) < 80"], []),
        (9, ["pending == 0"], []),
        (11, ["pending == 0"], ["apps"]),
    ],
)
def test_bench_names_a_pool_that_the_average_hides(replicas, expect, hidden):
    result = bench(replicas, *expect)
    assert result.passed
    assert [level.pool_name for level in result.measured[0].hidden_pools] == hidden
    assert any("pool apps" in fact for fact in render(result).foot.checked) == bool(hidden)


def test_lose_says_that_it_ignores_a_reserve():
    result = gxsim.lose(cluster(3), "apps-0", suite=suite("cpu_percent(apps) < 10"), advise=False)
    assert any("cpu_percent(apps) < 10" in caveat for caveat in render(result).foot.not_checked)
