"""Every simulated answer includes the nodes that pools add."""

import json

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.cli import app as command_line
from gxsim.commands.inputs.snapshot.anonymise import anonymise_snapshot
from gxsim.commands.inputs.snapshot.exported_files import read_exported_objects
from tests.support.answers import outcomes
from tests.support.builders import deployment, document, resource, service, snapshot, write_list, write_yaml
from tests.support.node_pools import (
    SPOT,
    app,
    autoscaler,
    autoscaler_status,
    eks_node,
    karpenter_node,
    node_claim,
    node_pool,
    requirement,
)

NODES = [karpenter_node("a"), karpenter_node("b", zone="b")]
APPS = [*app("api", "a"), *app("web", "b")]
ON_DEMAND = requirement("karpenter.sh/capacity-type", "on-demand")
POOL = [node_pool("general", ON_DEMAND, limits={"cpu": 16}), node_claim("a", 80)]


@pytest.fixture
def write(tmp_path):
    return lambda *objects: write_list(tmp_path / "cluster.json", snapshot(*objects))


@pytest.mark.slow
def test_lose_includes_the_wait_and_the_price(write):
    path = write(*NODES, *POOL, *APPS)
    result = gxsim.lose(path, "node/a", advise=False)
    (outage,), (node,) = result.outages, result.new_nodes.rows()
    assert 300 + 80 < outage.downtime_s < 450
    assert (node["instance_type"], node["wait_s"], node["cost_per_month"]) == ("m5.xlarge", 80, 140.16)
    fixed = gxsim.lose(path, "node/a", advise=False, autoscaling=False)
    assert (fixed.verdict, fixed.new_nodes) == (Verdict.PERMANENT_OUTAGE, None)


@pytest.mark.slow
def test_losing_a_zone_differs_from_losing_its_only_node(write):
    pinned = app("api", "a", pod_spec={"nodeSelector": {"topology.kubernetes.io/zone": "a"}})
    result = gxsim.survive(write(*NODES, *POOL, *pinned, *app("web", "b")), sizes=1, zones=True, score=False)
    stay_down = {row["lost"]: row["services_lost"] for row in result.matrix.rows()}
    assert stay_down == {"a": 0, "b": 0, "a (1)": 1, "b (1)": 0}
    assert [(row["loss"], row["cause"]) for row in result.pool_refusals.rows()] == [("zone", "zone-down")]


@pytest.mark.slow
def test_survive_reclaims_all_spot_nodes_of_a_pool(write):
    nodes = [karpenter_node(name, labels=SPOT) for name in "ab"]
    result = gxsim.survive(write(*nodes, node_pool(), *app("api", "ab")), sizes=1, score=False)
    assert result.unsafe() == []
    assert [(damage.failure.name, damage.nodes) for damage in result.unsafe("spot")] == [("general", ("a", "b"))]
    assert "Add an on-demand node for shop/api" in " ".join(result.fixes.columns["text"])


@pytest.mark.slow
def test_an_unknown_limit_gives_an_unknown_verdict(write):
    path = write(*NODES, *app("api", "ab"))
    assert gxsim.lose(path, "node/a", advise=False).verdict is Verdict.UNKNOWN
    assert gxsim.whatif(path, scale="api=3").verdict is Verdict.UNKNOWN


@pytest.mark.slow
def test_a_drain_does_not_call_an_outage_permanent_if_the_limit_is_unknown(write):
    plan = gxsim.drain(write(*NODES, *APPS), "a", with_range=False, advise=False)
    assert {outcome for _, outcome in outcomes(plan) if outcome.startswith("down")} == {"down for an unknown time"}


def test_a_drained_pod_on_a_new_node_is_no_obstacle(write):
    plan = gxsim.drain(write(*NODES, *POOL, *APPS), "a", with_range=False, advise=False)
    assert (len(plan.obstacles), len(plan.new_nodes), plan.verdict) == (0, 1, Verdict.OUTAGE)


@pytest.mark.slow
def test_whatif_keeps_new_nodes_across_changes_and_stops_at_the_limit(write):
    result = gxsim.whatif(write(*NODES, *POOL, *APPS), scale=["api=2", "web=3"])
    assert (len(result.after.state.nodes), result.more_waiting()) == (4, 1)
    assert [(row["workload"], row["cause"]) for row in result.tables["pool_refusals"].rows()] == [
        ("shop/web", "at-limit")
    ]


