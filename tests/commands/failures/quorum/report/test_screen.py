"""The report of ``gxsim quorum``."""

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.cli import app
from gxsim.commands.report.render import render
from tests.support import builders
from tests.support.answers import assert_fits_screen, assert_transcript, foot_of, grid_rows, screen
from tests.support.paths import SHARED

KUBEOPS = SHARED / "truth/dumps/kubeops/dump.json"


@pytest.mark.slow
def test_groups_that_survive_any_node_failure_are_ok(request):
    answer = render(gxsim.quorum("gx"))
    assert answer.verdict is Verdict.OK
    assert [(group["Group"], group["Member failures tolerated"]) for group in grid_rows(answer.table)] == [
        ("etcd", "1"),
        ("orderers", "2"),
    ]
    assert_transcript(request, "quorum_ok", screen(answer))


@pytest.mark.slow
def test_a_missing_member_degrades_its_group(request):
    containers, apart = [builders.container(image="zookeeper:3.9")], {"affinity": builders.anti_affinity("zk")}
    zookeeper = builders.stateful_set("data/zk", 3, containers=containers, pod_spec=apart)
    answer = render(gxsim.quorum([builders.node("a"), builders.node("b"), zookeeper]))
    assert answer.verdict is Verdict.DEGRADED
    assert_transcript(request, "quorum_degraded", screen(answer))


@pytest.mark.slow
@pytest.mark.skipif(not KUBEOPS.exists(), reason="needs the kubeops snapshot")
def test_a_node_that_holds_a_majority_comes_first():
    answer = render(gxsim.quorum(KUBEOPS))
    assert answer.verdict is Verdict.AT_RISK
    assert grid_rows(answer.table)[0]["Group"] == "kubeops/opensearch-cluster-master"
    assert answer.foot.next_step.command.arguments == ("lose", "env016ar130-worker02")
    assert_fits_screen(screen(answer))


@pytest.mark.slow
def test_a_member_that_is_down_is_named_with_a_fix():
    output = CliRunner().invoke(app, ["quorum", "-f", "gx", "--scale", "fabric/orderer2=0"]).stdout
    assert "To do:  Bring back member orderer2-0 of orderers." in output
    assert foot_of(output)["Changed"] == "--scale fabric/orderer2=0"
    assert "no node (orderer2-0)" in output
