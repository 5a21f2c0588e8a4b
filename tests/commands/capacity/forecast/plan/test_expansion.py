"""Which failures one month of a plan is checked against."""

import random

import pytest

import gxsim
from gxsim.analysis.base.runs.work_budget import WorkBudget
from gxsim.analysis.fit.checker import FitChecker
from gxsim.analysis.fit.displaced_pods import NodeDisruption
from gxsim.analysis.fit.orders import OrderTrial
from gxsim.analysis.fit.sampling import FailureTolerance
from gxsim.commands.capacity.forecast.plan.cluster import PlannedCluster
from gxsim.commands.capacity.forecast.plan.expansion import MonthExpansion
from gxsim.commands.capacity.forecast.plan.limits import PoolPeaks
from gxsim.kube.controllers.admission.pod_control import NewPod
from tests.support import builders as b
from tests.support import node_pools as pools
from tests.support.unequal import crowded_cluster


def build_two_pools(tmp_path, *workloads, max_nodes=20):
    """Return a cluster with the autoscaled pool ``apps`` and the fixed pool ``data``, each of two unequal nodes."""
    objects = [pools.autoscaler_status(apps=(1, 2, max_nodes)), *workloads]
    for number, cpu in enumerate("24"):
        objects.append(pools.eks_node(f"apps-{number}", "apps", {"pool": "apps"}, cpu=cpu, instance_type=f"t{cpu}"))
        objects.append(b.node(f"data-{number}", cpu=cpu, zone="a", labels={"pool": "data"}, ready=True))
    objects += pools.autoscaler(
        "cluster-autoscaler", "registry.k8s.io/autoscaling/cluster-autoscaler:v1.32.0", ["data-0"]
    )
    placed = gxsim.place(b.write_list(tmp_path / "cluster.json", objects))
    return PlannedCluster(placed.case, placed.state)


def app_in(pool, cpu):
    return pools.app(pool, [f"{pool}-1"], cpu=cpu, pod_spec={"nodeSelector": {"pool": pool}})


@pytest.mark.parametrize(("skips_autoscaled", "responses"), [(False, 1), (True, 0)])
@pytest.mark.parametrize(("data_cpu", "failed"), [("1", None), ("3", "data-1")])
def test_only_failures_of_autoscaled_nodes_are_skipped(tmp_path, skips_autoscaled, responses, data_cpu, failed):
    cluster = build_two_pools(tmp_path, *app_in("apps", "3"), *app_in("data", data_cpu))
    month = MonthExpansion(cluster, FailureTolerance(nodes=1), (), is_thorough=True, skips_autoscaled=skips_autoscaled)
    trial = month.try_mix(month.nothing)
    assert (trial.shortage and trial.shortage.lost) == failed
    assert failed or len(trial.responses) == responses


@pytest.mark.parametrize(("max_nodes", "responses"), [(3, 1), (4, 0)])
def test_a_pool_near_its_limit_is_still_measured_after_a_failure(tmp_path, max_nodes, responses):
    cluster = build_two_pools(tmp_path, *app_in("apps", "3"), max_nodes=max_nodes)
    is_far = PoolPeaks(cluster.state).is_far_from_limits
    month = MonthExpansion(cluster, FailureTolerance(nodes=1), (), is_thorough=False, can_replace_nodes=is_far)
    assert len(month.try_mix(month.nothing).responses) == responses


@pytest.mark.parametrize(
    ("pool", "skips_autoscaled", "is_short"), [("apps", True, False), ("apps", False, True), ("data", True, True)]
)
def test_only_pending_pods_of_autoscaled_pools_are_skipped(tmp_path, pool, skips_autoscaled, is_short):
    cluster = build_two_pools(tmp_path, *app_in(pool, "3"))
    state = cluster.state
    [pod] = [pod for pod in state.bound_pods().tolist() if state.template_of(pod).namespace == "shop"]
    cluster.floating = [NewPod(owner=int(state.pod_owner[pod]), name="more", template=state.template_of(pod))]
    month = MonthExpansion(cluster, FailureTolerance(), (), is_thorough=True, skips_autoscaled=skips_autoscaled)
    assert bool(month.find_shortage(month.nothing)) == is_short


@pytest.mark.slow
def test_the_last_failure_changes_no_verdict():
    verdicts = set()
    for seed in range(8):
        placed = gxsim.place(crowded_cluster(random.Random(seed), load=0.4))
        outcomes = set()
        for last_failure in [(), *((node,) for node in range(len(placed.state.nodes)))]:
            cluster = PlannedCluster(placed.case, placed.state)
            cluster.last_failure = last_failure
            month = MonthExpansion(cluster, FailureTolerance(nodes=1), (), is_thorough=True)
            outcomes.add(month.find_shortage(month.nothing) is None)
        assert len(outcomes) == 1
        verdicts |= outcomes
    assert verdicts == {True, False}


@pytest.mark.parametrize(("gap", "is_short"), [(3, True), (4, False)])
def test_the_worst_orders_of_a_failure_put_its_large_pod_last(gap, is_short):
    objects = [b.node("full", cpu="4"), b.node("roomy", cpu=str(gap)), b.node("tiny", cpu="1")]
    objects += [*pools.app("big", ["full"], cpu="3"), *pools.app("small", ["full"], cpu="1")]
    placed = gxsim.place(b.snapshot(*objects))
    trial = OrderTrial(
        FitChecker(placed.state, placed.case.profile, NodeDisruption.DRAIN), lambda pods: pods, WorkBudget(0)
    )
    failed = (placed.state.node_index["full"],)
    assert trial.try_first_order(failed, "") is None
    assert bool(trial.try_worst_orders(failed, "")) == is_short
