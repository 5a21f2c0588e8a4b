"""``gxsim drain --all``, and the ranges and permanent outages of ``gxsim drain``."""

import math
import sys
from pathlib import Path

import pytest
from typer.testing import CliRunner

from gxsim import ScenarioError, drain, upgrade
from gxsim.analysis.base.verdict import Verdict
from gxsim.cli import app
from gxsim.commands.report.render import render
from gxsim.simulation.simulator import Simulation
from tests.support.answers import outcomes
from tests.support.builders import pdb, resource
from tests.support.cases.capacity import node, timings, workers, workload, written


@pytest.mark.slow
def test_servers_go_first_and_three_of_them_keep_etcd(tmp_path: Path) -> None:
    plan = upgrade(written(tmp_path, *workers(2), *(node(f"s{n}", server=True) for n in "123"), *workload("web", 2)))
    assert plan.nodes.columns["node"] == ["s1", "s2", "s3", "n1", "n2"]
    assert plan.duration_s == pytest.approx(5 * 300, abs=60)
    assert (len(plan.services), plan.keeps_quorum, plan.quorums.columns["lowest_up"]) == (0, True, [2])


def test_a_single_node_takes_everything_with_it_for_its_reboot(tmp_path: Path) -> None:
    plan = upgrade(written(tmp_path, node("s1", server=True), *workload("web", 1)), duration_s="10m")
    assert plan.done
    assert plan.keeps_quorum is False
    assert plan.services.columns["away_s"] == [pytest.approx(600, abs=60)]


def test_a_server_that_is_not_ready_is_left_out_and_counts_for_quorum(tmp_path: Path) -> None:
    plan = upgrade(
        written(tmp_path, node("s1", server=True, ready="Unknown"), *(node(f"s{n}", server=True) for n in "23"))
    )
    assert plan.nodes.columns["outcome"] == ["rebooted", "rebooted", "not Ready"]
    assert next(plan.quorums.rows())["nodes"] == ("s2", "s3")


def test_a_cordoned_node_is_rebooted_and_takes_no_pod_afterwards(tmp_path: Path) -> None:
    plan = upgrade(written(tmp_path, node("n0", cordoned=True), node("n1"), *workload("web", 1)))
    assert plan.nodes.columns["stays_cordoned"] == [True, False]
    assert plan.pods.columns["successor_node"] == ["n1"]


@pytest.mark.slow
@pytest.mark.parametrize("guarded", [True, False])
def test_only_a_budget_lets_the_next_drain_wait_for_a_member(tmp_path: Path, guarded: bool) -> None:
    store = workload("zk", 3, local=True, image="zookeeper:3.9", readinessProbe={"tcpSocket": {"port": 80}})
    guards = [pdb("zk", maxUnavailable=1)] if guarded else []
    plan = upgrade(written(tmp_path, *workers(3), *store, *guards, timings(ready="1m")))
    assert (plan.done, plan.keeps_quorum) == (True, guarded)


@pytest.mark.slow
def test_all_blocked_nodes_are_named_and_no_time_depends_on_the_time_out(tmp_path: Path) -> None:
    objects = (*workload("web", 2), pdb("web", minAvailable=2), *workload("db", 1, local=True))
    short, long = (upgrade(written(tmp_path, *workers(2), *objects), timeout_s=limit) for limit in ("5m", "10m"))
    assert [row["node"] for row in short.obstacles.rows() if row["blocks"]] == ["n1", "n2"]
    assert short.duration_s is None
    assert short.services.columns["away_s"] == pytest.approx(long.services.columns["away_s"], abs=10)
    assert short.nodes.columns["ends_s"] == pytest.approx(long.nodes.columns["ends_s"], abs=10)


@pytest.mark.slow
def test_a_blocked_upgrade_simulates_no_more_steps_for_a_longer_wait(tmp_path: Path, monkeypatch) -> None:
    steps, settle = [], Simulation.settle
    monkeypatch.setattr(Simulation, "settle", lambda run, **options: steps.append(1) or settle(run, **options))
    path, counts = written(tmp_path, *workers(2), *workload("web", 2), pdb("web", minAvailable=2)), []
    for limit_s in (600, 3600):
        steps.clear()
        assert not upgrade(path, timeout_s=limit_s, advise=False).done
        counts.append(len(steps))
    assert counts[1] <= 1.1 * counts[0]


@pytest.mark.slow
@pytest.mark.parametrize(("advise", "is_tried"), [(False, False), (None, True)])
def test_the_fixes_of_a_blocked_upgrade_are_tried_unless_that_is_declined(tmp_path: Path, advise, is_tried) -> None:
    objects = (*workload("web", 2), pdb("web", minAvailable=2), *workload("cart", 1))
    plan = upgrade(written(tmp_path, *workers(2), *objects), advise=advise)
    assert ("Fix" in plan.fixes.columns["label"]) == is_tried


