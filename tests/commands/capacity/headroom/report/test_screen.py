"""The report of headroom."""

import re

import pytest

import gxsim
from gxsim.analysis.base.fix_table import list_fixes, select_fixes
from gxsim.analysis.base.verdict import Verdict
from gxsim.commands.capacity.headroom.report.headroom import nodes_grid, situations_grid
from gxsim.commands.capacity.headroom.report.screen import headroom_answer
from gxsim.commands.capacity.headroom.result import HeadroomConcern
from gxsim.commands.report.render import render
from tests.support import builders
from tests.support.answers import advice, assert_fits_screen, grid_rows, next_words, screen
from tests.support.cases.capacity import (
    FOUR,
    constrained_deployment,
    write_apps,
)
from tests.support.cases.real_clusters import REAL_CLUSTERS, load_real_cluster
from tests.support.paths import TESTS


def cluster(folder, replicas, *objects, nodes=3):
    """Return nodes of 4 CPUs with replicas of 1 CPU."""
    return gxsim.load(write_apps(folder, constrained_deployment("web", replicas, 1), *objects), f"{FOUR},count={nodes}")


def test_pods_that_are_pending_now_are_not_blamed_on_failures_or_reported_twice(tmp_path):
    text = screen(headroom_answer(gxsim.headroom(cluster(tmp_path, 13)), with_fixes=False))
    assert "1 pod is Pending" in text
    assert "Already Pending" not in text
    assert "other node failure" not in text


@pytest.mark.slow
def test_tainted_control_plane_nodes_do_not_count_as_capacity(tmp_path):
    tainted = builders.node("cp", control_plane=True) | {"spec": {"taints": [{"key": "cp", "effect": "NoSchedule"}]}}
    result = gxsim.headroom(cluster(tmp_path, 6, tainted, nodes=2))
    assert result.requested == ("cpu", 0.75, "workers")
    assert [row["Pool"] for row in grid_rows(render(result).table)][::2] == ["workers", "control-plane", "total"]
    assert result.candidate_nodes == {"node-0", "node-1"}


@pytest.mark.slow
def test_the_count_at_n_minus_1_stays_in_the_headline_beside_pending_pods(tmp_path):
    nodes = [builders.node("large", cpu="16"), builders.node("small", cpu="4")]
    pods = builders.running(builders.deployment("shop/big", 1, cpu="10"), ["large"])
    path = builders.write_list(tmp_path / "cluster.json", builders.snapshot(*nodes, *pods))
    podspec = builders.write_list(tmp_path / "pod.json", [builders.pod("shop/new", cpu="1")])
    headline = render(gxsim.headroom(path, podspec=podspec)).headline
    assert headline.startswith("A node failure can leave 1 pod Pending.")
    assert headline.endswith("fit, or 4 with one node down.")


@pytest.mark.parametrize(("disk", "has_column"), [("0", False), ("10Gi", True)])
def test_disk_is_shown_only_where_it_is_known_and_limits(tmp_path, disk, has_column):
    nodes = [builders.node("a", cpu="4"), builders.node("b", cpu="8")]
    for node in nodes:
        node["status"]["allocatable"]["ephemeral-storage"] = "100Gi"
    volume = builders.local_pv("disk", "a", bound_to="data/disk")
    volume["spec"]["capacity"] = {"storage": "2Ti"}
    objects = builders.snapshot(*nodes, volume, builders.pvc("data/disk", bound_to="disk"))
    pod = builders.pod("shop/new")
    pod["spec"]["containers"][0]["resources"] = {"requests": {"cpu": "1", "ephemeral-storage": disk}}
    podspec = builders.write_list(tmp_path / "pod.json", [pod])
    result = gxsim.headroom(builders.write_list(tmp_path / "cluster.json", objects), podspec=podspec)
    assert ("By disk" in grid_rows(situations_grid(result))[0]) == has_column
    assert [row["Free disk"] for row in grid_rows(nodes_grid(result))] == ["unknown", "100Gi"]


def test_pods_without_requests_are_not_checked(tmp_path):
    result = gxsim.headroom(cluster(tmp_path, 2, builders.deployment("idle", 3)))
    assert (result.pods_without_requests, "3 of 5" in render(result).foot.not_checked[0]) == (3, True)


@pytest.mark.slow
@pytest.mark.parametrize("name", REAL_CLUSTERS)
def test_default_output_fits_one_screen(name):
    assert_fits_screen(screen(gxsim.headroom(load_real_cluster(name))))


def test_pending_pods_do_not_count_as_lacking_requests(tmp_path):
    stuck = builders.deployment("idle", 1, pod_spec={"nodeSelector": {"pool": "none"}})
    assert gxsim.headroom(cluster(tmp_path, 2, stuck)).pods_without_requests == 0


@pytest.mark.slow
def test_advice_on_requests_names_the_resource(tmp_path):
    usage = tmp_path / "usage.csv"
    usage.write_text(
        "namespace,workload,cpu,memory\nshop,cart,50m,1500Mi\nshop,web,200m,200Mi\nshop,postgres,800m,1500Mi\n"
    )
    result = gxsim.headroom([TESTS.parent / "docs/example/shop.yaml", usage], usage=True)
    [fix] = select_fixes(list_fixes(result.fixes), [HeadroomConcern.REQUESTS])
    assert re.findall(r"(\w+) the (\w+) requests", fix.text) == [
        ("Raise", "memory"),
        ("Lower", "CPU"),
        ("Lower", "memory"),
    ]


def test_no_node_is_advised_for_pinned_pods(tmp_path):
    pinned = builders.deployment("mon", 1, pod_spec={"nodeSelector": {builders.HOSTNAME: "node-0"}})
    result = gxsim.headroom(cluster(tmp_path, 2, pinned))
    answer = render(result)
    assert (result.movable_pending["requests"], answer.verdict, advice(answer)) == (0, Verdict.OK, [])
    assert next_words(answer) == ["survive"]


@pytest.mark.slow
@pytest.mark.parametrize(("replicas", "is_spare"), [(2, True), (1, False)])
def test_a_node_that_only_restarts_a_spare_replica_is_marked(tmp_path, replicas, is_spare):
    nodes = [builders.node("a", cpu="4"), builders.node("b", cpu="5")]
    apps = [builders.deployment("shop/web", replicas, cpu="3"), builders.deployment("shop/db", 2 - replicas, cpu="3")]
    saving = gxsim.headroom(builders.write_list(tmp_path / "c.json", [*nodes, *apps])).redundancy_saving
    assert (saving and (saving.workloads, saving.nodes)) == ((("shop/web",), 0) if is_spare else None)
