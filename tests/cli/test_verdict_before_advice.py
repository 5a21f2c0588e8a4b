"""The verdict of ``lose`` and ``drain`` waits neither for optional runs nor for the trials of large fixes."""

from functools import partial

import pytest

import gxsim
from gxsim.report.progress import LOG_INTERVAL_S, Display
from gxsim.util.progress import SIMULATE, ProgressStep, watch_verdict
from tests.support import builders as b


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