@pytest.mark.slow
def test_the_downtime_of_a_workload_without_a_service_omits_the_wait_for_a_blocked_drain(tmp_path: Path) -> None:
    worker = [obj for obj in workload("worker", 1, local=True) if obj["kind"] != "Service"]
    objects = (*workload("web", 2), pdb("web", minAvailable=2), *worker)
    plan = upgrade(written(tmp_path, *workers(2), *objects), timeout_s="10m", advise=False)
    [outage] = [impact for impact in plan.impacts if impact.is_down and impact.object.name == "worker"]
    assert (outage.downtime_s, outage.targeted_s) == pytest.approx((300, 300), abs=60)  # one reboot
    assert len(outage.payload.blocked_nodes) == 1


@pytest.mark.slow
def test_the_root_causes_of_an_upgrade_omit_the_waits_for_blocked_drains(tmp_path: Path) -> None:
    client = workload("client", 1, env=[{"name": "DB_HOST", "value": "db"}])
    objects = (*workload("web", 2), pdb("web", minAvailable=2), *workload("db", 1, local=True), *client)
    path = written(tmp_path, *workers(2), *objects)
    plan = upgrade(path, timeout_s="30m", advise=False)
    downtimes_s = [item.downtime_s for cause in plan.judged.root_causes for item in cause.judgements]
    assert max(filter(None, downtimes_s)) == pytest.approx(300, abs=60)


@pytest.mark.slow
def test_a_surge_gives_the_room_that_a_budget_waits_for(tmp_path: Path) -> None:
    path = written(tmp_path, *workers(4), *workload("web", 4), pdb("web", maxUnavailable=1))
    plan = upgrade(path, surge=2)
    assert plan.nodes.columns["outcome"] == ["replaced"] * 4
    assert plan.duration_s == pytest.approx(2 * 300, abs=60)
    assert all(name.endswith("-new") for name in plan.pods.columns["successor_node"])
    assert not len(plan.obstacles)


def test_a_surge_deletes_local_volumes(tmp_path: Path) -> None:
    plan = upgrade(written(tmp_path, *workers(2), *workload("db", 1, local=True)), surge=1)
    assert (plan.services.columns["lasts"], plan.verdict) == ([True], Verdict.DATA_LOSS)
    assert plan.obstacles.columns["cause"] == ["volume"]


def test_a_deleted_bare_pod_is_a_warning(tmp_path: Path) -> None:
    pod = resource("Pod", "debug", spec={"containers": [{"name": "main", "image": "app:1"}]})
    answer = render(upgrade(written(tmp_path, *workers(2), pod)))
    assert answer.verdict is Verdict.WARNING
    assert outcomes(answer) == [("debug", "deleted")]


def test_a_negative_surge_is_refused(tmp_path: Path) -> None:
    with pytest.raises(ScenarioError, match="surge: expected a number of nodes, 0 or more, got -1"):
        upgrade(written(tmp_path, *workers(1)), surge=-1)


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("words", "code"),
    [("--all --timeout 1m", 1), ("--all --surge 1 --for 1m -o json", 1), ("", 2), ("n1 --all", 1), ("n1 --surge 1", 2)],
)
def test_the_exit_code_tells_a_blocked_drain_from_wrong_usage(tmp_path: Path, words: str, code: int) -> None:
    path = written(tmp_path, *workers(1), *workload("web", 1), pdb("web", minAvailable=1))
    assert CliRunner().invoke(app, ["drain", *words.split(), "-f", str(path)]).exit_code == code


def test_a_drain_takes_up_to_the_grace_period_and_a_start_up_to_the_last_probe(tmp_path: Path) -> None:
    probe = {"tcpSocket": {"port": 80}, "periodSeconds": 5, "failureThreshold": 20}
    plan = drain(written(tmp_path, *workers(2), *workload("web", 1, grace_s=45, startupProbe=probe)), "n1")
    assert (plan.duration_s, plan.slowest_duration_s, plan.assumed) == (1.0, 45.0, "stop and start")
    assert plan.services.columns["slowest_none_s"] == [pytest.approx(100, abs=6)]


def test_stated_times_leave_no_range(tmp_path: Path) -> None:
    web = workload("web", 1, readinessProbe={"tcpSocket": {"port": 80}})
    plan = drain(written(tmp_path, *workers(2), *web, timings(stop="7s", ready="3s")), "n1")
    assert (plan.duration_s, plan.slowest_duration_s, plan.assumed) == (7.0, 7.0, "")


@pytest.mark.slow
def test_a_grace_period_beyond_the_time_out_leaves_the_range_open(tmp_path: Path) -> None:
    path = written(tmp_path, *workers(2), *workload("web", 1, grace_s=3600))
    for plan in (drain(path, "n1"), upgrade(path)):
        assert plan.done
        assert plan.slowest_duration_s is None


