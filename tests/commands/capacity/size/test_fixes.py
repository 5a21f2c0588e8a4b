"""The removal of nodes is a Fix only if its verification leaves no doubt."""

from dataclasses import replace
from functools import partial

import pytest

import gxsim
from gxsim.analysis.base.change import Change
from gxsim.analysis.base.fix_table import Label
from gxsim.analysis.capacity.sizing.result import REMOVED
from gxsim.analysis.capacity.sizing.verification import CheckDoubt, SavingViolation, Situation
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.commands.capacity.size.fixes import _advise_on_removal
from gxsim.model.base.notes import UNKNOWN
from gxsim.model.base.object_ref import ObjectRef
from tests.support import builders as b
from tests.support.paths import TESTS

OUTAGE = SavingViolation(Situation.NODE, Impact(ObjectRef("Deployment", "shop", "web"), Effect.DOWN))


@pytest.fixture(scope="module")
def saving():
    nodes = [b.node(name, cpu=cpu) for name, cpu in zip("abc", "842", strict=True)]
    return gxsim.size([*nodes, b.deployment("shop/web", 2, cpu="500m")])


def test_a_verified_removal_is_a_fix(saving):
    [removed] = saving.rows_of(REMOVED)
    fix = _advise_on_removal(saving)
    assert (fix.label, fix.changes) == (Label.FIX, (Change("remove_node", removed["shape"]),))


def test_a_removal_in_doubt_is_left_to_the_user(saving):
    verified, last = saving.verification, saving.verification.checks[-1]
    for verification in (
        None,
        replace(verified, new_violations=[OUTAGE]),
        replace(verified, checks=[last._replace(error="no node is Ready")]),
        replace(verified, checks=[last._replace(doubt=CheckDoubt.USAGE_GAPS)]),
    ):
        assert _advise_on_removal(replace(saving, verification=verification)).label is Label.TO_DO


@pytest.mark.slow
def test_variables_do_not_keep_a_fix_from_being_tried():
    stored = TESTS / "released" / "documents" / "stored" / "0.7.0"
    ask = partial(gxsim.size, [stored / "shop.yaml", stored / "model.yaml"], load="4x", survive="node")
    fixes = ask(variables={"TAG": "1"}).fixes
    assert Label.FIX in fixes.columns["label"]
    assert fixes.columns["label"] == ask().fixes.columns["label"]


@pytest.mark.parametrize(("annotations", "subjects"), [({}, ["the price of odd-8"]), ({"gxsim/price": "0.3USD"}, [])])
def test_only_the_machine_type_without_a_price_is_called_unknown(annotations, subjects):
    priced = b.with_metadata(b.node("a", cpu="4"), annotations={"gxsim/price": "0.1USD"})
    other = b.node("b", cpu="8", labels={"node.kubernetes.io/instance-type": "odd-8"})
    result = gxsim.size([priced, b.with_metadata(other, annotations=annotations), b.deployment("shop/web", 1, cpu="1")])
    assert [note.subject for note in result.notes if note.category == UNKNOWN and "price" in note.subject] == subjects
