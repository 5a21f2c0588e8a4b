"""What the foot of ``size`` claims about its plan, and what it suggests next."""

from dataclasses import replace

import pytest
from msgspec import structs

import gxsim
from gxsim.analysis.capacity.sizing.result import REMOVED, SCHEDULED, SizeArguments
from gxsim.analysis.fit.utilisation.extrapolation import find_capacity_range
from gxsim.commands.capacity.size.report.foot import build_foot
from tests.support import builders as b
from tests.support.answers import count_foot_lines, foot_of, screen

NODES = [b.node(name, cpu=cpu) for name, cpu in zip("abc", "842", strict=True)]


@pytest.fixture(scope="module")
def saving():
    return gxsim.size([*NODES, b.deployment("shop/web", 2, cpu="500m")])


@pytest.fixture(scope="module")
def purchase():
    return gxsim.size([*NODES, b.deployment("shop/web", 16, cpu="1")], "cpu=4,memory=8Gi")


def test_a_drain_is_suggested_only_for_the_cluster_as_it_is(saving):
    [removed] = saving.rows_of(REMOVED)
    assert build_foot(saving).next_step.command.arguments == ("drain", removed["shape"])
    assert build_foot(replace(saving, arguments=SizeArguments(has_changes=True))).next_step is None


@pytest.mark.parametrize(
    ("share", "keeps_room", "is_proven"), [(1.0, False, True), (0.75, False, False), (1.0, True, False)]
)
def test_a_bound_that_reserves_capacity_says_nothing_about_the_optimum(purchase, share, keeps_room, is_proven):
    addition = structs.replace(purchase.addition, keeps_room=keeps_room)
    foot = build_foot(replace(purchase, bound=share * purchase.cost_of(SCHEDULED), addition=addition))
    assert (bool(foot.checked), any("may exist" in gap for gap in foot.not_checked)) == (is_proven, not is_proven)


@pytest.mark.parametrize(
    ("fields", "findings"),
    [({}, 0), ({"replaced_nodes": 3}, 1), ({"load_factors": (3.0, 2.0)}, 1), ({"load_factors": (2.0, 2.0)}, 0)],
)
def test_a_drawback_of_the_plan_is_a_finding_and_no_check(purchase, fields, findings):
    foot = build_foot(replace(purchase, **fields))
    assert (len(foot.findings), foot.checked) == (findings, build_foot(purchase).checked)


def test_the_foot_has_at_most_eight_lines_however_many_caveats_apply(purchase):
    doubtful = replace(
        purchase, is_interrupted=True, replaced_nodes=3, bound=0.0, load_range=find_capacity_range(5.0, 1.0)
    )
    text = screen(doubtful)
    assert count_foot_lines(text) <= 8 < count_foot_lines(screen(doubtful, verbose=True))
    assert "interrupted" in foot_of(text)["Not checked"]
