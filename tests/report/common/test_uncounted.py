"""The count of what an answer leaves out, and its place on the screen."""

import csv
from dataclasses import replace

import pytest

import gxsim
from gxsim.analysis.base.fix_table import Label, list_fixes
from gxsim.analysis.base.verdict import Verdict
from gxsim.commands.report.render import render
from gxsim.model.base.notes import FILE, Gap, GapReason
from gxsim.model.base.object_ref import ObjectRef
from gxsim.report.common.answer import Answer
from gxsim.report.common.block import Foot
from gxsim.report.common.gaps import describe_uncounted, explain_gaps
from gxsim.report.common.outline import build_outline
from gxsim.report.page.files import table_files
from tests.support import builders as b


def gap(reason, *kinds):
    return Gap(tuple(ObjectRef(kind, "shop", f"name-{number}") for number, kind in enumerate(kinds)), reason)


SKIPPED = gap(GapReason.SKIPPED_WORKLOAD, "Deployment")


def answer_with(gaps, verdict, **fields):
    summary = replace(gxsim.place([b.node("a")]).beginning, gaps_of_runs=tuple(gaps))
    return explain_gaps(Answer(verdict=verdict, headline="All fit.", beginning=summary, document=dict, **fields))


@pytest.mark.parametrize(
    ("gaps", "count"),
    [
        ([SKIPPED, gap(GapReason.UNREAD_FILE, FILE, FILE)], "1 Deployment and 2 files"),
        ([gap(GapReason.UNRENDERED, "HelmRelease", "Application")], "2 releases (not rendered)"),
        ([gap(GapReason.PODS_NOT_IN_INPUT, "Redis", "Redis")], "2 Redis objects"),
        ([gap(GapReason.PODS_NOT_IN_INPUT, *"ABCDD")], "5 objects of 4 kinds"),
        ([gap(GapReason.MISSING_PODS), gap(GapReason.MISSING_PDBS)], "the pods that were not exported"),
    ],
)
def test_what_is_missing_is_counted_by_kind(gaps, count):
    assert describe_uncounted(gaps) == f"Not counted: {count}."


@pytest.mark.parametrize(
    ("gaps", "bound", "headline"),
    [
        ([SKIPPED], "", "At best: All fit. Not counted: 1 Deployment."),
        ([SKIPPED], "At least 2.", "At least 2. Not counted: 1 Deployment."),
        ([gap(GapReason.UNREAD_FILE, FILE)], "", "From what was read: All fit. Not counted: 1 file (name-0)."),
        ([gap(GapReason.MISSING_PDBS)], "", "The input lacks the PDBs that could block an eviction."),
    ],
)
def test_unknown_leads_with_a_bound_where_there_is_one(gaps, bound, headline):
    assert answer_with(gaps, Verdict.UNKNOWN, bound=bound).headline == headline


def test_a_full_screen_keeps_the_count():
    sentences = [f"Sentence {number} takes a whole line{', and goes on' * 5}." for number in range(6)]
    outline = build_outline(answer_with([SKIPPED], Verdict.AT_RISK, foot=Foot(not_checked=sentences)), max_foot_lines=3)
    assert outline.omitted.not_checked
    assert "This answer leaves out 1 Deployment." in outline.foot.not_checked


@pytest.mark.parametrize(("pdbs", "needs"), [([], 1), ([b.pdb("shop/web", maxUnavailable=1)], 0)])
def test_what_a_gap_needs_is_a_row_of_fixes_in_every_output(pdbs, needs):
    web = [*b.running(b.deployment("shop/web"), "ab"), b.service("shop/web")]
    reply = gxsim.cluster(b.snapshot(b.node("a", cpu="8"), b.node("b", cpu="4"), *web, *pdbs)).drain("a")
    answer = render(reply.answer)
    shown = [fix.text for block in answer.blocks for fix in block.fixes if fix.label is Label.NEEDS]
    in_json = answer.json_document()["tables"]["fixes"]["columns"]["text"]
    in_csv = csv.DictReader(table_files(reply.answer.tables)["tables/fixes.csv"].splitlines())
    assert len(shown) == needs
    assert reply.fixes.query("label == 'Needs'").text.tolist() == shown
    assert [fix.text for fix in list_fixes(reply.answer.fixes)] == in_json
    assert reply.fixes.text.tolist() == in_json == [row["text"] for row in in_csv]


def test_missing_pods_are_left_to_the_caveat_on_missing_kinds():
    answer = answer_with([SKIPPED, gap(GapReason.MISSING_PODS)], Verdict.AT_RISK)
    assert answer.foot.not_checked[0] == "This answer leaves out 1 Deployment."
