"""The decisions in the report of ``survive`` that need no whole result."""

from dataclasses import replace
from math import inf
from pathlib import Path
from types import SimpleNamespace

import pytest

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.damage import REGIONS, SPOT_POOLS, ZONES
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.outage.ingress_paths import BlockedIngress
from gxsim.analysis.failures.targets.applications import ALL_USERS, DNS_APPLICATION, Application, ApplicationKind
from gxsim.analysis.fixes.remediation.plan import Standing
from gxsim.commands.failures.survive.drift import SourceDrift
from gxsim.commands.failures.survive.report.cluster_map import Level, _node_labels, map_zones
from gxsim.commands.failures.survive.report.downtime_plot import _name_application
from gxsim.commands.failures.survive.report.drift import drift_caveats
from gxsim.commands.failures.survive.report.root_causes import root_causes_grid
from gxsim.commands.failures.survive.report.score import BLUE, GREY, RED, badge_svg, score_grids, score_notes
from gxsim.commands.failures.survive.report.screen import _choose_next_step
from gxsim.commands.failures.survive.report.table import _recovery_grid, area_noun, coverage_caveats
from gxsim.commands.failures.survive.report.written_plan import exception_instructions
from gxsim.commands.failures.survive.result import REGION, ZONE_LABELS
from gxsim.commands.failures.survive.score import SCORE, SERVICE_SCORES, Score, ScoreRow, ServiceScoreRow
from gxsim.loader.write_back.origins import DriftedObject
from gxsim.model.base.object_ref import ObjectRef
from gxsim.simulation.reasons.causes import Cause, CauseCounts
from tests.support.cases.survivals import CART, DB, PAIRS, UNSURE, get_situation
from tests.support.survivals import SCREENED, at_risk, down, harm, missing, outcome, overloaded, survival


@pytest.mark.parametrize(
    ("given", "options", "level"),
    [
        ([], {}, Level.SAFE),
        ([], {"uncompared": ("a",)}, Level.UNKNOWN),
        (UNSURE, {}, Level.UNKNOWN),
        ([at_risk("mail")], {}, Level.UNKNOWN),
        ([missing("web")], {}, Level.DEGRADED),
        ([CART], {}, Level.TEMPORARY),
        ([CART], {"uncompared": ("a",)}, Level.TEMPORARY),
        ([CART, DB], {}, Level.PERMANENT),
        (outcome(down("cart", None), method=SCREENED), {}, Level.OUTAGE),
        ([CART], {"limit": "300s"}, Level.ALLOWED),
        ([CART], {"limit": "299s"}, Level.TEMPORARY),
        ([CART, DB], {"accept": ["shop/db"]}, Level.TEMPORARY),
        ([overloaded("web"), missing("web")], {}, Level.HARMED),
        ([overloaded("web")], {"limit": "10m"}, Level.ALLOWED),
        ([overloaded("web")], {"limit": "4m"}, Level.HARMED),
        ([harm("web", Effect.SCALED)], {}, Level.SAFE),
    ],
)
def test_the_colour_of_a_node(given, options, level):
    zone, _ = map_zones(survival({"a": given}, **options))
    assert {node.name: node.level for node in zone.nodes} == {"a": level, "b": Level.SAFE}


@pytest.mark.parametrize(
    ("pattern", "count", "label"),
    [
        ("ip-{}.internal", 18, "ip-0.internal"),
        ("ip-{}.internal", 19, "ip-0"),
        ("worker-{:03}", 19, "worker-000"),
        ("workers-{:03}", 19, "000"),
        ("n.{}", 19, "n.0"),
        ("pool-{:010}", 19, "0000000000"),
        ("pool-{:011}", 19, "…000000000"),
    ],
)
def test_small_tiles_keep_the_part_of_a_name_that_differs(pattern, count, label):
    assert _node_labels([pattern.format(number) for number in range(count)])[0] == label


@pytest.mark.parametrize(
    ("kind", "label", "noun"),
    [
        (ZONES, "rack", "zone"),
        (REGIONS, "", "region"),
        (REGIONS, REGION, "region"),
        (REGIONS, ZONE_LABELS[0], "zone"),
        (REGIONS, "rack", "rack group"),
        (SPOT_POOLS, "", "Spot pool"),
    ],
)
def test_an_area_is_named_after_its_label(kind, label, noun):
    assert area_noun(replace(get_situation("safe"), region_label=label), kind) == noun


@pytest.mark.parametrize(
    ("outcomes", "pairs", "caveat"),
    [
        ({}, 1, ""),
        ({}, 2, "Skipped node pairs"),
        ({"a": [CART]}, 6, ""),
        (PAIRS, 6, ""),
        ({"ab": []}, 6, "Simulated 1 of 6 pairs; the rest were checked"),
        ({"ab": [], "cd": UNSURE}, 6, "Simulated 1 of 6 pairs; 1 is inconclusive"),
        ({"a": outcome(method=SCREENED)}, 1, "Simulated 3 of 4 nodes; the rest were checked on the dependency graph."),
    ],
)
def test_coverage(outcomes, pairs, caveat):
    caveats = coverage_caveats(survival(outcomes, possible={"1 node": 4, "2 nodes": pairs}))
    assert [sentence[: len(caveat)] for sentence in caveats] == [caveat] * bool(caveat)


