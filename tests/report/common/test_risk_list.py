"""Which risks get a block, how the others are named, and how each format shows them."""

import pytest

from gxsim.analysis.base.change import WITH, Change
from gxsim.analysis.base.fix_table import Fix, Label
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.targets.importance import FOUNDATION
from gxsim.analysis.failures.targets.judge import Status
from gxsim.analysis.failures.targets.severe_harm import SevereHarm
from gxsim.analysis.failures.targets.stakes import Urgency
from gxsim.report.common.answer import Answer
from gxsim.report.common.risk import rank_risks
from gxsim.report.common.risk_list import MAX_BLOCKS, RiskList, build_block
from gxsim.report.html import answer_html
from gxsim.report.markdown import answer_markdown
from gxsim.report.terminal import SCREEN_LINES, Screen, terminal_lines
from gxsim.util.units import listed
from tests.support.answers import screen, unwrapped
from tests.support.risks import KEY, STAGING, TOOL, risk

PERMANENT, SECURITY = {"is_permanent": True}, {"is_security": True}


def answer(*risks, **fields):
    return Answer(verdict=Verdict.AT_RISK, headline="It is bad.", risks=rank_risks(risks), document=dict, **fields)


def outages(count, **fields):
    return [risk(f"shop/app{number}", KEY, **fields) for number in range(count)]


def rest_rows(risk_list):
    return [tuple(cell.text for cell in cells) for cells in risk_list.summarise_rest().rows]


def names(risks):
    return [item.short_name for item in risks]


@pytest.mark.parametrize(("max_blocks", "urgent"), [(5, 3), (3, 2), (1, 1)])
def test_what_is_broken_now_leads_but_leaves_a_block_for_the_outages(max_blocks, urgent):
    broken = [risk(f"ops/broken{number}", urgency=Urgency.BROKEN_NOW, harm="crashes") for number in range(6)]
    shown = RiskList.of(rank_risks([*outages(3), *broken]), max_blocks)
    assert names(shown.blocks) == names([*broken[:urgent], *outages(max_blocks - urgent)])
    assert rest_rows(shown)[0] == ("crashes", listed(names(broken[urgent:]), 7))


def test_what_is_broken_now_takes_every_block_if_nothing_else_matters():
    broken = [risk(f"ops/broken{number}", urgency=Urgency.BROKEN_NOW) for number in range(6)]
    assert len(RiskList.of([*broken, risk("qa/web", STAGING)]).blocks) == MAX_BLOCKS


@pytest.mark.parametrize(
    ("fix", "titles"),
    [
        ("Add a pod.", ["ops/vault: blocks; down", "shop/db: blocks"]),
        ("Add a node.", ["ops/vault: blocks", "ops/vault: down"]),
    ],
)
def test_risks_with_one_subject_and_one_fix_share_a_block_and_free_another(fix, titles):
    blockers = [risk(key, urgency=Urgency.BLOCKS_DRAIN, harm="blocks") for key in ("ops/vault", "shop/db")]
    outage = risk("ops/vault", why="It lacks a quorum.", fixes=(Fix(Label.TO_DO, fix),))
    blocks = [build_block(group) for group in RiskList.of([*blockers, outage], 2).groups]
    assert [block.title for block in blocks] == titles
    assert sum("It lacks a quorum." in block.why for block in blocks) == 1


def test_tools_get_a_block_only_if_production_has_no_risk_or_they_have_an_error():
    tool, web = risk("ops/logs", TOOL), risk("shop/web")
    error = risk("ops/backup", TOOL, Urgency.ERROR, SECURITY, level="error")
    assert names(RiskList.of([web, tool, error]).blocks) == ["web", "backup"]
    assert names(RiskList.of([tool]).blocks) == ["logs"]


def test_the_rest_is_named_in_production_and_counted_elsewhere():
    rest = [
        risk("shop/mail", downtimes_s=(360,)),
        risk("shop/web", downtimes_s=(480,)),
        risk("shop/cache", downtimes_s=(20,)),
        risk("shop/blog", stake=PERMANENT, harm="down until repair"),
        risk("shop/queue", KEY, stake={"needs_zone_failure": True, **PERMANENT}, trigger="if one zone fails"),
        risk("ops/logs", TOOL, Urgency.EPHEMERAL_DATA_LOSS, harm="loses its data"),
        risk("ops/dashboard", TOOL),
        risk("qa/db", STAGING, Urgency.BROKEN_NOW),
        risk("ops/backup", TOOL, Urgency.ERROR, SECURITY, harm="is cluster-admin"),
        risk("ops/agent", TOOL, Urgency.WARNING, SECURITY),
    ]
    shown = RiskList([], rest)
    assert rest_rows(shown) == [
        ("down until repair", "blog"),
        ("loses its data", "logs"),
        ('security: 1 error and 1 warning, such as "is cluster-admin"', "backup and agent"),
        ("down for 6-8m", "mail and web"),
        ("down for ~20s", "cache"),
        ("down if one zone fails", "queue"),
    ]
    assert shown.summarise_rest().min_rows == 3
    assert shown.point_to_rest()[0].endswith("2 in ops and 1 outside production (qa), where gxsim found errors for db.")


