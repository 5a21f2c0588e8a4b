"""All views of the explorer have one headline: the worst of their verdicts."""

import pytest

import gxsim
from gxsim import Verdict
from gxsim.commands.capacity.headroom.fullness import FullnessMeter
from gxsim.errors import ScenarioError
from gxsim.notebook import explorer_variants, explorer_views
from gxsim.notebook.cluster import Cluster
from gxsim.notebook.explorer_variants import Settings, Variants
from gxsim.notebook.explorer_views import VIEWS, ViewVerdict, build_page, headline_html, rank_verdicts
from gxsim.report.common.answer import Answer
from gxsim.report.common.block import Block
from tests.support import builders as b
from tests.support.paths import ROOT

UNCHANGED = Settings((), 0, 1.0, 0, "a", (), "", "")
POOL = "cloud.google.com/gke-nodepool"


@pytest.fixture(autouse=True)
def nothing_is_drawn(monkeypatch):
    monkeypatch.setattr(explorer_variants, "nodes_image", lambda _: "")
    monkeypatch.setattr(explorer_views, "chart_image", lambda *_: "")


def vary(*inputs, **options):
    return Variants(gxsim.cluster(*inputs, **options))


def build_cluster(web_cpu):
    """Return a cluster whose pod web fits only on node a if it is large. Nothing fits on the node of the pool tiny."""
    sizes = (("a", "16", "main"), ("b", "4", "main"), ("c", "100m", "tiny"))
    nodes = [b.node(name, cpu=cpu, labels={POOL: pool}) for name, cpu, pool in sizes]
    return [*nodes, b.deployment("shop/web", 1, cpu=web_cpu)]


@pytest.mark.slow
def test_every_view_has_the_outage_that_the_pods_do_not_show(monkeypatch):
    monkeypatch.setattr("gxsim.traffic.run.REQUESTS_PER_LEVEL", 100)
    variants = vary(*(ROOT / "docs" / "example" / name for name in ("shop.yaml", "model.yaml")))
    settings = UNCHANGED._replace(replicas=(("shop/postgres", 0),), monthly_growth="3%/month")
    assert variants.get_cluster(settings.changes).place().verdict == "ok"
    [headline] = {build_page(variants, view, settings).headline for view in VIEWS}
    assert headline.startswith("OUTAGE")


@pytest.mark.parametrize(("web_cpu", "is_calm"), [("8", False), ("1", True)])
def test_a_harmless_failure_keeps_the_verdict(web_cpu, is_calm):
    variants = vary(build_cluster(web_cpu))
    before, after = (rank_verdicts(variants, UNCHANGED._replace(failed_nodes=nodes))[0] for nodes in ((), ("c",)))
    assert (before.rank is Verdict.OK, after.rank) == (is_calm, before.rank)
    assert after.conditions == ([] if is_calm else ["before the failure"])


@pytest.mark.slow
def test_a_harmful_failure_leads():
    worst, *_ = rank_verdicts(vary(build_cluster("8")), UNCHANGED._replace(failed_nodes=("a",)))
    assert (worst.rank >= Verdict.DEGRADED, worst.conditions) == (True, [])


@pytest.mark.slow
def test_the_plan_counts_in_every_view_from_when_it_is_opened_until_a_reset():
    explorer = gxsim.cluster(build_cluster("2")).explore()
    today = repr(explorer)
    explorer.monthly_growth.value, explorer.view.value = 10, "plan"
    planned = repr(explorer)
    assert explorer.answer.verdict > explorer.cluster.headroom().verdict
    assert planned == explorer.answer._report.verdict_line
    explorer.view.value = "pods"
    assert (repr(explorer), explorer.monthly_growth.disabled) == (planned, False)
    explorer.reset.click()
    assert (repr(explorer), explorer.monthly_growth.disabled) == (today, True)


def test_a_draft_does_not_say_ok():
    variants = vary(build_cluster("1"))
    with variants.drafting():
        draft = build_page(variants, "pods", UNCHANGED)
    assert [">OK<" in page.above for page in (draft, build_page(variants, "pods", UNCHANGED))] == [False, True]


def test_a_view_without_an_answer_makes_the_others_unknown(monkeypatch):
    def reject(*_, **__):
        raise ScenarioError("headroom", "no sizes")

    monkeypatch.setattr(Cluster, "headroom", reject)
    assert build_page(vary(build_cluster("1")), "pods", UNCHANGED).headline == "UNKNOWN  headroom: no sizes"


def test_a_failed_pool_has_its_own_name():
    page = build_page(vary(build_cluster("1")), "limits", UNCHANGED._replace(failed_nodes=("pool/main",)))
    assert "Without pool main (2 nodes)" in page.above


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "control", "sentence"),
    [
        ("gx/busy-shop", {"load": 1.5}, "HPAs scale shop/web from 6 to 9 replicas"),
        ("gx/cloud", {"growth_percent": 200}, "The node autoscaler has added 2 nodes"),
    ],
)
def test_growth_that_no_control_asked_for_is_named(name, control, sentence):
    variants = vary(name)
    like = variants.get_placed(()).state.nodes[0].name
    with variants.drafting():
        grown = build_page(variants, "pods", UNCHANGED._replace(**control))
        by_hand = build_page(variants, "pods", UNCHANGED._replace(extra_nodes=2, like=like))
    assert sentence in grown.above
    assert ("HPAs" in by_hand.above, "autoscaler" in by_hand.above) == (False, False)


def test_only_an_overload_has_a_bar_beyond_its_limit():
    objects = [b.node("a", cpu="4"), b.deployment("shop/web", 1, cpu="3"), b.deployment("shop/batch", 1, cpu="100m")]
    cluster = gxsim.cluster(objects, usage={"workload": ["shop/web", "shop/batch"], "cpu": [1.0, 1.1]})
    levels = [level for limit in FullnessMeter(cluster.place().answer).measure(2).limits for level in limit.levels]
    assert {level.is_overloaded for level in levels} == {True, False}
    assert all((level.share > 1) == level.is_overloaded for level in levels)


@pytest.mark.parametrize(("load", "is_measured"), [(1.0, False), (2.0, True)])
def test_the_limits_get_a_verdict_where_headroom_does_not_cover_them(monkeypatch, load, is_measured):
    limits = Answer(verdict=Verdict.DEGRADED, headline="Overloaded.", document=dict)
    monkeypatch.setattr("gxsim.notebook.explorer_views.measure_limits", lambda *_: (None, limits))
    verdicts = rank_verdicts(vary(build_cluster("1")), UNCHANGED._replace(load=load))
    assert any(verdict.report is limits for verdict in verdicts) == is_measured


@pytest.mark.parametrize(("verdict", "has_block"), [(Verdict.UNKNOWN, True), (Verdict.AT_RISK, False)])
def test_only_an_unknown_headline_brings_its_first_block(verdict, has_block):
    report = Answer(verdict=verdict, headline="Hm.", blocks=[Block(title="No usage", why="None.")], document=dict)
    assert ("No usage" in headline_html([ViewVerdict(report)], "", is_draft=False)) == has_block
