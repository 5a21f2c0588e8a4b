"""The explorer shows its picture first, and marks the verdict until the worker has confirmed it."""

from concurrent.futures import Future

import pytest

import gxsim
from gxsim.notebook import explorer as explorer_module
from gxsim.notebook import explorer_worker
from gxsim.notebook.cluster import Cluster
from gxsim.notebook.explorer import CONFIRMING
from gxsim.notebook.explorer_views import ExplorerPage
from gxsim.notebook.explorer_worker import ExplorerWorker, _build_page
from tests.support.builders import deployment, node, service

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def small_clusters_get_drafts(monkeypatch):
    monkeypatch.setattr(explorer_module, "MAX_INSTANT_PODS", 0)


@pytest.fixture
def pages(monkeypatch):
    """The pages that the worker was asked for after the first, which the test finishes."""
    futures = []

    def start(worker, view, settings, verdicts):
        future = Future()
        if settings.failed_nodes or settings.changes:
            futures.append(future)
        else:
            future.set_result(_build_page(0, worker._packed, view, settings, verdicts))
        return future

    monkeypatch.setattr(explorer_worker, "exit_with_parent", lambda _: None)
    monkeypatch.setattr(ExplorerWorker, "start", start)
    return futures


def load_cluster():
    """Return a cluster in which the two pods of node a compete for node b, and the failure of c moves no pod."""
    nodes = [node("a", cpu="16"), node("b", cpu="4"), node("c", cpu="1")]
    prefers_a = {
        "weight": 100,
        "preference": {"matchFields": [{"key": "metadata.name", "operator": "In", "values": ["a"]}]},
    }
    spec = {"affinity": {"nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [prefers_a]}}}
    apps = [deployment(f"shop/{name}", 1, cpu="3", pod_spec=spec) for name in ("web", "cart")]
    return gxsim.cluster([*nodes, *apps, service("shop/web"), service("shop/cart")])


def shown(explorer):
    return explorer._output.value


def test_the_worker_replaces_the_draft_by_the_whole_answer(monkeypatch):
    cluster = load_cluster()
    explorer = cluster.explore()
    explorer.lost.value = ("a",)
    assert (CONFIRMING in shown(explorer), "<img" in shown(explorer)) == (True, True)
    whole = cluster.lose("a", advise=False)
    assert len(whole.races)  # The cluster has not kept the draft.
    assert repr(explorer) == repr(whole)
    monkeypatch.setattr(explorer_module, "MAX_INSTANT_PODS", 100)
    without_drafts = load_cluster().explore()
    without_drafts.lost.value = ("a",)
    assert (shown(explorer), explorer._details.value) == (shown(without_drafts), without_drafts._details.value)


def test_a_failure_that_no_order_can_change_is_final_at_once(pages):
    explorer = load_cluster().explore()
    explorer.lost.value = ("c",)
    assert (CONFIRMING in shown(explorer), pages) == (False, [])


def test_a_late_page_does_not_replace_that_of_a_later_move(pages):
    explorer = load_cluster().explore()
    explorer.lost.value = ("a",)
    explorer.lost.value = ("a", "c")
    pages[0].set_result(ExplorerPage("stale", "stale"))
    assert (CONFIRMING in shown(explorer), "stale" in shown(explorer)) == (True, False)
    pages[1].set_result(ExplorerPage("fresh", "fresh"))
    assert (CONFIRMING in shown(explorer), repr(explorer)) == (False, "fresh")


def test_a_draft_is_never_remembered_as_final(pages):
    explorer = load_cluster().explore()
    for lost in (("a",), (), ("a",)):
        explorer.lost.value = lost
    assert (CONFIRMING in shown(explorer), len(pages)) == (True, 2)
    pages[1].set_result(ExplorerPage("final", "final"))
    for lost in ((), ("a",)):
        explorer.lost.value = lost
    assert (len(pages), repr(explorer)) == (2, "final")


def test_the_bars_do_not_wait_for_the_failures_of_headroom(pages, monkeypatch):
    explorer = load_cluster().explore("limits")
    assert (CONFIRMING in shown(explorer), pages) == (False, [])
    monkeypatch.setattr(Cluster, "headroom", None)
    explorer.extra_nodes.value = 1
    assert (CONFIRMING in shown(explorer), "CPU requests" in shown(explorer), len(pages)) == (True, True, 1)


def test_after_the_worker_fails_a_retry_does_without_it(pages):
    explorer = load_cluster().explore()
    explorer.lost.value = ("a",)
    pages[0].set_exception(MemoryError())
    assert ("<img" in shown(explorer), explorer.error) == (False, "No answer: MemoryError()")
    explorer.retry.click()
    assert (explorer.error, CONFIRMING in shown(explorer), len(pages)) == ("", False, 1)
