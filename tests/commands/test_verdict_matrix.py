"""Every command against every gap and every effect. An OK needs an exemption here, with its reason.

Each command answers once. Gaps and impacts are then injected into that result, without simulating again.
"""

import contextlib
from dataclasses import replace
from functools import cache
from typing import NamedTuple

import pytest

import gxsim
from gxsim.analysis.base.fix_table import MISSING_INPUT, list_fixes
from gxsim.analysis.base.result import CommandResult
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.analysis.failures.targets.assessment import JudgedFailure
from gxsim.analysis.inputs import input_summary
from gxsim.analysis.inputs.gap_texts import TEXTS
from gxsim.analysis.questions.scenario.replay import replay
from gxsim.analysis.questions.scenario.simulate import LazyRun
from gxsim.commands.report.render import REPORTERS, render
from gxsim.model.base.notes import UNKNOWN, Gap, GapReason, Note
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.spec.suite import GAP_RULES, Disruption
from tests.support import builders as b
from tests.support import replays
from tests.support.cases.derived_effects import channel
from tests.support.cases.effects import ETCD, model, store
from tests.support.cases.questions import HEALTHY_MODEL, NODES, QUESTIONS, web, write_inputs
from tests.support.sampling import slow_except

WEB, NODE = ObjectRef("Deployment", "shop", "web"), ObjectRef("Node", "", "a")
MINUTE = b.document("Scenario", horizon="1m")


def replay_flat_load(folder):
    usage = replays.square_wave(hours=1)
    return replay(replays.write_input(folder, replays.karpenter_cluster(), usage))


ASK = {
    name: lambda folder, ask=ask: ask("a") for name, ask in QUESTIONS.items() if name not in ("sweep", "diff --runs")
}
ASK |= {
    "diff": lambda folder: gxsim.diff("k8s", [*NODES, *web(image="a:2"), model(**HEALTHY_MODEL)]),
    "graph": lambda folder: gxsim.graph("k8s"),
    "ledger": lambda folder: gxsim.ledger([*NODES, *channel(), MINUTE]),
    "quorum": lambda folder: gxsim.quorum([*NODES, *store("kv", [ETCD])]),
    "replay": replay_flat_load,
}
NOT_INJECTED = {  # by the class of the result
    ("CapacityTotals",): "it only lists sums, and has no verdict",
    ("Sweep", "Paired"): "they have the gaps of their runs; see test_a_run_of_a_sweep_touches_what_run_does",
    ("Fleet",): "it takes the worst verdict of survive",
    ("OutageAdvice",): "it is only the early line of advise, and is never OK",
    ("ImmediateImpact",): "it is never OK",
    ("CanIResult",): "RBAC only grants, so nothing unread can withdraw a permission",
    ("Comparison", "Agreement", "RuleTests"): "they compare with a recording or with given series",
}


class Exemption(NamedTuple):
    """The *commands* may stay OK in spite of these *gaps*, for the reason *why*. None stands for all commands."""

    commands: str | None
    gaps: str
    why: str

    def covers(self, command, reason):
        return reason.value in self.gaps.split() and (self.commands is None or command in self.commands.split(", "))


ON_STOPPING = "unknown-controller unknown-consensus split-data unready-pods missing-services"
ON_SCHEDULING = (
    "device-claims gang-scheduling unknown-scheduler vpa-recommendation scheduler-extender other-os pod-addresses "
    "failed-pull inline-disk"
)
ON_USAGE = "partial-usage short-usage invalid-path dropped-traces"
ON_CAPACITY = "missing-nodes unknown-node-size no-usage hpa-metric unknown-injection"
ON_UNSEEN_PODS = "pods-not-in-input unrendered skipped-workload unknown-kind missing-pods missing-label"
FAIL_NODES = "advise, alerts, availability, check, explain svc, lose, run, survive"
KEEP_PODS_UP = "audit, bench, explain, forecast, graph, headroom, ledger, optimise, paths, place, quorum, reach, replay"

