"""drain, whatif and size agree on a node removal; diff and whatif agree on a change."""

import copy
import random

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.capacity.sizing.result import REMOVED
from gxsim.analysis.failures.outage.effects import UnselectedPods
from gxsim.simulation.reasons import Reason, ReasonCode
from tests.support import builders
from tests.support.random_clusters import random_cluster
from tests.support.sampling import examples

SEEDS = range(examples(24, few=10))


@pytest.mark.slow
@pytest.mark.parametrize("seed", SEEDS)
def test_drain_and_whatif_find_the_same_outages(tmp_path, seed):
    cluster = random_cluster(seed)
    case, node = gxsim.load(cluster.write(tmp_path)), random.Random(seed).choice(cluster.workers)
    plan, removal = gxsim.drain(case, node), gxsim.whatif(case, remove_node=node)
    difference = removal.difference
    down = [row for row in plan.away.rows() if row["state"] == "fails"]
    permanent = {row["service"] for row in down if row["lasts"]}

    assert any(difference.drain_obstacles.columns["blocks"]) == (not plan.done)
    if not plan.done:  # the removal also deletes the pods that block the drain
        assert removal.verdict >= Verdict.BLOCKED
        assert plan.verdict >= Verdict.BLOCKED
        return
    assert set(difference.interrupted_services.columns["service"]) == permanent
    assert {row["service"]: row["none_s"] for row in difference.drain_gaps.rows()} == pytest.approx(
        {row["service"]: row["away_s"] for row in down if not row["lasts"]}
    )
    expected = plan.verdict
    if not permanent and any(
        isinstance(impact.payload, UnselectedPods) and impact.is_permanent for impact in plan.impacts
    ):
        assert removal.more_waiting() > 0  # whatif reports a workload without a Service by its Pending pods
        expected = Verdict.OUTAGE if down else Verdict.DEGRADED
    for row in difference.drain_obstacles.records():
        if row.why == Reason(ReasonCode.VOLUME_LOST_WITH_NODE):  # a drained node keeps its local PVs
            assert (row.pod, "volume") in {(held["pod"], held["cause"]) for held in plan.obstacles.rows()}
            expected = Verdict.DATA_LOSS
    # Only whatif looks for new risks in the smaller cluster.
    assert max(removal.verdict, Verdict.AT_RISK) == max(expected, Verdict.AT_RISK)


@pytest.mark.slow
def test_nodes_that_size_removes_pass_drain_and_whatif(tmp_path):
    removals = 0
    for seed in range(8):
        cluster = random_cluster(seed)
        cluster.objects.append(builders.node("spare", cpu="8", ready=True))
        cluster.objects.append(builders.node("large", cpu="8", ready=True))
        cluster.objects += [builders.pod(f"shop/on-{name}", name) for name in ("spare", "large")]  # keeps them
        case = gxsim.load(cluster.write(tmp_path / str(seed)))
        if nodes := [row["shape"] for row in gxsim.size(case).rows_of(REMOVED)]:
            removals += 1
            plan = gxsim.drain(case, nodes, with_range=False)
            assert plan.done, seed
            assert not any(plan.pods.columns["until"]), seed
            assert plan.verdict < Verdict.PERMANENT_OUTAGE, seed
            assert not plan.fails_on(), seed
            removal = gxsim.whatif(case, remove_node=nodes)
            assert not removal.difference.fails, seed
            assert removal.verdict < Verdict.PERMANENT_OUTAGE, seed
    assert removals >= 4


def edit_randomly(manifest, rng):
    edited = copy.deepcopy(manifest)
    spec, pod_spec = edited["spec"], edited["spec"]["template"]["spec"]
    target, fields = rng.choice(
        [
            (spec, {"replicas": spec["replicas"] - 1}),
            (spec, {"replicas": spec["replicas"] + 3}),
            (pod_spec, {"nodeSelector": {builders.HOSTNAME: "w0"}}),
            (pod_spec["containers"][0], {"resources": {"requests": {"cpu": "1500m"}}}),
            (pod_spec["containers"][0], {"env": [{"name": "RELEASE", "value": "2"}]}),
        ]
    )
    target.update(fields)
    return edited


@pytest.mark.slow
@pytest.mark.parametrize("seed", SEEDS)
def test_diff_and_whatif_have_the_same_findings(tmp_path, seed):
    cluster, rng = random_cluster(seed), random.Random(seed)
    files, manifest = cluster.write(tmp_path), rng.choice(list(cluster.manifests.values()))
    old = builders.write_yaml(tmp_path / "old.yaml", [manifest])
    new = builders.write_yaml(tmp_path / "new.yaml", [edit_randomly(manifest, rng)])
    review, change = gxsim.diff([*files, old], [*files, new]), gxsim.whatif(files, apply=new)

    for column in ("object", "rule", "severity", "before", "after"):
        assert change.findings.columns[column] == review.findings.columns[column]
    # Only whatif warns of the downtime that any restart would have.
    is_disruptive = len(review.unexcused_interruptions) + len(review.unready_rollouts) > 0
    assert change.verdict == max(review.verdict, Verdict.WARNING if is_disruptive else Verdict.OK)
    assert change.fails_on("error") == (review.fails or change.fails_on())
