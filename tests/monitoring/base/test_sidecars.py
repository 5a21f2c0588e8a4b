"""Which failures an exporter sidecar survives, and what it reports during them."""

import json

import pytest

import gxsim
from tests.support.cases.monitoring import PAGER, cluster, fail, only, replica_of, rule, run_of, scale, stop, workload

EXPORTER = "prometheuscommunity/postgres-exporter:v0.15.0"


def with_sidecar(rules=(), beside="postgres:16", address="localhost:5432/shop"):
    """The shop, whose exporter shares the pod ``store-0`` with the image *beside*."""
    objects = [one for one in cluster([*rules], PAGER) if one["metadata"]["name"] != "postgres-exporter"]
    variable = {"name": "DATA_SOURCE_URI", "value": address}
    pods, service = workload("store", EXPORTER, "c", namespace="shop", kind="StatefulSet", port=9187, env=[variable])
    other = {"name": "main", "image": beside, "readinessProbe": {"tcpSocket": {"port": 5432}}}
    pods["spec"]["template"]["spec"]["containers"].append(other)
    return [*objects, pods, service | {"metadata": {"name": "postgres-exporter", "namespace": "shop"}}]


def seen(folder, objects, *faults):
    """``up`` and ``pg_up`` before, in and after a failure; -1 without a series."""
    replica = replica_of(run_of(folder, objects, *faults))
    times_ms = [replica.run.unix_ms(60.0 * minute) for minute in (5, 19, 50)]
    expressions = (f'max({name}{{job="postgres-exporter"}}) or vector(-1)' for name in ("up", "pg_up"))
    return [replica.engine.evaluate(one, times_ms).values[0].tolist() for one in expressions]


def for_a_while(action, **more):
    return fail("store", action=action, duration="10m", **more)


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("faults", "up", "pg_up"),
    [
        ([for_a_while("crash-loop")], [1, 1, 1], [1, 0, 1]),
        ([for_a_while("pod-unresponsive")], [1, 1, 1], [1, 0, 1]),
        ([for_a_while("pod-failure")], [1, 0, 1], [1, -1, 1]),
        (
            [for_a_while("pod-failure", parameters={"successors": True}), fail("store", action="pod-kill", at="12m")],
            [1, 0, 1],
            [1, -1, 1],
        ),
        ([stop("c", at="17m", duration="3m")], [1, 0, 1], [1, -1, 1]),
        ([scale("store")], [1, -1, -1], [1, -1, -1]),
    ],
)
def test_a_sidecar_outlives_its_database_but_not_its_pod(tmp_path, faults, up, pg_up):
    assert seen(tmp_path, with_sidecar(), *faults) == [up, pg_up]


def test_a_sidecar_still_reaches_a_database_in_another_pod(tmp_path):
    objects = with_sidecar(beside="shop/store:1", address="db.shop:5432/shop")
    assert seen(tmp_path, objects, for_a_while("crash-loop")) == [[1, 1, 1], [1, 1, 1]]


def test_an_exporter_beside_a_proxy_is_what_crashes(tmp_path):
    objects = with_sidecar(beside="cloud-sql-proxy:2", address="db.shop:5432/shop")
    assert seen(tmp_path, objects, for_a_while("crash-loop")) == [[1, 0, 1], [1, -1, 1]]


def matrix(folder, objects):
    (folder / "cluster.json").write_text(json.dumps(objects))
    return gxsim.alerts(folder / "cluster.json")


@pytest.mark.slow
def test_the_matrix_has_a_failure_for_a_sidecar_and_says_what_crashes(tmp_path):
    answer = matrix(tmp_path, with_sidecar([rule("pg_up == 0", "1m")]))
    assert {row["failure"] for row in answer.alerts.rows()} == {"crash loop of shop/store-0"}
    assert any(note.subject == "exporter in the pods of shop/store" for note in answer.notes)


@pytest.mark.slow
def test_the_matrix_says_that_a_series_ends_whose_value_is_never_reached(tmp_path):
    objects = with_sidecar([rule("pg_up == 0")], beside="cloud-sql-proxy:2", address="db.example.com:5432/shop")
    why = only(matrix(tmp_path, objects).alert_rules)["why"]
    assert why == "its value stays at 1, never == 0; in some failures its series ends"