GAP_EXEMPTIONS = [
    Exemption(None, "unknown-quorum", "no question here stops a majority of a workload; test_real_doubts does"),
    Exemption(
        f"{FAIL_NODES}, {KEEP_PODS_UP}, drain, drain --all, size, whatif", "operator-owned", "no workload is edited"
    ),
    Exemption(
        f"{FAIL_NODES}, {KEEP_PODS_UP}, diff, size",
        "eviction-webhook unknown-migration missing-pdbs missing-pvs",
        "no pod is evicted",
    ),
    Exemption(KEEP_PODS_UP, "webhook-down", "no pod is evicted or moved, and no workload is edited"),
    Exemption(f"{KEEP_PODS_UP}, diff", ON_STOPPING, "no pod stops before its replacement is Ready"),
    Exemption(f"{KEEP_PODS_UP}, diff, drain", "unknown-control-plane unlocated-copy", "no node is switched off"),
    Exemption("graph, ledger, optimise, paths, quorum, reach, replay", ON_SCHEDULING, "no pod is added or moved"),
    Exemption("forecast, headroom", ON_SCHEDULING, "they count free capacity in requests, and simulate no failure"),
    Exemption(
        "audit, bench, diff, explain, forecast, graph, ledger, optimise, place, quorum, reach, whatif",
        ON_USAGE,
        "no pod gets more load, and the question is not about load",
    ),
    Exemption(
        "audit, bench, diff, explain, forecast, optimise, place", "unstarted-pods", "they report such pods as Pending"
    ),
    Exemption("graph, ledger, quorum, reach", "unstarted-pods", "the question is not about the new pods"),
    Exemption("diff", f"{ON_CAPACITY} {ON_UNSEEN_PODS}", "the change requests no more than before"),
    Exemption("graph, quorum, reach", ON_CAPACITY, "the answer does not rest on free capacity"),
    Exemption(
        "advise, alerts, audit, availability, bench, diff, drain, drain --all, explain, explain svc, lose, run, "
        "survive, graph, headroom, ledger, optimise, paths, place, quorum, reach, replay, size, whatif",
        "unread-disks",
        "only check and forecast judge how full disks are",
    ),
]

WITHOUT_IMPACTS = {
    "check, diff, whatif": "they turn impacts into findings; test_effect_contract.py sends each effect through them",
    "advise, alerts, audit, availability, bench, explain, explain svc, forecast, graph, headroom, optimise, paths, "
    "place, reach, size": "they judge their own tables; test_real_doubts.py sends real harm through them",
}
HARMLESS_EFFECTS = {
    "requests_succeed quorum_kept drained rolled_out scaled job_completes": "it reports a success",
    "eviction_delayed waits_for_node waits_for_reboot evicted fewer_endpoints": "what goes down has its own impact",
    "fails_over connections_fail starts_unprobed": "it is brief; a target judges it, and a lasting one has a severity",
}


@pytest.fixture(scope="module")
def answer(tmp_path_factory):
    """Return a function that gives the result of a command on the healthy cluster."""
    folder = tmp_path_factory.mktemp("healthy")
    with contextlib.chdir(folder):
        write_inputs(web())
        yield cache(lambda command: ASK[command](folder))


def note_with(reason):
    return Note(category=UNKNOWN, subject=reason.value, reason="injected", gap=Gap((WEB, NODE), reason))


def inject_gaps(monkeypatch, *reasons):
    """Add gaps on shop/web and on node a to every input."""
    find, added = input_summary.find_touched_gaps, list(map(note_with, reasons))
    monkeypatch.setattr(input_summary, "find_touched_gaps", lambda notes, *rest: find([*notes, *added], *rest))


def list_subclasses(cls):
    return [found for direct in cls.__subclasses__() for found in (direct, *list_subclasses(direct))]


def test_every_result_is_in_the_matrix(answer):
    covered = {type(answer(command)).__name__ for command in ASK}.union(*NOT_INJECTED)
    assert covered == set(REPORTERS), "add a question for the new result to ASK, or say in NOT_INJECTED why it has none"


def test_only_the_base_class_makes_a_verdict():
    public = [getattr(gxsim, name) for name in gxsim.__all__]  # imports every command
    assert gxsim.Survival in public
    overriding = [cls for cls in list_subclasses(CommandResult) if cls.verdict is not CommandResult.verdict]
    assert not overriding, "define harm instead of verdict"


def test_every_gap_has_its_sentences():
    assert set(TEXTS) == set(GapReason)


@pytest.mark.parametrize("command", ASK)
def test_a_gap_rules_out_ok_unless_it_is_exempt(answer, command, monkeypatch):
    result = answer(command)
    monkeypatch.setattr(type(result), "harm", Verdict.OK)
    assert result.verdict is Verdict.OK
    undecided = []
    for reason in GapReason:
        with monkeypatch.context() as patch:
            inject_gaps(patch, reason)
            if result.verdict is Verdict.OK and not any(entry.covers(command, reason) for entry in GAP_EXEMPTIONS):
                undecided.append(reason.value)
    assert not undecided, (
        f"{command} stays OK in spite of these gaps. If one can change its answer, record the action that it hides "
        "(HIDDEN_ACTIONS) with InputSummary.touching. Otherwise add the pair to GAP_EXEMPTIONS, with the reason."
    )