def test_a_control_plane_in_one_zone_is_always_shown_and_a_shared_trigger_heads_the_table():
    zonal = {"stake": {"needs_zone_failure": True}, "trigger": "if zone a fails"}
    rest = [
        risk("shop/queue", KEY, harm="stalls", **zonal),
        risk("/api", FOUNDATION, name="the control plane", **zonal),
    ]
    grid = RiskList([], rest).summarise_rest()
    assert (grid.columns[0].title, grid.min_rows) == ("Other risks if zone a fails", 1)
    assert rest_rows(RiskList([], rest)) == [("down", "the control plane"), ("stalls", "queue")]


def test_the_subject_of_a_block_is_named_again_for_an_outage_but_not_for_a_warning():
    warnings = [risk(key, urgency=Urgency.WARNING) for key in ("shop/db", "shop/web")]
    assert RiskList([risk("shop/db")], warnings).summarise_rest().rows[0][1].text == "web"
    assert RiskList([risk("shop/db")], [risk("shop/db")]).summarise_rest().rows[0][1].text == "db"


@pytest.mark.parametrize(
    ("namespaces", "expected"),
    [("aa", "a/{0}0 and {0}1"), ("ab", "a/{0}0 and b/{0}1"), ("abc", "a/{0}0 and 2 more")],
)
def test_a_title_names_both_of_two_subjects_however_long(namespaces, expected):
    name = "x" * 40
    parts = tuple(risk(f"{namespace}/{name}{number}") for number, namespace in enumerate(namespaces))
    assert risk(parts[0].name, parts=parts).title == f"{expected.format(name)}: down"


def test_only_namesakes_keep_their_namespace():
    rest = [risk("blue/db"), risk("red/db"), risk("red/web")]
    assert rest_rows(RiskList([], rest)) == [("down", "blue/db, red/db and web")]


@pytest.mark.parametrize(("sentences", "blocks"), [(1, 5), (25, 4), (50, 2)])
def test_long_sentences_cost_blocks_and_are_never_cut(sentences, blocks):
    why = " ".join(["Its only pod is here."] * sentences)
    text = screen(answer(*outages(7, why=why)))
    assert unwrapped(text).count(why) == blocks
    assert len(text.splitlines()) <= SCREEN_LINES
    assert all(f"app{number}" in text for number in range(7))


@pytest.mark.parametrize(("height", "verdicts"), [(0, 1), (13, 1), (12, 2)])
def test_the_verdict_is_repeated_if_it_scrolls_away(height, verdicts):
    lines = terminal_lines(answer(*outages(3)), Screen(height=height))
    assert lines.count("AT RISK  It is bad.") == verdicts


def test_a_wide_screen_has_a_row_with_the_same_texts_for_every_risk():
    lines = terminal_lines(answer(*outages(7), risk("qa/web", STAGING, place="qa.yaml")), Screen(wide=True))
    rows = [line for line in lines if "It has one pod." in line and "Add a pod." in line]
    assert (len(rows), rows[-1].split()[-1]) == (8, "qa.yaml")


def test_only_verbose_gives_the_options_that_repeat_a_trial():
    report = answer(
        risk("shop/web", fixes=(Fix(Label.TO_DO, "Add a pod.", changes=(Change(WITH, "replica=shop/web"),)),))
    )
    assert ["Try:    --with replica=shop/web" in screen(report, verbose=flag) for flag in (False, True)] == [
        False,
        True,
    ]


def test_pages_and_markdown_have_the_blocks_and_escape_them():
    report = answer(risk("shop/web", why="<b>One</b> pod.", place="a_b.yaml"), *outages(6))
    html, markdown = answer_html(report), answer_markdown(report)
    assert (html.count("<li "), "<b>One" in html, "All risks (7)" in html) == (MAX_BLOCKS, False, True)
    assert "1. **shop/app0: down**\n   - **Why:** It has one pod.\n   - **To do:** Add a pod." in markdown
    assert (" <b>One" in markdown, "| shop/app5 |" in markdown) == (False, True)


@pytest.mark.parametrize(("rating", "first"), [(TOOL, "ops/cache"), (STAGING, "shop/web")])
def test_severe_harm_leads_unless_it_is_outside_production(rating, first):
    erased = risk("ops/cache", rating, Urgency.EPHEMERAL_DATA_LOSS, {"severe_harm": SevereHarm.LOST_DATA})
    blocks = RiskList.of(rank_risks([erased, risk("shop/web")])).blocks
    assert (blocks[0].name, len(blocks)) == (first, 2)


def test_a_row_says_that_its_risks_miss_a_target():
    missed, other = risk("shop/web", stake={"status": Status.VIOLATED}), risk("shop/mail")
    assert rest_rows(RiskList([], [missed, other])) == [("down (target not met)", "web"), ("down", "mail")]


@pytest.mark.parametrize(("rating", "blocks"), [(TOOL, ["a", "d"]), (KEY, ["a", "b", "c", "d"])])
def test_only_one_block_says_to_accept_the_downtime_of_a_tool(rating, blocks):
    accept = (Fix(Label.TO_DO, "Accept it.", accepts_harm=True),)
    shown = RiskList.of([*(risk(f"ops/{name}", rating, fixes=accept) for name in "abc"), risk("ops/d", rating)])
    assert names(shown.blocks) == blocks
    assert rest_rows(shown) == ([("down", "b and c")] if rating is TOOL else [])
