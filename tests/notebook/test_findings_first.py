"""A notebook shows the findings before it tries fixes, and leaves out the costly tables."""

import sys

import ipywidgets
import pytest
from IPython.core.interactiveshell import InteractiveShell
from IPython.display import display
from IPython.utils.capture import capture_output

import gxsim
from gxsim.analysis.fixes.advice import risk_fixes, try_fix
from gxsim.commands.failures.survive import score_fixes
from gxsim.notebook.reply import NO_FIXES, TRYING_FIXES
from tests.support import builders as b

QUESTIONS = {
    "lose": lambda cluster: cluster.lose("a"),
    "drain": lambda cluster: cluster.drain("a"),
    "survive": lambda cluster: cluster.survive(jobs=1),
    "check": lambda cluster: cluster.check(),
    "headroom": lambda cluster: cluster.headroom(),
    "size": lambda cluster: cluster.size(),
    "whatif": lambda cluster: cluster.whatif(remove_node="a"),
    "diff": lambda cluster: cluster.diff(cluster.scale("shop/web", 9)),
}


def load_cluster():
    """Return unequal nodes, on which the only pod of web fits nowhere else."""
    nodes = [b.node("a", cpu="8"), b.node("b", cpu="4"), b.node("c", cpu="2")]
    return gxsim.cluster([*nodes, b.deployment("shop/web", 1, cpu="5"), b.service("shop/web")])


@pytest.fixture
def outputs(monkeypatch):
    """The outputs of a cell, each with its ``data``, its display ID and whether it is an ``update``."""
    monkeypatch.setitem(sys.modules, "__main__", sys.modules["__main__"])  # the shell replaces it
    InteractiveShell.instance()
    with capture_output(stdout=False, stderr=False) as captured:
        yield captured._outputs
    InteractiveShell.clear_instance()


@pytest.mark.slow_variations
@pytest.mark.parametrize("name", QUESTIONS)
def test_the_findings_come_before_any_trial_and_are_replaced_by_the_whole_answer(name, outputs, monkeypatch):
    expected, reply = QUESTIONS[name](load_cluster()), QUESTIONS[name](load_cluster())
    shown_before_search, search = [], try_fix._Search.run
    with monkeypatch.context() as patch:
        patch.setattr(try_fix._Search, "run", lambda self: shown_before_search.append(len(outputs)) or search(self))
        display(reply)
    draft, whole = outputs
    assert set(shown_before_search) == {1}
    assert f">{expected._report.status_word}</span>" in draft["data"]["text/html"]
    assert TRYING_FIXES in draft["data"]["text/html"]
    assert (whole["update"], whole["transient"]) == (True, draft["transient"])
    assert whole["data"] == {"text/plain": repr(expected), "text/html": expected._repr_html_()}


@pytest.mark.slow
def test_an_answer_with_nothing_to_wait_for_has_no_draft(outputs):
    cluster = load_cluster()
    known = cluster.lose("b")
    repr(known)
    display(cluster.place(), known)
    assert [output["update"] for output in outputs] == [False, False]
    assert not any(TRYING_FIXES in output["data"]["text/html"] for output in outputs)


@pytest.mark.slow
def test_an_output_widget_gets_only_the_whole_answer(outputs):
    widget = ipywidgets.Output(msg_id="request")  # as within ``with widget:`` in a kernel
    display(load_cluster().lose("c"))
    widget.msg_id = ""
    display(load_cluster().lose("c"))
    assert [TRYING_FIXES in output["data"]["text/html"] for output in outputs] == [False, True, False]


@pytest.mark.slow
def test_an_interrupt_leaves_the_findings_and_says_that_the_fixes_are_missing(outputs, monkeypatch):
    def interrupt(*_):
        raise KeyboardInterrupt

    monkeypatch.setattr(risk_fixes, "try_fix", interrupt)
    with pytest.raises(KeyboardInterrupt):
        display(load_cluster().lose("a"))
    html = outputs[-1]["data"]["text/html"]
    assert ("OUTAGE" in html, NO_FIXES in html, TRYING_FIXES in html) == (True, True, False)


@pytest.mark.slow
def test_the_score_is_simulated_only_when_it_is_asked_for(monkeypatch):
    reply = load_cluster().survive(jobs=1)
    with monkeypatch.context() as patch:
        patch.setattr(score_fixes, "compute_score", None)
        html = reply._repr_html_()
    assert ("Score: left out" in html, "Score by Service" in html) == (True, False)
    assert len(reply.score)
    for asked in (reply, load_cluster().survive(jobs=1, score=True)):
        html = asked._repr_html_()
        assert ("Score: left out" in html, "Score by Service" in html) == (False, True)


@pytest.mark.slow
def test_recovery_actions_are_simulated_only_when_they_are_asked_for():
    cluster = load_cluster()
    outage, harmless = cluster.lose("a"), cluster.lose("c")
    assert "Recovery actions: left out" in outage._repr_html_()
    assert outage.answer.tables["recovery_actions"].is_deferred
    assert "left out to save time" not in harmless._repr_html_()
