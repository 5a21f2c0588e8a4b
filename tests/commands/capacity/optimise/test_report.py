"""The report of optimise."""

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.commands.report.render import render
from tests.support.answers import assert_transcript, screen
from tests.support.cases.capacity import FOUR, constrained_deployment, write_apps


def cluster(folder, replicas, *objects, nodes=3):
    """Return nodes of 4 CPUs with replicas of 1 CPU."""
    return gxsim.load(write_apps(folder, constrained_deployment("web", replicas, 1), *objects), f"{FOUR},count={nodes}")


def test_a_node_can_be_emptied(request, tmp_path):
    assert_transcript(request, "optimise-nodes", screen(gxsim.optimise(cluster(tmp_path, 8, nodes=4))))


def test_the_only_node_that_could_be_emptied_is_needed_for_a_failure(request, tmp_path):
    assert_transcript(request, "optimise-spare", screen(gxsim.optimise(cluster(tmp_path, 6))))


def test_nothing_to_gain(request, tmp_path):
    assert_transcript(request, "optimise-nothing", screen(gxsim.optimise(cluster(tmp_path, 12))))


def test_pods_that_stay_pending_are_degraded(tmp_path):
    assert render(gxsim.optimise(cluster(tmp_path, 13))).verdict is Verdict.DEGRADED
