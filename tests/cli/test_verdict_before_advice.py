"""A verdict waits neither for optional runs nor for the trials of fixes."""

from functools import partial

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.fixes.advice import try_fix
from gxsim.cli import app
from gxsim.cli.common import answers
from gxsim.report.progress import LOG_INTERVAL_S, Display
from gxsim.util.progress import SIMULATE, ProgressStep, watch_verdict
from tests.support import builders as b

FAULT = {"kind": "NodeChaos", "action": "node-stop", "selector": {"nodes": ["a"]}}


@pytest.fixture
def path(tmp_path):
    objects = [*map(b.node, "abc"), *b.running(b.deployment("shop/web", 1), "a"), b.service("shop/web")]
    return str(b.write_list(tmp_path / "cluster.json", b.snapshot(*objects)))


@pytest.mark.slow
@pytest.mark.parametrize("ask", [partial(gxsim.lose, targets="a"), partial(gxsim.drain, nodes="a"), gxsim.upgrade])
def test_the_first_run_announces_an_outage(path, ask):
    early = []
    with watch_verdict(early.append):
        result = ask(path)
    assert [so_far.verdict for so_far in early] == [result.verdict]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    "command",
    ["lose a", "drain a", "survive", "check", "headroom", "size", "whatif --remove-node a", "advise", "run s.yaml"],
)
def test_a_terminal_gets_the_verdict_before_any_trial(tmp_path, monkeypatch, command):
    nodes = [b.node("a", cpu="8"), b.node("b", cpu="4")]
    b.write_yaml(tmp_path / "cluster.yaml", [*nodes, b.deployment("shop/web", 1, cpu="5"), b.service("shop/web")])
    b.write_yaml(tmp_path / "s.yaml", [b.document("Scenario", horizon="10m", faults=[FAULT])])
    previews, previews_before_search, search = [], [], try_fix._Search.run
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(answers, "can_preview", lambda: True)
    monkeypatch.setattr(answers, "show_preview", previews.append)
    monkeypatch.setattr(
        try_fix._Search, "run", lambda self: previews_before_search.append(len(previews)) or search(self)
    )
    status = CliRunner().invoke(app, [*command.split(), "-f", "cluster.yaml"]).stdout.partition("  ")[0]
    assert [line.partition("  ")[0] for line in previews] == [f"So far: {status}"]
    assert set(previews_before_search) == {1}


@pytest.mark.parametrize(("is_answered", "lines"), [(False, 1), (True, 0)])
def test_a_preview_is_shown_once_unless_the_answer_comes_first(capsys, is_answered, lines):
    times_s = [0.0]
    display = Display(lambda: ProgressStep(SIMULATE), lambda: times_s[-1])
    display.preview = "So far"
    display.refresh()
    if is_answered:
        with display.hidden():
            pass
    for _ in range(2):
        times_s.append(times_s[-1] + LOG_INTERVAL_S)
        display.refresh()
    assert capsys.readouterr().err.count("So far") == lines
