"""What counts as a gain, and what a proposal becomes before its trial."""

from math import inf
from typing import Annotated

import pytest

import gxsim
from gxsim.analysis.base.fix_table import Label, Measure
from gxsim.analysis.fixes.advice.candidate import as_full_sentence, draft_fix, is_gain, read_measure
from gxsim.analysis.fixes.remediation.fixes import parse_fixes
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.model.base.table import Row, TableSchema
from gxsim.util.sentences import Aside, NamedNode, Sentence
from tests.support.cases.trials import app, cluster

DOWNTIME, COUNT, PODS = Measure("causes", "downtime_s"), Measure("causes"), Measure("headroom", "pods")


class MeasuredRow(Row, frozen=True):
    """Rows to measure."""

    status: Annotated[str, "Its status"]
    downtime_s: Annotated[float | None, "Its downtime"]


@pytest.mark.parametrize(
    ("measure", "before", "after", "expected"),
    [
        (DOWNTIME, 340, 310, False),
        (DOWNTIME, 340, 309, True),
        (DOWNTIME, 20, 10, False),
        (DOWNTIME, 20, 9, True),
        (DOWNTIME, inf, inf, False),
        (DOWNTIME, inf, 400, True),
        (DOWNTIME, 0, 0, False),
        (COUNT, 40, 39, True),
        (COUNT, 1, 1, False),
        (PODS, 3, 3, False),
        (PODS, 3, 4, True),
    ],
)
def test_a_time_must_fall_by_more_than_noise_and_headroom_must_rise(measure, before, after, expected):
    assert is_gain(measure, before, after) is expected


@pytest.mark.parametrize(
    ("rows", "measure", "value"),
    [
        ([], DOWNTIME, 0),
        ([("violated", 30), ("undecided", 90)], DOWNTIME, 90),
        ([("violated", 30), ("met", None)], DOWNTIME, 30),
        ([("violated", 30), ("undecided", None)], DOWNTIME, None),
        ([("violated", 30), ("undecided", None)], COUNT, 2),
        ([("violated", 30), ("met", 90)], DOWNTIME._replace(where=(("status", "violated"),)), 30),
    ],
)
def test_a_measure_is_the_largest_value_of_its_rows_unless_one_is_undecided(rows, measure, value):
    table = TableSchema.of(MeasuredRow, "causes", given_by=()).build(MeasuredRow(*row) for row in rows)
    assert read_measure(measure, {"causes": table}) == value


@pytest.mark.parametrize(
    ("clause", "sentence"), [("do it", "Do it."), ("Do it.", "Do it."), (Sentence("use ", NamedNode("a")), "Use a.")]
)
def test_a_clause_gets_one_full_stop(clause, sentence):
    assert as_full_sentence(clause) == sentence


@pytest.fixture(scope="module")
def shop():
    return gxsim.load(cluster(*app("web", "a"), a="4", b="6")).cluster


@pytest.mark.parametrize(
    ("remedy", "label", "assumes", "raises_quota"),
    [
        (Remedy.REPLICA, Label.TO_DO, (), False),
        (Remedy.REPLICA_IF_STATELESS, Label.TO_DO, ("shop/web is stateless",), False),
        (Remedy.DECLARE_VOLUME, Label.NEEDS, (), False),
        (Remedy.NO_KNOWN_FIX, Label.NO_FIX, (), False),
        (Remedy.RAISE_QUOTA, Label.TO_DO, (), True),
        (Remedy.POOL_SIZE, Label.TO_DO, (), True),
    ],
)
def test_the_remedy_decides_the_label_and_the_terms(shop, remedy, label, assumes, raises_quota):
    fix = draft_fix(Proposal(remedy, "shop/web", dict.fromkeys(("why", "limits", "pool"), "it")), shop)
    assert (fix.label, fix.assumes, fix.terms.raises_quota) == (label, assumes, raises_quota)
    assert (fix.terms.adds_standby, fix.terms.obstacle, fix.stages) == (False, "", ())


@pytest.mark.parametrize(("values", "spreads"), [(["replica=web"], False), (["replica=web", "spread=web"], True)])
def test_one_spread_among_the_changes_makes_the_trial_check_it(shop, values, spreads):
    fix = draft_fix(Proposal(Remedy.REPLICA, "shop/web", fixes=tuple(parse_fixes(values, shop))), shop)
    assert (fix.terms.spreads_pods, fix.workloads) == (spreads, {"shop/web"})


def test_one_step_can_destroy_data_but_all_must_accept_the_harm(shop):
    first = Proposal(Remedy.ACCEPT, "shop/web", conditions=("it is idle", Aside("seen in 1.2")), accepts_harm=True)
    fix = draft_fix(first.followed_by(Proposal(Remedy.RESTORE, "shop/web", is_destructive=True)), shop)
    assert (fix.is_destructive, fix.accepts_harm, fix.conditions) == (True, False, ("it is idle",))
    assert fix.note == "Seen in 1.2."
