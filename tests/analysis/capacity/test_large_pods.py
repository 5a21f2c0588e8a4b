"""Which workloads count as large, and when ``size`` and ``forecast`` say that they force a plan."""

import pytest

import gxsim
from gxsim.analysis.base.fix_table import Label, list_fixes, select_fixes
from gxsim.analysis.capacity.large_pods import PreemptionSaving, find_exposed_daemon_sets, find_large_workloads
from gxsim.commands.capacity.size.concerns import SizeConcern
from gxsim.commands.report.render import render
from tests.support import builders as b

TAINT = {"key": "dedicated", "value": "data", "effect": "NoSchedule"}
NODES = [b.node("a", cpu="4"), b.node("b", cpu="4"), b.node("c", cpu="5")]


def app(name, on, cpu, **options):
    return b.running(b.deployment(f"shop/{name}", cpu=cpu, **options), on)


@pytest.mark.parametrize(
    ("new_node", "expected"),
    [
        (b.node("new", cpu="4"), "shop/db"),
        (b.node("new", cpu="8", labels={"pool": "data"}, taints=[TAINT]), "shop/store"),
    ],
)
def test_only_pods_that_may_use_the_new_nodes_are_large(new_node, expected):
    in_pool = {"nodeSelector": {"pool": "data"}, "tolerations": [TAINT]}
    objects = [
        *NODES,
        b.node("data", cpu="8", labels={"pool": "data"}, taints=[TAINT]),
        b.deployment("shop/db", 1, cpu="2500m"),
        b.deployment("shop/web", 2, cpu="500m"),
        b.deployment("shop/store", 1, cpu="3", pod_spec=in_pool),
        b.deployment("shop/backup", 1, cpu="500m", pod_spec=in_pool),
    ]
    [node] = gxsim.load([new_node]).cluster.nodes
    assert find_large_workloads(gxsim.place(objects).state, [node]) == (expected,)


def test_size_names_no_large_pod_if_preemption_saves_nothing(tmp_path):
    objects = b.snapshot(*NODES, *app("db", "abc", "3"), *app("web", "abc", "100m"))
    sizing = gxsim.size(b.write_list(tmp_path / "cluster.json", objects), scale="db=5")
    assert (sizing.added_nodes, sizing.preemption_saving) == (2, None)


def test_size_searches_only_once_without_large_pods(monkeypatch):
    monkeypatch.delattr("gxsim.commands.capacity.size.large_pods.let_preempt")
    sizing = gxsim.size(b.snapshot(*NODES, *app("web", "abc" * 4, "900m")), scale="web=21")
    assert (sizing.added_nodes, sizing.preemption_saving, sizing.fragile_workloads) == (2, None, ())


@pytest.fixture
def without_gap(tmp_path):
    """Write three nodes that have the capacity for a node failure in sum, but no gap for the large pod."""
    objects = b.snapshot(*NODES, *app("db", "a", "3"), *app("web", "bbbcccccc", "500m"))
    return b.write_list(tmp_path / "cluster.json", objects)


@pytest.mark.slow
def test_size_counts_the_nodes_that_preemption_saves(without_gap):
    saving = gxsim.size(without_gap, survive="node", growth="shop/web=80%").preemption_saving
    assert saving == PreemptionSaving(("shop/db",), 2, {"like=a": 1})


@pytest.mark.parametrize(("rate", "expected"), [(10, None), (45, PreemptionSaving(("shop/db",), 2, {"like=a": 1}))])
def test_forecast_counts_the_nodes_that_preemption_saves_of_two_or_more(without_gap, rate, expected):
    forecast = gxsim.forecast(without_gap, growth=f"shop/web={rate}%/month", horizon_days=31)
    assert forecast.capacity.demand.preemption_saving == expected
    assert any("shop/db" in block.title for block in render(forecast).blocks) == bool(expected)


def test_a_higher_priority_exposes_only_the_daemon_sets_that_are_its_peers_and_in_its_way():
    in_pool = {"nodeSelector": {"pool": "data"}, "tolerations": [TAINT]}
    objects = [
        *NODES,
        b.node("data", cpu="8", labels={"pool": "data"}, taints=[TAINT]),
        b.priority_class("high", 1000),
        b.priority_class("low", -10),
        b.daemon_set("shop/agent", cpu="100m"),
        b.daemon_set("shop/critical", cpu="100m", pod_spec={"priorityClassName": "high"}),
        b.daemon_set("shop/filler", cpu="100m", pod_spec={"priorityClassName": "low"}),
        b.daemon_set("shop/elsewhere", cpu="100m", pod_spec=in_pool),
        b.daemon_set("shop/no-requests"),
        b.deployment("shop/db", 1, cpu="2500m"),
        b.deployment("shop/web", 2, cpu="500m"),
    ]
    assert find_exposed_daemon_sets(gxsim.place(objects).state, ["shop/db"]) == ("shop/agent",)


def test_forecast_keeps_daemon_set_pods_from_being_preempted_and_says_so():
    agent = b.running(b.daemon_set("shop/agent", cpu="100m"), "abc")
    objects = b.snapshot(*NODES, *agent, *app("db", "a", "3"), *app("web", "bbbcccccc", "500m"))
    forecast = gxsim.forecast(objects, growth="shop/web=45%/month", horizon_days=31)
    saving = forecast.capacity.demand.preemption_saving
    assert saving == PreemptionSaving(("shop/db",), 3, {"like=a": 1}, daemon_sets=("shop/agent",))
    assert any("shop/agent" in fix.text for fix in list_fixes(forecast.fixes))


def test_the_largest_pod_is_named_first():
    objects = [
        *NODES,
        *(b.deployment(f"shop/{name}", 1, cpu=cpu) for name, cpu in {"a": "2", "b": "2500m", "c": "1"}.items()),
    ]
    state = gxsim.place(objects).state
    assert find_large_workloads(state, state.nodes[:1]) == ("shop/b", "shop/a")


@pytest.mark.slow
def test_the_fix_for_a_raised_count_holds_when_it_is_applied(without_gap):
    question = {"survive": "node", "growth": "shop/web=80%"}
    sizing = gxsim.size(without_gap, **question)
    [fix] = select_fixes(list_fixes(sizing.fixes), [SizeConcern.LARGE_PODS])
    assert (fix.label, fix.changes) == (Label.FIX, (("add_node", "like=a,count=1"), ("changes", "priority=shop/db")))
    assert [row["nodes"] for row in sizing.rows_of("preemption")] == [1]
    assert gxsim.size(without_gap, add_node="like=a", changes="priority=shop/db", **question).is_enough