def test_only_a_load_beyond_the_capacity_is_marked():
    metrics = {"requests_percent": 100.0, "limits_percent": 101.0, "causes": CauseCounts(((Cause.VOLUME, 1),))}
    grid = _recovery_grid(survival({"a": outcome(missing("web"), metrics=metrics), "b": UNSURE}))
    assert [cells[0].text for cells in grid.rows] == ["a", "c", "d"]
    assert [cell.tone for cell in grid.rows[0][2:6]] == ["warn", "", "", "warn"]
    assert [cells[3].text == "–" for cells in grid.rows] == [False, True, True]


@pytest.mark.parametrize(
    ("application", "name"),
    [
        (ALL_USERS, "user requests"),
        (DNS_APPLICATION, "cluster DNS"),
        (Application(ApplicationKind.USERS, "", "asia"), "users in asia"),
        (Application(ApplicationKind.CHANNEL, "", "main"), "Fabric channel main"),
        (Application(ApplicationKind.APP, "shop", "web"), "web"),
    ],
)
def test_the_plot_names_applications_in_words(application, name):
    assert _name_application(get_situation("safe").assessment, application) == name


def build_score(*, at_worst_percent=90.0, is_down=False):
    service = ServiceScoreRow("shop/web", 90.0, at_worst_percent, 1, is_down, () if is_down else ("node a",), ())
    total = ScoreRow("all", 10, 1, 1, 90.0, at_worst_percent)
    return Score(total=SCORE.build([total]), services=SERVICE_SCORES.build([service]))


@pytest.mark.parametrize(
    ("score", "colour", "text"),
    [(Score(), GREY, "unknown"), (build_score(), BLUE, "90.0%"), (build_score(is_down=True), RED, "90.0%, 1 down")],
)
def test_the_badge(score, colour, text):
    value = badge_svg(score).rpartition("<rect")[2]
    assert (colour in value, f">{text}<" in value) == (True, True)


@pytest.mark.parametrize(
    ("score", "cells"),
    [
        (build_score(), ["–", "node a"]),
        (build_score(at_worst_percent=80.0, is_down=True), ["80.0%", "down without any failure"]),
    ],
)
def test_the_score_of_a_service(score, cells):
    _, grid = score_grids(score)
    assert [cell.text for cell in grid.rows[0][2:]] == cells


@pytest.mark.parametrize(
    ("fields", "words"),
    [
        ({}, []),
        ({"why_none": "too large", "is_too_large": True}, ["--score"]),
        ({"not_judged": ("shop/mail",)}, ["shop/mail"]),
        ({"closed": (BlockedIngress("shop/web", "denied"),)}, ["shop/web"]),
    ],
)
def test_the_notes_on_a_score(fields, words):
    assert all(word in note for word, note in zip(words, score_notes(Score(**fields)), strict=True))


def standing(*services):
    return Standing(("a",), (), services, 4, 2, 4)


WEB = DriftedObject(ObjectRef("Deployment", "shop", "web"), ("replicas",))
MAIL = DriftedObject(ObjectRef("Deployment", "shop", "mail"))


@pytest.mark.parametrize(
    ("drift", "phrase"),
    [
        (SourceDrift((WEB,)), ""),
        (SourceDrift((MAIL, WEB._replace(chart="shop"))), "Chart shop renders differently from what runs (shop/web"),
        (SourceDrift((MAIL, WEB), standing("shop/web"), standing()), "(shop/web differs in replicas)"),
        (SourceDrift((WEB,), standing("shop/web"), standing()), "a node failure also takes down shop/web"),
        (SourceDrift((WEB,), standing(), standing("shop/web")), "no node failure takes down shop/web"),
        (SourceDrift((MAIL,), standing(), standing()), "not in the source). As the cluster runs, single points"),
    ],
)
def test_drift_is_mentioned_if_it_matters(drift, phrase):
    assert [phrase in caveat for caveat in drift_caveats(drift)] == [True] * bool(phrase)


@pytest.mark.parametrize(
    ("exceptions", "by_hand", "nodes", "ending"),
    [
        (0, [], 0, None),
        (1, [], 0, "OK."),
        (1, ["db"], 2, "OK, once you apply the patches for db too and add 2 nodes."),
    ],
)
def test_the_conditions_of_the_verdict_with_exceptions(exceptions, by_hand, nodes, ending):
    written = SimpleNamespace(
        exceptions=range(exceptions),
        by_hand=[SimpleNamespace(name=name) for name in by_hand],
        plan=SimpleNamespace(new_nodes=range(nodes)),
        verdict=Verdict.OK,
    )
    endings = [sentence.partition("is then ")[2] for sentence in exception_instructions(written, Path("plan"))]
    assert endings == [ending] * exceptions


@pytest.mark.parametrize(("own_outages", "shown"), [([], []), ([CART], ["cart"])])
def test_an_accepted_outcome_is_shown_in_place_of_a_cause_within_the_target(own_outages, shown):
    outcomes = {"a": own_outages, "b": [DB, down("cart", inf, needs="db")]}
    result = survival(outcomes, limit="10m", accept=["shop/db", "shop/cart"])
    grid = root_causes_grid(result.assessment, is_ok=True)
    assert [cells[0].text for cells in grid.rows[: len(grid.rows) - grid.minor_rows]] == shown


@pytest.mark.parametrize(
    ("given", "suggests_plan"), [([], True), (outcome(down("cart", None), method=SCREENED), False)]
)
def test_luck_leads_to_a_plan_only_if_all_targets_are_met(given, suggests_plan):
    result = replace(survival({"a": given}, limit="2m"), planning=SimpleNamespace())
    step = _choose_next_step(result, [], [])
    assert result.assessment.lucky
    assert bool(step and "--out" in step.command.words) == suggests_plan
