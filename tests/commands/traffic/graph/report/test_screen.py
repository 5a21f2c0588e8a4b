"""The report of ``gxsim graph``."""

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.commands.report.render import render
from tests.support.answers import assert_fits_screen, assert_transcript, grid_rows, screen


@pytest.mark.slow
def test_a_long_graph_fits_the_screen_and_its_details_have_every_edge(request):
    result = gxsim.graph("gx")
    answer = render(result)
    details = {grid.name: grid for grid in answer.details()}
    assert answer.verdict is None
    assert len(details["dependencies"].rows) == len(result.dependencies)
    assert_fits_screen(screen(answer))
    assert_transcript(request, "graph_gx", screen(answer))


def test_a_workload_without_known_dependencies_is_unknown(request, tmp_path):
    (tmp_path / "app.yaml").write_text(
        "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: app}\n"
        "spec: {selector: {matchLabels: {app: a}}, template: {metadata: {labels: {app: a}}, "
        "spec: {containers: [{name: app, image: shop/app}]}}}\n"
    )
    answer = render(gxsim.graph(tmp_path / "app.yaml"))
    workloads = next(grid for grid in answer.details() if grid.name == "workloads")
    assert answer.verdict is Verdict.UNKNOWN
    assert [workload["Dependencies"] for workload in grid_rows(workloads)] == ["unknown"]
    assert_transcript(request, "graph_unknown", screen(answer))
