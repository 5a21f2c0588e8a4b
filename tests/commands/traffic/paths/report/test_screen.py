"""The report of ``gxsim paths``."""

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.commands.report.render import render
from gxsim.commands.traffic.paths.report.request_failures import format_share
from gxsim.commands.traffic.paths.report.screen import describe_limits
from tests.support.answers import assert_fits_screen, assert_transcript, grid_rows, screen
from tests.support.small_world import small_world


@pytest.mark.slow
def test_a_healthy_run_shows_latency_and_the_bottleneck(request, tmp_path):
    answer = render(gxsim.paths(small_world(tmp_path)))
    assert answer.verdict is Verdict.OK
    assert {path["Success"] for path in grid_rows(answer.table)} == {"100%"}
    assert_transcript(request, "paths_ok", screen(answer))


@pytest.mark.slow
def test_failed_requests_are_ranked_by_count_and_add_up(request, tmp_path):
    result = gxsim.paths(small_world(tmp_path, loss=("one", "200s", "200s")))
    answer = render(result)
    counts = [int(cause["Failed requests"].replace(",", "")) for cause in grid_rows(answer.table)]
    assert answer.verdict is Verdict.OUTAGE
    assert counts == sorted(counts, reverse=True)
    assert sum(counts) == sum(result.tables["request_failures"].columns["failed"])
    assert_fits_screen(screen(answer))
    assert_transcript(request, "paths_node_failure", screen(answer))


@pytest.mark.parametrize(("failed", "text"), [(1, "<0.1%"), (5_000, "50%"), (9_999, ">99%"), (10_000, "100%")])
def test_a_share_is_never_rounded_to_nothing_or_everything(failed, text):
    assert format_share(failed, 10_000) == text


@pytest.mark.slow_variations
def test_assumed_service_times_are_named_only_beside_configured_ones(tmp_path, monkeypatch):
    result = gxsim.paths(small_world(tmp_path))
    for steps, has_any, is_named in ((["shop/web"], True, True), (["shop/web"], False, False), ([], True, False)):
        monkeypatch.setattr(type(result), "assumed_steps", steps)
        monkeypatch.setattr(type(result), "has_any_service_time", has_any)
        assert any("Service times of" in text for text in describe_limits(result, []).assumed) == is_named
