"""``diff`` and ``whatif`` compare the assessments of both sides, each under its own suite."""

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from tests.support import builders as b
from tests.support.seeded_edits import NODE_SETS, Shop, ingress, served

NODES = NODE_SETS["three nodes"]
UNSIMULATED = {"override": {"statefulSet": {"spec": {"replicas": 3}}}}
RABBIT = b.resource("RabbitmqCluster", "shop/queue", "rabbitmq.com/v1beta1", spec=UNSIMULATED)


def suite(*expect, **spec):
    return b.document("Suite", expect=list(expect), **spec)


def exception(name, **fields):
    return {"object": name, "rule": "node-loss", "reason": "One licence", "lastDay": "2999-01-01", **fields}


def findings(result, severity="error"):
    return [(finding.object, finding.rule) for finding in result.all_findings if finding.severity == severity]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("old", "new"),
    [
        ({"exceptions": [exception("shop/web")]}, {}),
        ({"exceptions": [exception("shop/web")]}, {"exceptions": [exception("shop/web", lastDay="2020-01-01")]}),
        ({"expect": ["unavailable(*) < 10m"]}, {}),
    ],
    ids=["deleted exception", "backdated exception", "tighter target"],
)
def test_a_stricter_suite_that_the_cluster_misses_is_an_error(old, new):
    sides = (
        [*served("web", 1), b.document("Suite", **{"expect": ["unavailable(*) < 2m"]} | spec)] for spec in (old, new)
    )
    result = gxsim.diff(*sides)
    assert (findings(result), result.expected.columns["verdict"]) == ([("shop/web", "expectation")], ["broken"])


@pytest.mark.slow
def test_a_tighter_target_that_was_missed_already_does_not_block():
    result = gxsim.diff(*([*served("web", 1), suite(f"unavailable(*) < {limit}")] for limit in ("2m", "1m")))
    assert (result.fails, result.expected.columns["verdict"]) == (False, ["as before"])


@pytest.mark.slow
def test_a_renamed_workload_must_take_its_target_along():
    old, renamed = [*served("web", 2), suite("unavailable(shop/web) < 2m")], served("front", 2)
    assert findings(gxsim.diff(old, [*renamed, old[-1]])) == [("shop/web", "suite")]
    assert findings(gxsim.diff(old, [*renamed, suite("unavailable(shop/front) < 2m")])) == []


@pytest.mark.slow
def test_an_outage_without_a_target_blocks_only_if_it_turns_survive_red():
    green = [*served("web", 2), suite("unavailable(shop/web) < 2m")]
    red = [*green, *served("reports", 1)]
    assert findings(gxsim.diff(green, red)) == [("shop/reports", "node-loss")]
    assert findings(gxsim.diff(red, [*red, *served("admin", 1)])) == []


@pytest.mark.slow
def test_an_unseen_application_blocks_only_when_it_is_new():
    old = [*NODES, *served("web", 2)]
    assert findings(gxsim.diff(old, [*old, RABBIT], max_downtime="2m")) == [("shop/queue", "not-judged")]
    assert not gxsim.diff([*old, RABBIT], [*old, RABBIT, *served("api", 2)], max_downtime="2m").fails


@pytest.mark.slow
def test_new_luck_is_a_warning_and_old_luck_is_not_reported():
    old = served("web", 2)
    lucky = [*old, *served("api", 2, spread="")]
    result = gxsim.diff(old, lucky, max_downtime="2m")
    assert (result.verdict, findings(result, "warning")) == (Verdict.WARNING, [("shop/api", "spread")])
    assert gxsim.diff(lucky, [*lucky, *served("admin", 2)], max_downtime="2m").verdict is Verdict.OK


@pytest.mark.slow
def test_whatif_fails_if_arguments_make_a_cache_keep_data():
    old, new = Shop.on("three nodes"), Shop.on("three nodes")
    new.container("cache")["args"] = ["--appendonly", "yes"]
    result = gxsim.whatif(old.documents, apply=new.find("Deployment", "cache"))
    assert (result.fails_on(), findings(result.review)) == (True, [("shop/cache", "data-loss")])


@pytest.mark.slow
def test_an_undecided_host_names_the_possible_dependency_of_its_backend():
    rest = [*served("db", 1), ingress("front", "shop.example.com", "web")]
    rest.append(suite("unavailable(*) < 10m", "unavailable(shop.example.com) < 1m"))
    calls_db = [{"name": "DATABASE_URL", "value": "postgres://db:80/shop"}]
    result = gxsim.diff([*served("web", 2), *rest], [*served("web", 2, env=calls_db), *rest])
    (finding,) = (finding for finding in result.all_findings if finding.severity == "error")
    assert finding.after.endswith("if shop/web needs shop/db")
    assert finding.fix.startswith("Shorten the outage of shop/db, unless shop/web does not need it.")


@pytest.mark.slow
def test_a_tighter_target_is_located_in_its_own_suite(tmp_path):
    for side, limit in (("old", "10m"), ("new", "2m")):
        (tmp_path / side).mkdir()
        b.write_yaml(tmp_path / side / "apps.yaml", [*served("web", 1), *served("db", 1)])
        b.write_yaml(
            tmp_path / side / "accepted.yaml", [b.document("Suite", "risks", exceptions=[exception("shop/db")])]
        )
        b.write_yaml(tmp_path / side / "targets.yaml", [suite(f"unavailable(*) < {limit}")])
    (finding,) = gxsim.diff(tmp_path / "old", tmp_path / "new").all_findings
    assert finding.location.file.endswith("new/targets.yaml")
    assert "< 2m" in (tmp_path / "new/targets.yaml").read_text().splitlines()[finding.location.line - 1]


@pytest.mark.slow
@pytest.mark.parametrize(("is_running", "event"), [(False, "without one node"), (True, "without b")])
def test_a_missed_target_names_the_node_only_if_the_input_places_the_pod(is_running, event):
    web = b.deployment("shop/web", 1)
    nodes = [b.node("a", cpu="4"), b.node("b", cpu="2")]
    objects = b.snapshot(*nodes, *b.running(web, "b")) if is_running else [*nodes, web]
    sides = ([*objects, b.service("shop/web"), suite(f"unavailable(*) < {limit}")] for limit in ("20m", "10s"))
    (finding,) = [finding for finding in gxsim.diff(*sides).all_findings if finding.severity == "error"]
    assert event in finding.message