def test_exemptions_name_existing_commands_and_gaps():
    for exemption in GAP_EXEMPTIONS:
        assert set((exemption.commands or "run").split(", ")) <= set(ASK)
        assert set(exemption.gaps.split()) <= {reason.value for reason in GapReason}


@pytest.mark.parametrize("command", [command for command in ASK if command != "graph"])  # a listing has no verdict
def test_the_headline_counts_what_is_missing(answer, command, monkeypatch):
    result = answer(command)
    inject_gaps(monkeypatch, GapReason.UNREAD_FILE)
    shown = render(result)
    assert shown.verdict is result.verdict >= Verdict.UNKNOWN
    if command != "bench" and result.verdict is Verdict.UNKNOWN:  # bench has one input for each case
        assert "Not counted: 1 Deployment and 1 Node." in shown.headline


@pytest.mark.parametrize("command", slow_except(["lose", "place"], [name for name in ASK if name != "graph"]))
def test_the_result_owns_what_its_screen_needs(command, monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)
    write_inputs(web())
    inject_gaps(monkeypatch, GapReason.UNREAD_FILE)
    result = ASK[command](tmp_path)
    rows = list_fixes(result.tables["fixes"])
    assert sum(MISSING_INPUT in fix.subjects for fix in rows) == 1
    shown = [fix for block in render(result).blocks for fix in block.fixes]
    assert set(shown) <= set(rows)
    assert len(set(shown)) == len(shown)


def test_a_run_of_a_sweep_touches_what_run_does(answer, monkeypatch):
    result = answer("run")
    run = LazyRun(result.case)
    inject_gaps(monkeypatch, *GapReason)
    assert run.find_gaps(run.summarise()) == result.gaps
    assert 0 < len(result.gaps) < len(GapReason)


def test_an_exception_accepts_every_gap_that_has_a_rule(monkeypatch):
    accepted = [{"object": "*", "rule": rule, "reason": "reviewed", "lastDay": "2999-01-01"} for rule in GAP_RULES]
    placed = gxsim.place([*NODES, *web(), b.document("Suite", exceptions=accepted)])
    inject_gaps(monkeypatch, *GapReason)
    assert [gap.reason for gap in placed.beginning.gaps] == [GapReason.SKIPPED_FAILURES]


@pytest.mark.parametrize("command", slow_except(["headroom"], ["headroom", "paths", "size", "check"]))
def test_the_option_suite_accepts_a_gap_as_the_same_file_in_the_input_does(command):
    zone = b.resource("Zone", "shop/public", "dns.example.org/v1", spec={"domain": "example.org"})
    accepted = {"object": "dns.example.org", "rule": "unknown-kind", "reason": "no pods", "lastDay": "2999-01-01"}
    suite, ask = b.document("Suite", exceptions=[accepted]), getattr(gxsim, command)
    objects = [*NODES, *web(), zone]
    assert GapReason.UNKNOWN_KIND in [gap.reason for gap in ask(objects).gaps]
    assert GapReason.UNKNOWN_KIND not in [gap.reason for gap in ask(objects, suite=suite).gaps]


def with_impact(result, impact, monkeypatch):
    """Return *result* as if *impact* were all that it found."""
    if assessment := getattr(result, "assessment", None):
        judgements = assessment.judge.judge([impact], Disruption.NODE, is_asked=assessment.is_asked)
        return replace(
            result, assessment=replace(assessment, failures=(JudgedFailure("a", Disruption.NODE, judgements),))
        )
    monkeypatch.setattr(type(result), "impacts", property(lambda result: (impact,)), raising=False)
    return result


@pytest.mark.parametrize("command", [name for name in ASK if name not in ", ".join(WITHOUT_IMPACTS).split(", ")])
def test_an_effect_rules_out_ok_unless_it_is_harmless(answer, command, monkeypatch):
    """A new command that has no ``impacts`` fails here until it is listed in WITHOUT_IMPACTS."""
    result = answer(command)
    passing = {
        str(effect) for effect in Effect if with_impact(result, Impact(WEB, effect), monkeypatch).verdict is Verdict.OK
    }
    assert passing == set(" ".join(HARMLESS_EFFECTS).split()), (
        f"{command} is OK with exactly these effects. Give a harmful one a worse verdict in effects.py, and list a "
        "harmless one in HARMLESS_EFFECTS with the reason."
    )
