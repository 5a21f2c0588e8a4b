"""Which changes an attempt makes, and which facts the row of a fix states."""

from dataclasses import replace
from math import inf

import pytest

import gxsim
from gxsim.analysis.base.fix_table import Effort, Measure, MeasuredFinding
from gxsim.analysis.fixes.advice.fix_sentences import (
    describe_copies,
    describe_downtime,
    describe_gains,
    describe_rejected,
    describe_tried,
    describe_untried,
)
from gxsim.analysis.fixes.remediation.fixes import Objection, ObjectionCode
from tests.support import builders as k8s
from tests.support.cases.trials import attempt, candidate, change, downtime_of, finding

LIMIT = "set shop/quota/cap:spec.hard[pods]"


def passed(*changes, nodes=(), quota=None, **options):
    tried = attempt(*changes, **options)
    tried.nodes, tried.quotas = list(nodes), {"shop/cap": {"pods": quota}} if quota else {}
    tried.measured = {tried.findings[0]: [MeasuredFinding(downtime_of("web"), inf, 0.0)]}
    return tried


def test_the_limit_of_a_trial_replaces_that_of_its_candidate():
    tried = passed(f"{LIMIT}=2", "replica=shop/web", nodes="a", quota=3)
    assert set(tried.changes) == set(map(change, ["node=a", f"{LIMIT}=3", "replica=shop/web"]))


@pytest.mark.parametrize(
    ("tried", "earlier", "openings"),
    [
        (passed("replica=shop/web"), [], ["Do it"]),
        (passed("replica=shop/web", nodes="a"), [], ["Add a", "Do it"]),
        (passed("node=b", nodes="a"), [], ["Do it", "Also add"]),
        (passed("node=b", "replica=shop/web"), [], ["Do it"]),
        (passed("replica=shop/web", quota=3), [], ["First raise", "Do it"]),
        (passed("replica=shop/web", quota=3, nodes="a"), [], ["Add a", "Then raise", "Do it"]),
        (passed("remedy=x:db", quota=3, effort=Effort.MIGRATION), [], ["Do it", "Raise the"]),
        (passed("remedy=x:db", effort=Effort.MIGRATION), [], ["Do it"]),
        (passed("node=a"), [passed("node=b"), passed("node=a")], ["Do it", "The nodes"]),
        (passed("node=a"), [passed("node=b")], ["Do it"]),
    ],
)
def test_what_a_trial_has_added_has_its_place_around_the_action(tried, earlier, openings):
    sentences = str(describe_tried(tried, earlier, ()).text).split(". ")
    assert [" ".join(sentence.split()[:2]) for sentence in sentences] == openings


@pytest.mark.parametrize(
    ("changes", "expected"), [(["node=a", "replica=shop/web"], True), (["node=a"], False), (["pdb=shop/web"], False)]
)
def test_the_step_of_a_setting_leaves_its_nodes_to_an_earlier_step(changes, expected):
    assert ("earlier step" in describe_tried(passed(*changes), [], ()).instruction) is expected


@pytest.mark.parametrize(("table", "stated"), [("root_causes", "9"), ("headroom", "2")])
def test_one_remark_for_several_objects_gives_the_least_gain(table, stated):
    tried = passed("replica=shop/web")
    ended = replace(tried.findings[0], describe_gain=lambda _, after: f"{after:g}", describe_shared_gain=lambda _: "")
    values = [MeasuredFinding(downtime_of(name, table), 5.0, after) for name, after in (("web", 2.0), ("cart", 9.0))]
    tried.findings, tried.measured = [ended], {ended: [*values, MeasuredFinding(Measure("other"), 1.0, 99.0)]}
    assert describe_tried(tried, [], ()).gain == stated


@pytest.mark.parametrize(
    ("measure", "before", "after", "second"),
    [
        (downtime_of("cart"), 60.0, 0.0, ""),
        (downtime_of("cart"), 60.0, 10.0, "; for shop/cart, 60 to 10"),
        (downtime_of("web"), 60.0, 10.0, "; 60 to 10"),
        (downtime_of("cart", "impacts"), 60.0, 0.0, "; 60 to 0"),
    ],
)
def test_a_further_gain_is_stated_only_if_it_differs(measure, before, after, second):
    web, other = (replace(finding(name), describe_gain="{:g} to {:g}".format) for name in ("web", "other"))
    measured = {web: MeasuredFinding(downtime_of("web"), 300.0, 0.0), other: MeasuredFinding(measure, before, after)}
    assert describe_gains(measured) == f"300 to 0{second}"


@pytest.mark.parametrize(
    ("before_s", "after_s", "text"),
    [(inf, 0, "ends the downtime"), (inf, 20, "cuts the downtime to ~20s"), (20, 0, "downtime ~20s → none")],
)
def test_a_permanent_outage_has_no_time_before(before_s, after_s, text):
    assert describe_downtime(before_s, after_s) == text


@pytest.mark.parametrize(
    ("likes", "is_even"),
    [
        ("a1 b1 c1", True),
        ("a1 b1", False),
        ("a1 a1 b1 c1", False),
        ("a2 b1 c1", False),
        ("a1 b1 c1 absent", False),
        ("a1", False),
    ],
)
def test_only_the_same_nodes_for_every_zone_are_one_purchase(likes, is_even):
    types = {"a1": "small", "a2": "large", "b1": "small", "c1": "small"}
    nodes = [k8s.node(name, zone=name[0], labels={"node.kubernetes.io/instance-type": types[name]}) for name in types]
    assert (describe_copies(likes.split(), gxsim.load(nodes).cluster.nodes) == "1 small node in each zone") is is_even


@pytest.mark.parametrize(
    ("fix", "text"),
    [
        (candidate(), "Do it."),
        (candidate("node=a"), "Do it (not simulated yet)."),
        (candidate("node=a", obstacle="it is unknown"), "Do it (not simulated)."),
        (replace(candidate(downside="it costs"), conditions=("it costs", "wait")), "Do it. But it costs. Wait."),
    ],
)
def test_only_a_change_says_that_it_was_not_simulated(fix, text):
    assert describe_untried(fix, [], " yet").text == text


@pytest.mark.parametrize(("code", "does_harm"), [(ObjectionCode.NO_GAIN, False), (ObjectionCode.WORSE, True)])
def test_a_lack_of_gain_is_no_harm(code, does_harm):
    assert describe_rejected(candidate("node=a"), finding("web"), Objection(code)).does_harm is does_harm
