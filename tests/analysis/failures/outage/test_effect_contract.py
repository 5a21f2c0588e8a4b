"""Every effect that a detector finds or a target judges appears in each command and page to which it applies."""

import html

import pytest

import gxsim
from gxsim.analysis.failures.outage.detectors import load_function
from gxsim.analysis.failures.outage.effects import Effect, Meaning
from gxsim.commands.failures.drain.report.page import drain_files
from gxsim.commands.failures.survive.report.cluster_map import Level, map_zones
from gxsim.commands.failures.survive.report.page import survive_files
from gxsim.commands.report import write as writing
from gxsim.report.failures.effects import describe_effect
from tests.support import builders as b
from tests.support.answers import screen
from tests.support.cases.derived_effects import DERIVED_CASES
from tests.support.cases.effects import COMMANDS, EFFECT_CASES, NODES, apart, app

pytestmark = pytest.mark.usefixtures("findings_without_fixes")

DETECTED = [effect for effect in Effect if effect.kind.detector]
JUDGED = [effect for effect in Effect if effect.kind.counts_as is not Meaning.NONE]
CASES = EFFECT_CASES | DERIVED_CASES
BYSTANDER = app("other", apart("other"), 2)


def effects_in(command):
    """Parametrize a test by the effects that *command* must show."""
    assert command in COMMANDS
    effects = [effect for effect, case in CASES.items() if command not in case.exempt]
    return pytest.mark.parametrize("effect", effects, ids=str)


def cluster_of(effect):
    objects = CASES[effect].objects
    has_nodes = any(obj["kind"] == "Node" for obj in objects)
    return [*([] if has_nodes else NODES), *BYSTANDER, *objects]


def find_impact(impacts, effect):
    """Return the impact of *effect* on the subject of its case, after checking the type of its payload."""
    subject = CASES[effect].subject
    impacts = list(impacts)
    matching = [impact for impact in impacts if impact.effect is effect and impact.name == subject]
    assert matching, [(impact.name, str(impact.effect)) for impact in impacts]
    for impact in impacts:
        assert impact.payload is None or isinstance(impact.payload, impact.effect.kind.payload), impact
    return matching[0]


def assert_shown(impact, text):
    """Check that *text* names the object of *impact*, and says what happens to it."""
    text = " ".join(html.unescape(text).split())
    words = [describe_effect(impact).effect, impact.effect.kind.phrase, *CASES[impact.effect].words]
    assert impact.object.name in text, text
    assert any(word in text for word in words), (words, text)


def assert_has_finding(result, effect):
    findings = [row for row in result.findings.rows() if row["object"] == CASES[effect].subject]
    text = " ".join(f"{finding['rule']} {finding['message']}" for finding in findings)
    words = ["down" if effect is Effect.DOWN else effect.kind.phrase, *CASES[effect].words]
    assert any(word in text for word in words), (words, text)


def test_every_detected_effect_has_a_case():
    assert set(EFFECT_CASES) == set(DETECTED)


def test_every_effect_that_targets_judge_is_shown_by_some_command():
    shown = {effect for effect, case in CASES.items() if set(COMMANDS) - set(case.exempt)}
    # Only `quorum` counts members.
    assert set(JUDGED) - shown == {Effect.LACKS_MEMBERS}


@pytest.mark.parametrize("effect", DETECTED, ids=str)
def test_declared_functions_exist(effect):
    assert callable(load_function(effect.kind.detector))
    assert not effect.kind.may_occur or callable(load_function(effect.kind.may_occur))


@pytest.mark.slow_variations
@effects_in("lose")
def test_lose_and_its_page(effect, tmp_path):
    result = gxsim.lose(cluster_of(effect), "a", advise=False, max_downtime=CASES[effect].target)
    impact = find_impact(result.impacts, effect)
    assert_shown(impact, screen(result))
    writing.write(result, tmp_path)
    assert_shown(impact, (tmp_path / "report.html").read_text())


@pytest.mark.slow_variations
@effects_in("survive")
def test_survive_and_its_page(effect):
    result = gxsim.survive(cluster_of(effect), sizes=1, advise=False, max_downtime=CASES[effect].target, score=False)
    damage = next(damage for damage in result.damages if damage.label == "a")
    impact = find_impact(damage.impacts, effect)
    assert result.verdict >= min(impact.verdict, gxsim.Verdict.WARNING)
    assert impact.object.name in screen(result) or impact.missing_pods  # the screen has one cause per application
    assert_shown(impact, survive_files(result)["report.html"])
    levels = {node.name: node.level for zone in map_zones(result) for node in zone.nodes}
    assert levels["a"] not in (Level.SAFE, Level.ALLOWED)


@pytest.mark.slow_variations
@effects_in("drain")
def test_drain_and_its_page(effect):
    plan = gxsim.drain(cluster_of(effect), "a", advise=False, max_downtime=CASES[effect].target)
    impact = find_impact(plan.judged_impacts, effect)
    assert_shown(impact, screen(plan))
    assert_shown(impact, drain_files(plan)["report.html"])


@pytest.mark.slow_variations
@effects_in("run")
def test_run_and_its_page(effect, tmp_path):
    fault = {"kind": "NodeChaos", "action": CASES[effect].action, "selector": {"nodes": ["a"]}}
    fault = {"at": "10s", **(CASES[effect].fault or fault)}
    if effect is not Effect.PODS_MISSING:
        fault["duration"] = "10m"
    result = gxsim.simulate([*cluster_of(effect), b.document("Scenario", "test", horizon="20m", faults=[fault])])
    impact = find_impact(result.impacts, effect)
    assert_shown(impact, screen(result))
    writing.write(result, tmp_path)
    assert_shown(impact, (tmp_path / "report.html").read_text())


@pytest.mark.slow_variations
@effects_in("check")
def test_check(effect):
    assert_has_finding(gxsim.check(cluster_of(effect), max_downtime=CASES[effect].target), effect)


@pytest.mark.slow_variations
@effects_in("diff")
def test_diff(effect):
    new = cluster_of(effect)
    old = [*(obj for obj in new if obj["kind"] == "Node"), *BYSTANDER]
    assert_has_finding(gxsim.diff(old, new, max_downtime=CASES[effect].target), effect)
