"""The report of explain."""

import gxsim
from gxsim.analysis.core.verdict import Verdict
from gxsim.report.render import render
from tests.support import builders
from tests.support.answers import assert_transcript, grid_rows, screen
from tests.support.cases.capacity import FOUR, constrained_deployment, write_apps


def cluster(folder, replicas, *objects, nodes=3):
    """Return nodes of 4 CPUs with replicas of 1 CPU."""
    return gxsim.load(write_apps(folder, constrained_deployment("web", replicas, 1), *objects), f"{FOUR},count={nodes}")


def test_running_pod(request, tmp_path):
    assert_transcript(request, "explain-running", screen(gxsim.explain(cluster(tmp_path, 2), "web")))


def test_pending_pod(request, tmp_path):
    case = cluster(tmp_path, 2, constrained_deployment("large", 1, 5))
    assert_transcript(request, "explain-pending", screen(gxsim.explain(case, "large")))


def test_one_node(tmp_path):
    answer = render(gxsim.explain(cluster(tmp_path, 2), "web", "node-2"))
    assert (answer.verdict, [row["Node"] for row in grid_rows(answer.table)]) == (Verdict.OK, ["node-2"])


def test_service_that_is_down(request, tmp_path):
    case = cluster(tmp_path, 2, constrained_deployment("large", 1, 5), builders.service("large"))
    assert_transcript(request, "explain-service", screen(gxsim.explain(case, "svc/large")))
