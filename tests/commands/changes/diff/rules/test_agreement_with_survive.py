"""With recovery targets, ``diff`` fails whenever ``survive`` turns red, and passes harmless edits."""

import pytest

import gxsim
from gxsim.commands.changes.diff.rules.edit_reach import EditReach
from gxsim.commands.changes.diff.rules.failure_domains import ChangeScope
from gxsim.errors import ScenarioError
from tests.support import sampling
from tests.support.seeded_edits import NODE_SETS, Shop, draw_edit
from tests.support.seeded_snapshots import draw_snapshot_edit

SEEDS = range(200 if sampling.ONE_IN == 1 else 6)
# Of the few, 0 is red already, 3 turns red, and 13 stays green with little spare capacity.
SNAPSHOT_SEEDS = range(70) if sampling.ONE_IN == 1 else (0, 3, 13)


def passes_survive(documents):
    try:
        result = gxsim.survive(documents, sizes=1, advise=False, score=False)
    except ScenarioError:  # a target matches nothing
        return False
    return not (result.is_unsafe or result.assessment.fails)


def measure_downtimes_s(sweep, failure):
    return {(impact.object, impact.effect): impact.observed_s for impact in sweep.evaluate(failure).impacts}


@pytest.mark.slow
@pytest.mark.parametrize("nodes", NODE_SETS)
def test_the_unedited_shop_meets_its_targets(nodes):
    assert passes_survive(Shop.on(nodes).documents)


@pytest.mark.slow
@pytest.mark.parametrize("seed", SEEDS)
def test_diff_fails_if_survive_turns_red_and_passes_a_harmless_edit(seed):
    nodes, shop, is_harmless = draw_edit(seed)
    is_green, result = passes_survive(shop.documents), gxsim.diff(Shop.on(nodes).documents, shop.documents)
    assert result.misses_target == (not is_green)
    assert result.fails or is_green
    if is_harmless:
        assert (is_green, result.fails) == (True, False)


@pytest.mark.slow
@pytest.mark.parametrize("seed", SNAPSHOT_SEEDS)
def test_diff_of_a_snapshot_fails_if_survive_turns_red_and_agrees_with_the_full_comparison(seed, monkeypatch):
    reaches = []

    def record(edited, *sweeps):
        reaches.append((EditReach(edited, *sweeps), *sweeps))
        return reaches[-1][0]

    monkeypatch.setattr("gxsim.commands.changes.diff.suite.change_review.EditReach", record)
    old, new = draw_snapshot_edit(seed)
    result = gxsim.diff(old, new)
    if passes_survive(old):
        assert result.misses_target == (not passes_survive(new))

    for reach, before, after in reaches:
        for failure in after.node_sets(1):
            if not reach.may_affect(failure):
                was_s, now_s = (measure_downtimes_s(sweep, failure) for sweep in (before, after))
                assert [name for name in now_s if now_s[name] > was_s.get(name, 0)] == []

    monkeypatch.setattr(ChangeScope, "applications", None)
    full = gxsim.diff(old, new)
    assert (result.verdict, result.fails) == (full.verdict, full.fails)
    assert list(result.findings.rows()) == list(full.findings.rows())
    assert list(result.exceptions.rows()) == list(full.exceptions.rows())
    assert list(result.expected.columns["verdict"]) == list(full.expected.columns["verdict"])
