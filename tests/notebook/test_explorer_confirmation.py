"""Which answers of the explorer are drafts, and how they become final. Nothing is drawn, and no process starts."""

from concurrent.futures import Future
from unittest.mock import Mock

import pytest

import gxsim
from gxsim.notebook import explorer as explorer_module
from gxsim.notebook import explorer_worker
from gxsim.notebook.explorer import CONFIRMING
from gxsim.notebook.explorer_variants import ExplorerQuestion, Settings, Variants
from gxsim.notebook.explorer_views import ExplorerPage
from gxsim.notebook.explorer_worker import ExplorerWorker
from gxsim.report.common.answer import Answer
from tests.support import builders

HEADROOM, PLACE = ExplorerQuestion("headroom", ()), ExplorerQuestion("place", ())
LOSE_A, LOSE_C = ExplorerQuestion("lose", (), ("a",)), ExplorerQuestion("lose", (), ("c",))
UNCHANGED = Settings((), 0, 1.0, 0, "a", (), "", "")


@pytest.fixture(scope="module")
def cluster():
    """A cluster in which the two pods of node a compete for node b, and the failure of c moves no pod."""
    nodes = [builders.node(name, cpu=cpu, ready=True) for name, cpu in (("a", "16"), ("b", "4"), ("c", "1"))]
    objects = []
    for name in ("shop/web", "shop/cart"):
        objects += [*builders.running(builders.deployment(name, cpu="3"), on="a"), builders.service(name)]
    return gxsim.cluster(builders.snapshot(*nodes, *objects), usage={"workload": ["shop/web"], "cpu": [0.1]})


@pytest.fixture
def variants(cluster):
    return Variants(cluster)


@pytest.fixture
def pages(monkeypatch):
    """The pages that the worker was asked for. Every page that the explorer builds itself leaves a question open."""
    futures = []

    def build_page(variants, *_):
        if variants._open_questions is not None:
            variants._open_questions.append(HEADROOM)
        return ExplorerPage("own", "own")

    def start(*_):
        futures.append(Future())
        return futures[-1]

    monkeypatch.setattr(explorer_module, "MAX_INSTANT_PODS", 0)
    monkeypatch.setattr(explorer_module, "build_page", build_page)
    monkeypatch.setattr(ExplorerWorker, "start", start)
    return futures


@pytest.mark.parametrize(("question", "is_open"), [(LOSE_A, True), (LOSE_C, False), (PLACE, False)])
def test_a_draft_leaves_only_a_failure_open_that_other_orders_may_change(variants, question, is_open):
    with variants.drafting() as open_questions:
        reply = variants.ask(question)
    assert open_questions == ([question] if is_open else [])
    assert ("outages" in dir(reply.answer)) == (question.command == "lose")


def test_a_draft_reuses_a_final_answer(variants):
    final = variants.ask(LOSE_C)
    with variants.drafting():
        assert variants.ask(LOSE_C) is final


def test_only_a_draft_goes_without_a_verdict(variants):
    with variants.drafting() as open_questions:
        assert (variants.find_verdict(LOSE_C), open_questions) == (None, [LOSE_C])
    assert variants.find_verdict(LOSE_C) is not None


@pytest.mark.parametrize(("has_user", "are_drafts"), [(True, [True, False]), (False, [False])])
def test_only_a_user_sees_the_draft_and_the_final_page_is_kept(cluster, pages, monkeypatch, has_user, are_drafts):
    display = Mock()
    monkeypatch.setattr("IPython.display.display", display)
    monkeypatch.setattr(explorer_module, "_has_user", lambda: has_user)
    monkeypatch.setattr(explorer_module, "wait", lambda _: pages[0].set_result(ExplorerPage("final", "final")))
    explorer = cluster.explore()
    explorer._ipython_display_()
    assert repr(explorer) == "final"
    calls = [display.call_args, *display.return_value.update.call_args_list]
    assert [CONFIRMING in call.args[0]["text/html"] for call in calls] == are_drafts


def test_the_verdicts_of_the_worker_are_not_left_open_again(cluster, pages):
    explorer, verdict = cluster.explore(), Answer(headline="from the worker", document=dict)
    pages[0].set_result(ExplorerPage("final", "final", verdicts={HEADROOM: verdict}))
    with explorer._variants.drafting() as open_questions:
        assert (explorer._variants.find_verdict(HEADROOM), open_questions) == (verdict, [])


def test_only_the_page_of_the_last_move_replaces_the_draft(cluster, pages):
    explorer = cluster.explore()
    explorer.lost.value = ("a",)
    explorer.lost.value = ("b",)
    pages[-2].set_result(ExplorerPage("stale", "stale"))
    assert CONFIRMING in explorer._output.value
    pages[-1].set_result(ExplorerPage("fresh", "fresh"))
    assert (CONFIRMING in explorer._output.value, repr(explorer)) == (False, "fresh")


def test_python_waits_for_the_final_page(cluster, pages, monkeypatch):
    monkeypatch.setattr(explorer_module, "wait", lambda _: pages[-1].set_result(ExplorerPage("final", "final")))
    explorer = cluster.explore()
    explorer.lost.value = ("a",)
    assert repr(explorer) == "final"


@pytest.mark.parametrize(("outcome", "is_kept"), [("running", False), ("failed", False), ("finished", True)])
def test_the_process_is_kept_only_after_it_has_finished_a_page(monkeypatch, outcome, is_kept):
    pool, page = Mock(), Future()
    pool.submit.return_value = page
    monkeypatch.setattr(explorer_worker, "ProcessPoolExecutor", Mock(return_value=pool))
    worker = ExplorerWorker(None)
    worker.start("pods", UNCHANGED, {})
    if outcome == "failed":
        page.set_exception(MemoryError())
    elif outcome == "finished":
        page.set_result(ExplorerPage("final", "final"))
    worker.cancel()
    assert pool.shutdown.called != is_kept