def test_an_outage_until_uncordon_has_no_duration(tmp_path: Path) -> None:
    plan = drain(written(tmp_path, *workers(1), *workload("db", 1, local=True)), "n1")
    assert plan.services.columns["until"] == ["uncordon"]
    assert (
        plan.services.columns["none_s"]
        == plan.pods.columns["without_s"]
        == plan.failing.columns["failing_s"]
        == [math.inf]
    )


@pytest.mark.slow
def test_a_pod_that_fits_nowhere_else_is_named_with_each_node(tmp_path: Path) -> None:
    plan = upgrade(written(tmp_path, *workers(2), *workload("web", 2), pdb("web", maxUnavailable=1)))
    assert [(row["node"], row["cause"]) for row in plan.obstacles.rows()] == [
        ("n1", "nothing fits"),
        ("n2", "nothing fits"),
    ]


def test_a_network_volume_is_detached_before_its_node_is_deleted(tmp_path: Path) -> None:
    objects = [
        one | {"provisioner": "ebs.csi.aws.com"} if "provisioner" in one else one
        for one in workload("db", 1, local=True)
    ]
    plan = upgrade(written(tmp_path, *workers(1), *objects), surge=1)
    assert 0 < plan.services.columns["away_s"][0] < 120


@pytest.mark.slow
def test_a_stated_range_is_named_as_one_draw(tmp_path: Path) -> None:
    plan = upgrade(written(tmp_path, *workers(2), *workload("web", 1), timings(stop=["5s", "9s"])))
    assert (plan.assumed, plan.is_drawn) == ("", True)
    assert "times of default/web" in [note.subject for note in plan.notes]
    assert 5 <= plan.nodes.columns["drain_s"][0] <= 10


@pytest.mark.slow
def test_a_surge_replaces_the_nodes_of_a_consensus_group_of_pods(tmp_path: Path) -> None:
    group = {"name": "db", "source": "test", "namespace": "default", "podSelector": {"app": "db"}}
    model = {
        "apiVersion": "gxsim/v1alpha1",
        "kind": "Model",
        "metadata": {"name": "m"},
        "spec": {"consensusGroups": [group]},
    }
    plan = upgrade(written(tmp_path, *workers(3), *workload("db", 3), model), surge=1)
    assert plan.nodes.columns["outcome"] == ["replaced"] * 3


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("servers", "words", "code"),
    [("12", "--all", 0), ("12", "--all --fail-on quorum", 1), ("123", "--all --fail-on quorum --fail-on blocked", 0)],
)
def test_a_lost_quorum_gives_exit_code_1_on_request(tmp_path: Path, servers: str, words: str, code: int) -> None:
    path = written(tmp_path, *(node(f"s{n}", server=True) for n in servers))
    result = CliRunner().invoke(app, ["drain", *words.split(), "-f", str(path)])
    assert ("members of etcd" in result.stdout, result.exit_code) == (len(servers) == 2, code)


def test_the_api_server_and_quorum_come_first_and_the_nodes_are_details(tmp_path: Path) -> None:
    answer = render(upgrade(written(tmp_path, node("s1", server=True), *workers(2))), with_fixes=False)
    assert outcomes(answer) == [("the control plane", "down for ~5m")]
    assert "upgrades" in [grid.name for grid in answer.details()]
    assert len(answer.document()["summary"]) == 3


@pytest.mark.slow
@pytest.mark.parametrize("nodes", ["--all", "n1"])
def test_a_drain_that_ends_is_blocked_by_nothing(tmp_path: Path, nodes: str) -> None:
    path = written(tmp_path, *workers(1), *workload("web", 1))
    plan = upgrade(path) if nodes == "--all" else drain(path, nodes)
    assert (plan.done, plan.obstacles.columns["blocks"]) == (True, [False])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("is_costly", "is_blocked", "every_order", "skips"),
    [(True, True, False, True), (True, True, True, False), (True, False, False, False), (False, True, False, False)],
)
def test_a_costly_upgrade_that_fails_anyway_leaves_out_slower_timings(
    tmp_path: Path, monkeypatch, is_costly: bool, is_blocked: bool, every_order: bool, skips: bool
) -> None:
    module = sys.modules[upgrade.__module__]
    monkeypatch.setattr(module, "SWEEP_WORK", 0)
    monkeypatch.setattr(module, "NOTICEABLE_WORK", 0 if is_costly else math.inf)
    store = workload("zk", 3, local=True, image="zookeeper:3.9", readinessProbe={"tcpSocket": {"port": 80}})
    objects = [*workers(3), *store, pdb("zk", maxUnavailable=1), *workload("web", 2)]
    objects.append(pdb("web", minAvailable=2 if is_blocked else 1))
    plan = upgrade(written(tmp_path, *objects), timeout_s="5m", every_order=every_order, advise=False)
    assert (plan.done, plan.keeps_quorum) == (not is_blocked, True)
    assert any(note.subject == "pods start and stop quickly" for note in plan.beginning.notes) is skips
