"""The size of the default pod, and the count with preemption."""

import pytest

import gxsim
from tests.support import builders
from tests.support.cases import loads

NODES = [builders.node(name, zone="east") for name in "ab"]
PLACEHOLDERS = [
    builders.priority_class("spare", -10),
    builders.deployment("shop/spare", 4, cpu="1", pod_spec={"priorityClassName": "spare"}),
]
WEB = builders.deployment("shop/web", 2, cpu="1")


def count_fits(tmp_path, objects, situation="now", **options):
    answer = gxsim.headroom(builders.write_list(tmp_path / "cluster.json", [*NODES, *objects]), **options)
    return {row["counting"]: row["fits"] for row in answer.fits.rows() if row["situation"] == situation}


@pytest.mark.parametrize("namespace", ["", "shop", "tools"])
def test_pods_without_requests_do_not_shrink_the_default_pod(tmp_path, namespace):
    objects = [WEB, builders.deployment("shop/idle", 5), builders.deployment("tools/idle", 1)]
    assert count_fits(tmp_path, objects, namespace=namespace)["requests"] == 6


def test_default_pod_of_a_cluster_without_requests(tmp_path):
    assert count_fits(tmp_path, [builders.deployment("shop/idle", 2)])["requests"] == 80


@pytest.mark.slow_variations
@pytest.mark.parametrize("workload", ["", "web"])
@pytest.mark.parametrize(("situation", "expected"), [("now", (2, 6)), ("n-1", (0, 2))])
def test_placeholders_can_be_preempted(tmp_path, workload, situation, expected):
    fits = count_fits(tmp_path, [*PLACEHOLDERS, WEB], situation, workload=workload)
    assert (fits["requests"], fits["preemption"]) == expected


@pytest.mark.slow
@pytest.mark.parametrize("replicas", [8, 9])
def test_the_simulation_runs_as_many_replicas(tmp_path, replicas):
    path = builders.write_list(tmp_path / "cluster.json", [*NODES, *PLACEHOLDERS, WEB])
    pods = gxsim.whatif(path, scale=f"web={replicas}").after.pods().rows()
    assert sum(pod["workload"] == "shop/web" and bool(pod["node"]) for pod in pods) == 2 + 6


@pytest.mark.slow
def test_victims_still_count_against_the_quota(tmp_path):
    quota = builders.resource("ResourceQuota", "shop/team", spec={"hard": {"pods": "9"}})
    assert count_fits(tmp_path, [*PLACEHOLDERS, WEB, quota], workload="web")["preemption"] == 3


@pytest.mark.slow
@pytest.mark.parametrize(
    "pod_spec",
    [
        {"priorityClassName": "polite"},
        {"priorityClassName": "spare"},
        {"affinity": builders.anti_affinity("spare", builders.ZONE)},
    ],
)
def test_pods_that_cannot_preempt(tmp_path, pod_spec):
    polite = builders.priority_class("polite", 100, preemptionPolicy="Never")
    web = builders.deployment("shop/web", 0, cpu="1", pod_spec=pod_spec)
    assert "preemption" not in count_fits(tmp_path, [*PLACEHOLDERS, polite, web], workload="web")


@pytest.mark.parametrize(("options", "pods"), [({}, 5), ({"workload": "shop/web"}, 3)])
def test_hpas_settle_first_only_for_the_default_pod(options, pods):
    objects = loads.cluster(*loads.service(pod_spec={}), builders.hpa("shop/web", 3, 5), loads.describe("cpuTime", 2.4))
    assert gxsim.headroom(objects, **options).state.pod_active.sum() == pods
