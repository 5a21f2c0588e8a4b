"""The fixes of ``headroom`` and ``size`` do what they say when the question is asked again with their options."""

import pytest

import gxsim
from gxsim.analysis.base.fix_table import Label, list_fixes
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.fixes.advice.candidate import read_measure
from gxsim.analysis.fixes.edits.revisions import apply_changes
from gxsim.commands.report.render import render
from tests.support import builders as b
from tests.support.answers import next_words, screen, unwrapped

pytestmark = pytest.mark.slow


def nodes(*cpus):
    return b.snapshot(*(b.node(f"n{number}", cpu=cpu) for number, cpu in enumerate(cpus)))


def with_label(result, label):
    return [fix for fix in list_fixes(result.fixes) if fix.label is label]


def ask_again(ask, objects, fix):
    return ask(apply_changes(gxsim.load(objects), fix.changes))


def big_pod_on_the_only_big_node(*objects):
    return [*nodes("8", "4", "2"), *b.running(b.deployment("shop/big", cpu="6"), ["n0"]), *objects]


@pytest.mark.parametrize("ask", [gxsim.headroom, gxsim.size])
def test_the_node_for_a_failure_is_large_enough(ask):
    objects = big_pod_on_the_only_big_node()
    result = ask(objects)
    [fix] = with_label(result, Label.FIX)
    assert [change.value for change in fix.changes] == ["node=n0"]
    assert list(result.pending_pods.columns["failure"]) == ["n0"]
    assert not ask_again(ask, objects, fix).pending_pods


@pytest.mark.parametrize("ask", [gxsim.headroom, gxsim.size])
def test_a_cluster_with_a_spare_node_gets_no_new_one(ask):
    result = ask([*nodes("8", "7"), *b.running(b.deployment("shop/big", cpu="3"), ["n0"])])
    assert (result.verdict, list_fixes(result.fixes)) == (Verdict.OK, [])


def test_nodes_that_can_go_only_after_a_fix_are_not_offered_as_one():
    result = gxsim.size(big_pod_on_the_only_big_node())
    [addition] = list_fixes(result.fixes)
    assert [block.fixes for block in render(result).blocks] == [(addition,)]
    assert next_words(result) == ["size", "--with", "node=n0"]


def test_a_removal_leaves_enough_nodes():
    objects = [*nodes("8", "6", "4", "4"), *b.running(b.deployment("shop/web", cpu="2"), ["n0", "n1"])]
    [fix] = with_label(gxsim.size(objects), Label.FIX)
    again = ask_again(gxsim.size, objects, fix)
    assert {change.option for change in fix.changes} == {"remove_node"}
    assert (again.verdict, again.is_enough, list_fixes(again.fixes)) == (Verdict.OK, True, [])


def test_headroom_is_not_ok_beside_a_pod_that_no_node_takes():
    running = [*nodes("8", "6"), *b.running(b.deployment("shop/web", cpu="1"), ["n0", "n1"])]
    stuck = b.live(b.pod("shop/huge", containers=[b.container(cpu="64")]))
    result = gxsim.headroom([*running, stuck])
    assert (gxsim.headroom(running).verdict, result.verdict) == (Verdict.OK, Verdict.WARNING)
    assert [fix.label for fix in list_fixes(result.fixes)] == [Label.TO_DO]


def test_an_hpa_at_its_maximum_keeps_its_minimum():
    result = gxsim.headroom("gx/busy-shop")
    [fix] = with_label(result, Label.FIX)
    assert [change.value.partition(":")[2] for change in fix.changes] == ["spec.maxReplicas=11"]
    again = ask_again(gxsim.headroom, "gx/busy-shop", fix)
    assert again.load.limits["now"].factor > result.load.limits["now"].factor


@pytest.mark.parametrize("survive", [(), "node"])
def test_the_nodes_that_size_adds_take_its_measure_to_what_it_claims(survive):
    objects = [*nodes("8", "4"), *b.running(b.deployment("shop/web", 2, cpu="3"), ["n0", "n1"])]
    result = gxsim.size(objects, scale="shop/web=6", survive=survive)
    [fix] = with_label(result, Label.FIX)
    again = gxsim.size(apply_changes(gxsim.load(objects), fix.changes), scale="shop/web=6", survive=survive)
    [(measure, before, after)] = fix.findings
    assert (read_measure(measure, result.tables), read_measure(measure, again.tables)) == (before, after)
    assert before > after
    assert again.verdict <= result.verdict


@pytest.mark.parametrize("ask", [gxsim.headroom, gxsim.size, gxsim.survive, gxsim.check])
def test_the_table_names_a_node_as_the_screen_does(ask):
    hosts = b.snapshot(*(b.node(f"n{number}.example.net", cpu=cpu) for number, cpu in enumerate("842")))
    result = ask([*hosts, *b.running(b.deployment("shop/big", cpu="6"), ["n0.example.net"]), b.service("shop/big")])
    fix = with_label(result, Label.FIX)[0]
    assert "like n0" in fix.text
    assert "example.net" not in fix.text
    assert fix.text in unwrapped(screen(result))


def test_a_raise_reaches_the_load_even_if_that_takes_several_rounds():
    [fix] = with_label(gxsim.headroom("gx"), Label.FIX)
    assert fix.findings[0].after <= 100 < fix.findings[0].before
