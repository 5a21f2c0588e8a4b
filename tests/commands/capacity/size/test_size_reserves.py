"""``size`` with a Suite's reserves, across zones, and with several shapes."""

import itertools
from collections import Counter

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.fit.placement.reserves import find_missed_reserves
from gxsim.model.spec.suite import read_expectation
from tests.support.builders import daemon_set, deployment, document, node, running, snapshot, write_yaml

GROUP = "eks.amazonaws.com/nodegroup"
DB_TAINT = [{"key": "db", "effect": "NoSchedule"}]
SMALL, LARGE = "name=small,cpu=4,memory=8Gi,price=1", "name=large,cpu=16,memory=32Gi,price=3"


@pytest.fixture(autouse=True)
def _in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def workers(count, prefix="w", **options):
    return [node(f"{prefix}{number}", **options) for number in range(count)]


def web(replicas, key="shop/web", **options):
    return deployment(key, replicas, cpu="1", memory="100Mi", **options)


def size(objects, *expect, **options):
    return gxsim.size(write_yaml("c.yaml", objects), suite=document("Suite", "goals", expect=list(expect)), **options)


def added(result, column="shape"):
    counts = Counter()
    for row in result.rows_of("scheduler"):
        counts[row[column]] += row["nodes"]
    return counts


@pytest.mark.parametrize(
    ("replicas", "reserve", "nodes"),
    [
        (19, "cpu_percent < 70", 3),
        (14, "cpu_percent(*) < 70", 2),
        (14, "cpu_percent(*) <= 70", 1),
        (14, "cpu_percent(workers, node) <= 70", 2),
        (2, "cpu_percent(*) < 5", 7),
    ],
)
def test_the_fewest_nodes_that_keep_the_reserve_are_added(replicas, reserve, nodes):
    result = size([*workers(4), web(replicas)], reserve)
    assert (added(result).total(), result.is_proven, result.limit.name) == (nodes, True, reserve)
    assert list(result.tables["reserves"].columns["kept"]) == [True]


def test_nodes_go_to_the_pool_that_misses_its_reserve():
    db = web(
        6, "shop/db", pod_spec={"nodeSelector": {GROUP: "db"}, "tolerations": [{"key": "db", "operator": "Exists"}]}
    )
    nodes = [*workers(3, cpu="16", labels={GROUP: "apps"}), *workers(2, "db", labels={GROUP: "db"}, taints=DB_TAINT)]
    objects = [*nodes, web(4), db]
    assert added(size(objects, "cpu_percent(*, node) < 70")) == {"like db0": 2}

    other_shape = size(objects, "cpu_percent(*, node) < 70", shapes=SMALL)
    assert [level.pool_name for level in other_shape.reserve_check.missed] == ["db"]
    assert other_shape.verdict is Verdict.AT_RISK


def test_pods_that_follow_new_nodes_into_a_pool_are_counted():
    nodes = [*workers(2, labels={GROUP: "apps"}), *workers(2, "x", labels={GROUP: "extra"})]
    result = size([*nodes, web(14)], "cpu_percent(apps) < 60")
    assert (list(added(result)), result.reserve_check.missed) == (["like w0"], [])
    assert not result.is_proven


def test_a_zone_reserve_is_kept_by_nodes_in_every_zone():
    nodes = [node(zone, zone=zone) for zone in "abc"]
    assert added(size([*nodes, web(11)], "cpu_percent(*, zone) < 70"), "zone") == {"a": 1, "b": 1, "c": 1}


@pytest.mark.slow
def test_the_cheapest_mix_matches_a_search_of_all_mixes():
    objects, reserve = [*workers(2), web(22), daemon_set("shop/agent", cpu="500m")], "cpu_percent(*, node) < 60"
    result, costs = size(objects, reserve, shapes=[SMALL, LARGE]), []
    for small, large in itertools.product(range(12), range(5)):
        lost = 16 if large else 4
        if (22 + 0.5 * (1 + small + large)) / (8 + 4 * small + 16 * large - lost) < 0.6:
            costs.append(small + 3 * large)
    assert (result.cost_of("scheduler"), result.is_proven) == (pytest.approx(min(costs)), True)
    assert not find_missed_reserves(result.state, [read_expectation(reserve)])


@pytest.mark.slow
def test_removal_stops_at_the_reserve():
    objects = [*snapshot(*workers(6)), *running(web(6), [f"w{number}" for number in range(6)])]
    assert len(size(objects, "pending == 0").rows_of("remove")) == 3
    result = size(objects, "cpu_percent(*, node) < 50")
    assert (len(result.rows_of("remove")), result.is_proven, result.reserve_check.missed) == (1, False, [])


@pytest.mark.parametrize("reserve", ["cpu_percent(wokers) < 90", "cpu_percent(*, zone) < 90"])
def test_a_reserve_that_cannot_be_judged_is_unknown(reserve):
    assert size([*workers(2), web(4)], reserve).verdict is Verdict.UNKNOWN


def test_other_expectations_are_named_as_ignored():
    result = size([*workers(1), web(5)], "headroom > 3", "cpu_percent > 10", "cpu_percent < 99")
    assert [note.subject for note in result.notes if "ignored" in note.reason] == ["headroom > 3", "cpu_percent > 10"]


@pytest.mark.slow
def test_new_nodes_even_out_the_zones():
    nodes = [*workers(3, "a", zone="a"), *workers(1, "b", zone="b"), *workers(1, "c", zone="c")]
    assert added(size([*nodes, web(44)], survive="node"), "zone") == {"a": 1, "b": 3, "c": 3}


@pytest.mark.parametrize(
    ("name", "last_day", "nodes"),
    [("pool/workers", "2999-01-01", 0), ("pool/db", "2999-01-01", 2), ("pool/workers", "2001-01-01", 2)],
)
def test_no_node_is_added_or_removed_for_a_miss_that_an_exception_accepts(name, last_day, nodes):
    exception = {"object": name, "rule": "expectation", "reason": "A test cluster may be full", "lastDay": last_day}
    suite = document("Suite", "goals", expect=["cpu_percent(*) < 70"], exceptions=[exception])
    result = gxsim.size(write_yaml("c.yaml", [*workers(4), web(14)]), suite=suite)
    assert (added(result).total(), result.has_saving, result.reserve_check.missed) == (nodes, False, [])
