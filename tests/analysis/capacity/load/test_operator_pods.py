"""The load limit covers the pods that operators create themselves, and counts only unmeasured pods as such."""

import pytest

import gxsim
from gxsim.analysis.capacity.load.load_basis import measure_coverage
from gxsim.analysis.capacity.load.load_headroom import find_load_limits
from gxsim.analysis.capacity.load.load_result import NOW
from gxsim.analysis.fixes.edits.load import LoadScope
from gxsim.kube.demand.supply import build_cpu_model
from gxsim.kube.demand.workloads import build_demand
from tests.support import builders as b
from tests.support.cases.load import limited, load_cluster, pod_metrics, web

NODES = ("a1", "b1")


def database(used_milli, *, owner="main", **spec):
    """Build two pods of a custom resource, each with a request and limit of 1 CPU."""
    objects = []
    for number, node in enumerate(NODES, 1):
        key, containers = f"pg/main-{number}", [limited("1", "1")]
        objects.append(
            b.live(b.pod(key, node, owner=b.owner_reference("Cluster", owner), containers=containers, **spec))
        )
        objects += [pod_metrics(key, main=used_milli)] if used_milli else []
    return objects


def load_shop(folder, *objects):
    return load_cluster(folder, *web(100, on=NODES), *objects, nodes=NODES)


@pytest.mark.parametrize("owner", ["main", "another-name"])
@pytest.mark.parametrize("namespace", ["", "pg"])
def test_the_pods_of_an_operator_can_be_the_first_limit(tmp_path, owner, namespace):
    placed = gxsim.place(load_shop(tmp_path, *database(500, owner=owner)))
    load = find_load_limits(placed, None, LoadScope(namespace), with_zones=False)
    [overloaded] = load.limits[NOW].overloaded
    assert (load.limits[NOW].factor, str(overloaded.workload), load.coverage) == (2.0, "pg/main", 1.0)
    assert not load.notes


def test_unmeasured_pods_of_an_operator_are_no_limit(tmp_path):
    load = find_load_limits(gxsim.place(load_shop(tmp_path, *database(None))), None, LoadScope(), with_zones=False)
    assert (load.limits[NOW].factor, load.coverage) == (10.0, 0.5)


def test_pods_that_run_to_completion_do_not_follow_the_load(tmp_path):
    case = load_shop(tmp_path, *database(500, restartPolicy="Never"))
    assert list(build_demand(case.cluster, ()).rows) == ["shop/web"]


@pytest.mark.parametrize(("is_measured", "coverage"), [(True, 1.0), (False, 0.5)])
def test_a_pod_without_a_workload_is_covered_if_it_has_metrics(tmp_path, is_measured, coverage):
    metrics = [pod_metrics("tools/agent", main=50)] if is_measured else []
    placed = gxsim.place(load_shop(tmp_path, b.live(b.pod("tools/agent", "a1", cpu="2")), *metrics))
    assert measure_coverage(build_cpu_model(placed.state, placed.case.model), LoadScope()) == coverage


@pytest.mark.slow
@pytest.mark.parametrize("namespace", ["", "pg"])
def test_the_advice_edits_no_inferred_workload(tmp_path, namespace):
    result = gxsim.headroom(load_shop(tmp_path, *database(900)), namespace=namespace)
    assert result.first_limit.workloads == ["pg/main"]
    [advice] = [row for row in result.fixes.records() if "pg/main" in str(row.text)]
    assert not advice.options
