"""The bill of an autoscaled pool by the hour, against arithmetic."""

import math
from itertools import cycle
from statistics import fmean

import pytest

import gxsim
from gxsim.commands.capacity.forecast.report.screen import forecast_answer
from tests.support import builders as b
from tests.support.answers import grid_rows
from tests.support.cases.load import END_S, cpu_hpa
from tests.support.node_pools import app, autoscaler, eks_node

IMAGE = "registry.k8s.io/autoscaling/cluster-autoscaler:v1.31.0"
POD_SUFFIXES = [5 * letter for letter in "bcdfghjk"]
NODE_COST = 73  # a month


def office_hours(hour):
    """Return the CPUs that shop/web uses: 7.8 for eight hours a day, and 1.9 otherwise."""
    return 7.8 if 9 <= hour % 24 < 17 else 1.9


def write_case(
    folder, cpus=office_hours, *, days=7, on=("w0", "w0"), zones="a", min_nodes=1, flags=(), hpa=None, **options
):
    """Write a pool whose nodes each take two pods of shop/web, which its HPA keeps at 1 CPU each, and a fixed pool."""
    priced = {"annotations": {"gxsim/price": "0.1 EUR"}}
    workers = [eks_node(name, "apps", zone=zone, metadata=priced) for name, zone in zip(sorted(set(on)), cycle(zones))]
    system = b.node("system", cpu="1", ready=True, metadata={"annotations": {"gxsim/price": "0.05 EUR"}})
    objects = [
        *b.snapshot(system, *workers),
        *app("web", on, **({"cpu": "2"} | options)),
        hpa or cpu_hpa(100, 50),
        *autoscaler("cluster-autoscaler", IMAGE, ["system"], *flags),
        b.document("Model", "pools", nodePools=[{"name": "apps", "minNodes": min_nodes, "maxNodes": 50}]),
    ]
    rows = ["time,pod,cpu_milli,memory_mib"]
    for hour in range(-24 * days, 1):
        pods = POD_SUFFIXES[: math.ceil(cpus(hour))]
        rows += [f"{END_S + 3600 * hour},shop/web-5d9c-{pod},{1000 * cpus(hour) / len(pods)},100" for pod in pods]
    return [b.write_list(folder / "cluster.json", objects), b.write_text(folder / "usage.csv", "\n".join(rows))]


def forecast(files, **options):
    return gxsim.forecast(files, horizon_days=62, survive="node=0", **(options or {"growth": "50%/month"}))


def apps_by_month(result):
    rows = [row for row in result.tables["pool_months"].rows() if row["pool"] == "apps"]
    return [(row["floor_nodes"], row["mean_nodes"], row["nodes"]) for row in rows]


@pytest.mark.slow_variations
@pytest.mark.parametrize("option", ["growth", "load"])
def test_each_hour_has_the_nodes_of_its_pods(tmp_path, option):
    result = forecast(write_case(tmp_path), **{option: "100%/month"})
    assert apps_by_month(result) == [(1, 2, 4), (2, 4, 8), (4, 8, 16)]
    assert (result.plan.bill_in(1), result.plan.cost_in(1)) == (4.5 * NODE_COST, 8.5 * NODE_COST)
    assert result.plan.budget.bill == (2.5 + 4.5) * NODE_COST
    answer = forecast_answer(result)
    assert "511 EUR" in answer.headline
    assert [*grid_rows(answer.table)[0].values()] == ["Mar–Apr 2026", "apps", "1", "3.0", "8", "438 EUR"]


@pytest.mark.slow
def test_weekends_count(tmp_path):
    def weekdays(hour):
        return office_hours(hour) if hour % 168 < 120 else 1.9

    hourly = [math.ceil(math.ceil(weekdays(hour)) / 2) for hour in range(168)]
    assert apps_by_month(forecast(write_case(tmp_path, weekdays)))[0] == (1, round(fmean(hourly), 2), 4)


@pytest.mark.slow
def test_without_a_week_the_bill_is_that_of_the_peak(tmp_path):
    result = forecast(write_case(tmp_path, days=3))
    assert apps_by_month(result)[0] == (None, None, 4)
    assert result.plan.bill_in(0) == result.plan.cost_in(0)
    assert "at most" in forecast_answer(result).headline


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("options", "nodes"),
    [
        ({"on": ["w0", "w1"], "min_nodes": 2}, (2, 2.67, 4)),
        ({"flags": ["--scale-down-enabled=false"]}, (4, 4, 4)),
        ({"hpa": cpu_hpa(100, 50, min_replicas=6)}, (3, 3.33, 4)),
    ],
    ids=["minimum size", "no scale-down", "minReplicas"],
)
def test_settings_raise_the_floor(tmp_path, options, nodes):
    assert apps_by_month(forecast(write_case(tmp_path, **options)))[0] == nodes


@pytest.mark.slow
def test_pods_that_share_no_node_are_not_packed(tmp_path):
    port = {"ports": [{"containerPort": 80, "hostPort": 80}]}
    containers = [b.container(resources={"requests": {"cpu": "2"}}) | port]
    files = write_case(tmp_path, on=["w0", "w1"], cpu=None, containers=containers)
    assert apps_by_month(forecast(files))[0] == (2, 4, 8)


@pytest.mark.slow
def test_pods_that_are_spread_over_zones_keep_a_node_in_each(tmp_path):
    spread = {
        "maxSkew": 1,
        "topologyKey": "topology.kubernetes.io/zone",
        "whenUnsatisfiable": "DoNotSchedule",
        "labelSelector": {"matchLabels": {"app": "web"}},
    }
    files = write_case(tmp_path, on=["w0", "w1"], zones="ab", pod_spec={"topologySpreadConstraints": [spread]})
    assert apps_by_month(forecast(files, growth="0"))[0] == (2, 2.67, 4)


@pytest.mark.slow_variations
@pytest.mark.parametrize(("threshold", "nodes"), [(0.4, (4, 4, 4)), (0.6, (2, 2, 4))])
def test_nodes_that_are_too_full_to_be_removed_stay(tmp_path, threshold, nodes):
    flags = [f"--scale-down-utilization-threshold={threshold}"]
    files = write_case(tmp_path, lambda hour: 3.9, on=["w0", "w1", "w2", "w3"], flags=flags)
    assert apps_by_month(forecast(files))[0] == nodes
