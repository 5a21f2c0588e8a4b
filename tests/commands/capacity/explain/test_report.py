"""The report of explain."""

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.commands.report.render import render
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
    result = gxsim.explain(case, "large")
    assert [fix["label"] for fix in result.tables["fixes"].rows()] == ["To do"]
    assert len(gxsim.explain(case, "web").tables["fixes"]) == 0
    assert_transcript(request, "explain-pending", screen(result))


def test_one_node(tmp_path):
    answer = render(gxsim.explain(cluster(tmp_path, 2), "web", "node-2"))
    assert (answer.verdict, [row["Node"] for row in grid_rows(answer.table)]) == (Verdict.OK, ["node-2"])


def test_service_that_is_down(request, tmp_path):
    case = cluster(tmp_path, 2, constrained_deployment("large", 1, 5), builders.service("large"))
    assert_transcript(request, "explain-service", screen(gxsim.explain(case, "svc/large")))


@pytest.mark.parametrize("reason", ["CrashLoopBackOff", "ImagePullBackOff"])
def test_a_pod_that_fits_but_does_not_run_is_degraded(reason):
    broken = builders.pod("broken", "a", ready=False)
    name = broken["spec"]["containers"][0]["name"]
    broken["status"]["containerStatuses"] = [{"name": name, "state": {"waiting": {"reason": reason}}}]
    placed = gxsim.place([builders.node("a"), broken, builders.pod("healthy", "a")])
    result = gxsim.explain(placed, "broken")
    assert (result.verdict, result.unready_reason, result.chosen) == (Verdict.DEGRADED, reason, "a")
    assert reason in render(result).headline
    assert gxsim.explain(placed, "healthy").verdict is Verdict.OK
