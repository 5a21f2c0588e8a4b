"""Which failures one month of a plan is checked against."""

import pytest

import gxsim
from gxsim.analysis.binpacking.kinds import FailureTolerance
from gxsim.commands.capacity.forecast.plan.cluster import PlannedCluster
from gxsim.commands.capacity.forecast.plan.expansion import MonthExpansion
from tests.support import builders as b
from tests.support import node_pools as pools


@pytest.mark.parametrize(("skips_autoscaled", "responses"), [(False, 1), (True, 0)])
@pytest.mark.parametrize(("data_cpu", "failed"), [("1", None), ("3", "data-1")])
def test_only_failures_of_autoscaled_nodes_are_skipped(tmp_path, skips_autoscaled, responses, data_cpu, failed):
    objects = [pools.autoscaler_status(apps=(1, 2, 20))]
    for number, cpu in enumerate("24"):
        objects.append(pools.eks_node(f"apps-{number}", "apps", {"pool": "apps"}, cpu=cpu, instance_type=f"t{cpu}"))
        objects.append(b.node(f"data-{number}", cpu=cpu, zone="a", labels={"pool": "data"}, ready=True))
    for pool, cpu in [("apps", "3"), ("data", data_cpu)]:
        objects += pools.app(pool, [f"{pool}-1"], cpu=cpu, pod_spec={"nodeSelector": {"pool": pool}})
    objects += pools.autoscaler(
        "cluster-autoscaler", "registry.k8s.io/autoscaling/cluster-autoscaler:v1.32.0", ["data-0"]
    )
    placed = gxsim.place(b.write_list(tmp_path / "cluster.json", objects))
    cluster = PlannedCluster(placed.case, placed.state)

    month = MonthExpansion(cluster, FailureTolerance(nodes=1), (), is_thorough=True, skips_autoscaled=skips_autoscaled)
    trial = month.try_mix(month.nothing)
    assert (trial.shortage and trial.shortage.lost) == failed
    assert failed or len(trial.responses) == responses


@pytest.mark.parametrize(("new_nodes", "is_pending"), [(0, True), (1, False)])
def test_pending_pods_are_those_that_lack_a_node_without_a_failure(tmp_path, new_nodes, is_pending):
    objects = [b.node("small", cpu="2"), b.node("large", cpu="4"), b.deployment("shop/web", 2, cpu="3")]
    placed = gxsim.place(b.write_list(tmp_path / "cluster.json", objects))
    cluster = PlannedCluster(placed.case, placed.state)
    counts = tuple(new_nodes if entry.offer.like == "large" else 0 for entry in cluster.offers)

    month = MonthExpansion(cluster, FailureTolerance(nodes=1), (), is_thorough=True)
    assert month.has_pending_pods(counts) == is_pending
    assert month.find_shortage(counts)
