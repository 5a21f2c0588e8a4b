"""Which CPU a load factor multiplies, and against which limits and replicas it counts."""

import math

import pytest

from gxsim.kube.controllers.hpa.steady_state import find_steady_states
from gxsim.kube.demand.containers import usable_cpu_milli
from gxsim.kube.demand.workloads import build_demand
from gxsim.model.k8s.metrics import LoadFactors
from tests.support.builders import hpa, live
from tests.support.cases.load import limited, load_cluster, usage_csv, web


def traffic(day):
    return math.sin(math.pi * day) ** 2  # 1 at noon


def at_night(day):
    return 0.1 < day % 1 < 0.15


def demand_of_other(folder, other, load, *, has_service, front=traffic):
    objects = [obj for obj in web(None, on=["a2"], key="shop/other") if has_service or obj["kind"] != "Service"]
    usage = usage_csv(1, 300, web_0=lambda day: (400 * front(day), 100), other_0=lambda day: (other(day), 100))
    demand = build_demand(load_cluster(folder, *web(None, on=["a1"]), *objects, usage=usage).cluster, ()).with_load(
        load
    )
    row = demand.rows["shop/other"]
    assert demand.loaded_series(row).find_busy_time()[1] == pytest.approx(demand.cpu_milli[row], rel=1e-4)
    return demand.cpu_milli[row]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("other", "has_service", "expected"),
    [
        pytest.param(lambda day: 3 + 800 * at_night(day), False, 803, id="nightly job"),
        pytest.param(lambda day: 3 + 800 * (0.5 < day < 0.55), False, 803, id="job at noon"),
        pytest.param(lambda day: 200 * traffic(day) + 500 * at_night(day), True, 800, id="backup of a database"),
        pytest.param(lambda day: 900 if day < 0.005 else 200 * traffic(day), True, 800, id="start-up"),
        pytest.param(lambda day: 100 + 200 * traffic(day), True, 900, id="base"),
        pytest.param(lambda day: 200 * traffic(day), False, 800, id="queue worker"),
        pytest.param(lambda day: 200 * traffic(day + 0.4), True, 800, id="users in another time zone"),
        pytest.param(lambda day: 200, True, 800, id="flat Service"),
        pytest.param(lambda day: 1000, False, 4000, id="throttled"),
    ],
)
def test_only_cpu_that_follows_traffic_is_multiplied(tmp_path, other, has_service, expected):
    assert demand_of_other(tmp_path, other, LoadFactors(4), has_service=has_service) == pytest.approx(
        expected, rel=0.01
    )


@pytest.mark.parametrize(("has_service", "expected"), [(True, 2400), (False, 900)])
def test_flat_traffic_cannot_tell_about_a_service(tmp_path, has_service, expected):
    milli = demand_of_other(
        tmp_path, lambda day: 100 + 500 * at_night(day), LoadFactors(4), has_service=has_service, front=lambda day: 1
    )
    assert milli == pytest.approx(expected)


def test_a_factor_that_names_a_workload_multiplies_its_job(tmp_path):
    load = LoadFactors(workloads={"shop/other": 2})
    assert demand_of_other(tmp_path, lambda day: 800 * at_night(day), load, has_service=False) == 1600


@pytest.mark.parametrize(("used", "usable"), [(75, 200), (300, 300)])
def test_usage_per_pod_counts_against_the_main_container(tmp_path, used, usable):
    proxy = limited("500m", "2", "istio-proxy") | {"image": "istio/proxyv2:1.22.0"}
    objects = web(None, on=["a1"], containers=[proxy, limited("100m", "200m")])
    [entry] = build_demand(load_cluster(tmp_path, *objects, usage=f"pod,cpu_m\nweb-5d9c-0,{used}").cluster, ()).entries
    assert entry.is_split_assumed
    assert usable_cpu_milli(entry.workload.template, entry.container_shares) == pytest.approx(usable)


def test_an_hpa_on_an_external_metric_has_its_recorded_replicas(tmp_path):
    queue = {"metric": {"name": "queue"}, "target": {"type": "AverageValue", "averageValue": "5"}}
    scaler = live(hpa("shop/web", 1, 30, metrics=[{"type": "External", "external": queue}]))
    usage = usage_csv(0.1, **{f"web_x000{n}": lambda day: (600, 100) for n in range(5)})
    case = load_cluster(tmp_path, *web(None, on=["a1"]), scaler, usage=usage)
    states = find_steady_states(case.cluster, build_demand(case.cluster, ()), case.model.control_plane)
    assert states["shop/web"].replicas == 5
