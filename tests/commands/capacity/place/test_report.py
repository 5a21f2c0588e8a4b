"""The report of place."""

import json
import re

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.fixes.edits.revisions import apply_changes
from gxsim.cli import app
from gxsim.commands.report.render import render
from tests.support import builders
from tests.support.answers import advice, assert_transcript, grid_rows, screen
from tests.support.cases.capacity import FOUR, QUOTA, constrained_deployment, write_apps


def cluster(folder, replicas, *objects, nodes=3):
    """Return nodes of 4 CPUs with replicas of 1 CPU."""
    return gxsim.load(write_apps(folder, constrained_deployment("web", replicas, 1), *objects), f"{FOUR},count={nodes}")


def test_all_placed(request, tmp_path):
    assert_transcript(request, "place-ok", screen(gxsim.place(cluster(tmp_path, 2))))


def test_pending_pods(request, tmp_path):
    assert_transcript(request, "place-pending", screen(gxsim.place(cluster(tmp_path, 6, nodes=1))))


def test_rejected_pods_come_before_placed_ones(tmp_path):
    answer = render(gxsim.place(cluster(tmp_path, 6, QUOTA)))
    rejected, placed = grid_rows(answer.table)
    assert (answer.verdict, rejected["Pods"], placed["Pods"]) == (Verdict.DEGRADED, "2", "4")
    assert "exceeded quota" in rejected["Nodes"]


def test_the_verdict_follows_the_namespace(tmp_path):
    placed = gxsim.place(cluster(tmp_path, 6, builders.deployment("shop/idle", 1), nodes=1))
    assert [render(placed, namespace=name).verdict for name in ("default", "shop")] == [Verdict.DEGRADED, Verdict.OK]


@pytest.mark.slow
def test_the_suggested_command_accepts_the_change_flags(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    builders.write_yaml(tmp_path / "a.yaml", [builders.node("a"), constrained_deployment("web", 1, 1)])
    lines = CliRunner().invoke(app, ["place", "-f", "a.yaml", "--scale", "web=20"]).stdout.splitlines()
    (command,) = (line.split()[2:] for line in lines if line.lstrip().startswith("Run:"))
    explained = CliRunner().invoke(app, command, catch_exceptions=False)
    assert (command[0], explained.exit_code) == ("explain", 1)


@pytest.mark.slow
def test_workloads_that_one_quota_rejects_share_a_row():
    answer = render(gxsim.place("gx/testnet-devnet"))
    rows = grid_rows(answer.table)
    assert sum("exceeded quota: fabric-testnet" in row["Nodes"] for row in rows) == 1
    fix = "Raise the ResourceQuota fabric-testnet/fabric-testnet to at least persistentvolumeclaims=10."
    assert fix in advice(answer, "To do")
    assert "backend-mainnet/postgres" in screen(answer)


def test_rejected_pods_of_a_rollout_are_named_by_their_deployment(tmp_path):
    new = tmp_path / "new.json"
    new.write_text(json.dumps(constrained_deployment("api", 3, 1)))
    placed = gxsim.place(apply_changes(cluster(tmp_path, 2, QUOTA), {"apply": [str(new)]}))
    assert list(placed.refused().columns["kind"]) == ["Deployment"]
    assert [next(iter(row.values())) for row in grid_rows(render(placed).table)] == ["api", "api", "web"]


@pytest.mark.slow
def test_whatif_adds_the_surge_to_the_quota_that_place_asks_for(tmp_path):
    result = gxsim.whatif(cluster(tmp_path, 2, QUOTA), scale="web=7")
    changed, placed = render(result), render(result.after)
    assert "reject 3 pods" in changed.headline
    assert [follow_quota_fix(placed), follow_quota_fix(changed)] == [
        ["default/resourcequota/q:spec.hard[pods]=7"],
        ["default/resourcequota/q:spec.hard[pods]=9"],
    ]
    assert "limited:" not in screen(result)


def quota(name, hard):
    return builders.resource("ResourceQuota", name, spec={"hard": hard})


def follow_quota_fix(answer):
    """Return the values of ``--set`` that the first fix of *answer* advises."""
    fix = advice(answer)[0]
    return [
        f"default/resourcequota/{clause.split()[0]}:spec.hard[{resource}]={amount}"
        for clause in fix.split("ResourceQuota default/")[1:]
        for resource, amount in re.findall(r"(\S+)=(\w+)", clause)
    ]


@pytest.mark.slow
def test_following_the_quota_fix_admits_all_pods(tmp_path):
    case = cluster(tmp_path, 2, quota("q", {"pods": "3", "requests.cpu": "5", "cpu": "8"}), quota("r", {"pods": "7"}))
    new = builders.write_yaml(tmp_path / "new.yaml", [constrained_deployment(name, 3, 1) for name in ("api", "cart")])
    result = gxsim.whatif(case, apply=new)
    edits = follow_quota_fix(render(result))
    assert [edit.rpartition("/")[2] for edit in edits] == [
        "q:spec.hard[cpu]=9",
        "q:spec.hard[pods]=9",
        "q:spec.hard[requests.cpu]=9",
        "r:spec.hard[pods]=9",
    ]
    assert gxsim.whatif(case, apply=new, set=edits).after.waiting == 0

    partly = gxsim.whatif(case, apply=new, set=edits[:2])
    assert "exceeded quota: q (requests.cpu)" in screen(partly)
    assert follow_quota_fix(render(partly)) == edits[2:]


@pytest.mark.slow
def test_the_quota_fix_lets_a_rollout_of_larger_pods_finish(tmp_path):
    case = cluster(tmp_path, 3, quota("q", {"requests.cpu": "4"}))
    new = builders.write_yaml(tmp_path / "new.yaml", [constrained_deployment("web", 3, 2)])
    (edit,) = follow_quota_fix(render(gxsim.whatif(case, apply=new)))
    raised = cluster(tmp_path, 3, quota("q", {"requests.cpu": edit.partition("=")[2]}))
    after = gxsim.whatif(raised, apply=new).after
    assert (after.waiting, sum(after.nodes().columns["requests_cpu_milli"])) == (0, 6000)


def test_the_quota_fix_counts_the_pvcs_of_rejected_pods(tmp_path):
    store = builders.stateful_set("db", 4, storage=builders.pvc_spec())
    case = cluster(tmp_path, 1, store, quota("q", {"pods": "2", "persistentvolumeclaims": "3"}))
    edits = follow_quota_fix(render(gxsim.place(case)))
    assert [edit.partition("hard")[2] for edit in edits] == ["[persistentvolumeclaims]=4", "[pods]=5"]
    assert gxsim.whatif(case, set=edits).after.count_rejected() == 0


def test_changed_workloads_come_first(tmp_path):
    objects = [builders.node("a"), builders.deployment("api", 1), builders.deployment("web", 1)]
    file = builders.write_yaml(tmp_path / "a.yaml", objects)
    text = CliRunner().invoke(app, ["place", "-f", str(file), "--scale", "web=2"]).stdout
    assert text.index("web") < text.index("api")


@pytest.mark.slow
def test_a_removed_node_gets_no_new_pvc():
    changes = {"scale": "backend-mainnet/postgres=4", "remove_node": "srv1117946"}
    assert "(anti-affinity)" in screen(gxsim.place(apply_changes(gxsim.load("gx"), changes)))
