"""Finding, merging and validating Suites."""

from datetime import UTC, date, datetime

import pytest

import gxsim
from gxsim.analysis.failures.targets.suite import resolve_suite
from gxsim.commands.changes.review.findings import CATALOGUE, LOOSER_SUITE
from gxsim.errors import ScenarioError
from gxsim.model.spec.suite import EXPLICIT_RULES, RULE_IDS
from gxsim.util.git_commit import Commit
from gxsim.util.memory_files import LIVE_FILE, MemoryFile, mounted
from tests.support import builders as b
from tests.support.suites import exception, suite, well_run


def test_suites_in_the_input_merge_with_named_ones(tmp_path):
    b.write_yaml(tmp_path / "cluster.yaml", [*well_run(), suite("unavailable(prod/*) < 2m")])
    b.write_yaml(tmp_path / "bench.yaml", [suite("unavailable(prod/*) < 1s", kind="BenchSuite")])
    team = b.write_yaml(tmp_path / "team" / "suite.yaml", [suite("unavailable(dev/*, zone) < 1m")])
    merged = resolve_suite(gxsim.load(tmp_path), [team, suite("unavailable(app:shop, drain) == 0s")])
    targets = [(target.pattern, target.failure, target.limit_s) for target in merged.targets]
    assert targets == [("app:shop", "drain", 0), ("dev/*", "zone", 60), ("prod/*", "node", 120)]
    assert len(merged.names) == 3


@pytest.mark.slow
def test_a_suite_is_found_inside_a_kustomization(tmp_path, kubectl):
    b.write_text(tmp_path / "kustomization.yaml", "namespace: prod\nresources: [web.yaml]\n")
    b.write_yaml(tmp_path / "web.yaml", [b.deployment("web")])
    b.write_yaml(tmp_path / "suite.yaml", [suite("unavailable(prod/*) < 2m")])
    assert [target.limit_s for target in resolve_suite(gxsim.load(tmp_path)).targets] == [120]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("target", "problem"),
    [
        ("unavailable(prod/*, rack) < 1m", "unknown failure"),
        ("unavailable(, zone) < 1m", "expected a name"),
        ("unavailable(prod/*) > 1m", "upper bound"),
        ("unavailable(prod/*) < soon", "duration"),
        ("unavailable(app:shpo) < 1m", "matches nothing.*app:shop"),
    ],
)
def test_a_bad_target_is_reported_with_its_line(tmp_path, target, problem):
    text = f"apiVersion: gxsim/v1alpha1\nkind: Suite\nspec:\n  expect:\n    - {target}\n"
    with pytest.raises(ScenarioError, match=rf"suite\.yaml:5.*{problem}"):
        gxsim.survive(well_run(), suite=b.write_text(tmp_path / "suite.yaml", text))


@pytest.mark.parametrize("value", ["soon", "", -1, float("inf"), float("nan")])
def test_max_downtime_must_be_a_finite_duration(value):
    with pytest.raises(ScenarioError, match="max_downtime"):
        resolve_suite(None, max_downtime=value)


def test_exceptions_expire_by_the_commit_unless_the_cluster_is_live(monkeypatch):
    commit = Commit("a", datetime(2020, 1, 1, tzinfo=UTC))
    monkeypatch.setattr("gxsim.loader.scenario.suites.find_commit", lambda folder: commit)
    document, today = suite(exceptions=[exception("web")]), date.today()
    assert resolve_suite(None, document).day == date(2020, 1, 1)
    with mounted(MemoryFile(LIVE_FILE, bytes, ())):
        assert resolve_suite(None, document).day >= today


def test_exceptions_can_name_every_rule_but_the_one_that_reports_them():
    assert {*CATALOGUE, *EXPLICIT_RULES} - {LOOSER_SUITE} == RULE_IDS


def test_init_writes_a_suite_that_applies_once_uncommented_and_never_overwrites_it(tmp_path):
    cluster = b.write_yaml(tmp_path / "cluster.yaml", well_run())
    path = gxsim.init(cluster, tmp_path / "out").suite
    assert not resolve_suite(None, path)
    path.write_text(path.read_text().replace("    # ", "    "))
    assert gxsim.init(cluster, tmp_path / "out", force=True).suite is None
    edited = resolve_suite(None, path)
    assert ({target.failure for target in edited.targets}, len(edited.exceptions)) == ({"node", "zone", "drain"}, 1)