@pytest.mark.slow
def test_diff_finds_capacity_in_the_pool(tmp_path):
    old, new = (
        write_yaml(
            tmp_path / f"{replicas}.yaml",
            [*NODES, *POOL, deployment("shop/api", replicas, cpu="3"), service("shop/api")],
        )
        for replicas in (2, 3)
    )
    result = gxsim.diff(old, new)
    assert (result.newly_pending, len(result.new_nodes), result.fails) == (0, 1, False)
    assert gxsim.diff(old, new, autoscaling=False).newly_pending == 1


@pytest.mark.slow
def test_availability_counts_minutes_instead_of_the_repair_time(write):
    zone = [karpenter_node("a"), karpenter_node("b"), karpenter_node("c", zone="b")]
    path = write(*zone, *POOL, *APPS, *app("cache", "c"))
    scaled, fixed = (gxsim.availability(path, autoscaling=flag).tables["availability"] for flag in (True, False))
    assert 0 < max(scaled.columns["down_minutes"]) < max(fixed.columns["down_minutes"]) / 5


@pytest.mark.slow
def test_the_flag_is_repeated_in_the_suggested_command(write, monkeypatch):
    path = write(*NODES, *POOL, *APPS)
    monkeypatch.chdir(path.parent)  # a long path would crowd the command off the screen
    output = CliRunner().invoke(command_line, ["lose", "node/a", "-f", path.name, "--no-autoscaling"]).output
    assert "until repair" in output
    assert "--no-autoscaling" in output.partition("Next:")[2]


@pytest.mark.slow
@pytest.mark.parametrize(
    "question",
    [
        ["check"],
        ["forecast", "--growth", "100%/month", "--horizon", "92d"],
        ["place", "--scale", "shop/web=2"],
        ["advise"],
    ],
)
def test_the_flag_changes_the_answer_like_a_model_without_autoscaling(write, tmp_path, question):
    def answer(*options):
        result = CliRunner().invoke(command_line, [*question, "-f", str(path), "-q", *options])
        assert result.exit_code in (0, 1)
        return result.output

    path, model = write(*NODES, *POOL, *APPS), write_yaml(tmp_path / "m.yaml", [document("Model", autoscaling=False)])
    assert answer() != answer("--no-autoscaling") == answer("-f", str(model))


@pytest.mark.parametrize("anonymise", [False, True])
def test_a_snapshot_keeps_the_pools_but_no_user_data(write, tmp_path, anonymise):
    node_class = resource("EC2NodeClass", "default", "karpenter.k8s.aws/v1", spec={"userData": "hunter2"})
    scaler = autoscaler("scaler", "cluster-autoscaler:v1.33.1", "c", "--scan-interval=30s", "--cluster-name=payroll")
    karpenter = autoscaler("k", "karpenter/controller:1.13.2", "c", INTERRUPTION_QUEUE="payroll")
    family = node_pool("payroll", requirement("karpenter.k8s.aws/instance-family", "c5"), types=(), limits={"cpu": 9})
    groups = [eks_node("c", "ledger"), autoscaler_status(ledger=(1, 1, 6))]
    path = write(*NODES, *POOL, family, node_class, *groups, *scaler, *karpenter)
    objects, header = read_exported_objects([path], anonymise=anonymise)
    if anonymise:
        objects = anonymise_snapshot(objects, header).objects

    def describe(path):
        return sorted(
            (
                [*pool.limits.items()],
                pool.start_s,
                [offering.price_per_hour for offering in pool.offerings],
                pool.autoscaler.version,
                pool.autoscaler.flags.scan_interval_s,
                pool.autoscaler.has_interruption_queue,
            )
            for pool in gxsim.load(path).cluster.node_pools
        )

    assert describe(write_list(tmp_path / "saved.json", objects)) == describe(path)
    assert "hunter2" not in json.dumps(objects)
    assert anonymise == all(word not in json.dumps(objects) for word in ("payroll", "ledger"))
