"""Do failures unfold as recorded from a real control plane? 95 % of all milestones must, and the rest is explained."""

import re
from fnmatch import fnmatchcase
from functools import cache
from itertools import groupby

import pytest

from gxsim.commands.studies.validate.conformance import validate
from gxsim.commands.studies.validate.conformance.base.record import ConformanceCheck
from gxsim.commands.studies.validate.conformance.kubernetes.failures import FAMILY, fit_strictly, simulated_pods
from gxsim.commands.studies.validate.conformance.kubernetes.failures_cluster import FailureRecording
from gxsim.commands.studies.validate.conformance.kubernetes.failures_replay import FailureReplay, FittedPhases
from tests.support.cases.recordings import PATHS, document, replayed_with
from tests.support.paths import ROOT
from tests.support.sampling import slow_except

pytestmark = pytest.mark.every_case

NAMES = sorted(PATHS)
QUICK = {next(names) for _, names in groupby(NAMES, lambda name: name.partition("_")[0])}  # one of each series
EXPLANATIONS = ROOT / "tests" / "truth" / "failures" / "DISAGREEMENTS.md"


@cache
def checks(name: str) -> list[ConformanceCheck]:
    return FAMILY.replay(document(name))


@cache
def explanations() -> list[tuple[str, int]]:
    """The rows of the documentation: a name of recordings, in which * stands for anything, and their checks."""
    rows = re.findall(r"^\| `?(\w+) ([r*][\w*]*)`? \| (\d+) \|", EXPLANATIONS.read_text(), re.MULTILINE)
    return [(f"{scenario}__{variant}", int(count)) for scenario, variant, count in rows]


def explained(name: str) -> int:
    return sum(count for pattern, count in explanations() if fnmatchcase(name, pattern))


@pytest.mark.parametrize("name", slow_except(QUICK, NAMES))
def test_every_disagreement_is_explained(name: str) -> None:
    wrong = [f"{check.name}: {check.detail}" for check in checks(name) if not check.agreed]
    row = f"| {name.replace('__', ' ')} | {len(wrong) - explained(name)} | why |"
    assert len(wrong) <= explained(name), "\n".join([*wrong, f"repair the rule, or add to {EXPLANATIONS.name}: {row}"])


def test_the_stated_figure_is_what_the_explanations_leave_and_is_high_enough() -> None:
    """No run disagrees more than its rows say, so that the figure of all needs no second replay."""
    accuracy = (ROOT / "docs" / "concepts" / "accuracy.md").read_text()
    (stated,) = re.findall(r"([\d,]+) of ([\d,]+) milestones \(([\d.]+)%\)", accuracy)
    agreed, total, percent = (float(number.replace(",", "")) for number in stated)
    assert total - agreed == sum(map(explained, NAMES))
    assert percent == round(100 * agreed / total, 1) >= 97


@pytest.mark.slow
@pytest.mark.parametrize("name", [name for name in NAMES if name.startswith("g_")])
def test_the_figure_that_counts_fits_no_phase_but_those_of_the_monitor_and_of_pod_gc(name: str) -> None:
    chance, _ = fit_strictly(FailureRecording(document(name)))
    allowed = FittedPhases(
        monitor_s=chance.monitor_s, pod_gc_s=chance.pod_gc_s, raced=chance.raced, node_order=chance.node_order
    )
    assert chance == allowed


@pytest.mark.slow
def test_a_recording_is_reported_once_as_fitted_strictly_and_once_with_every_phase() -> None:
    agreement = validate([PATHS["g_control_plane_outage__r6_apiserver_down_100s_no_leader_election"]])
    assert [(family.name, family.checks - family.agreed) for family in agreement] == [
        ("failures", 8),
        ("failures, every phase fitted", 0),
    ]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("name", "quarantine_first", "syncs_first"),
    [
        ("c_node_deleted__r1_delete60s", True, True),
        ("n_job_node_deleted30__r5_never_backoff0", False, True),
        ("n_job_pod_deleted__r8_onfailure_backoff2", True, True),
        ("n_job_pod_deleted__r5_never_backoff2", True, False),
    ],
)
def test_events_of_one_instant_come_in_the_recorded_order(name: str, quarantine_first: bool, syncs_first: bool) -> None:
    chance, _ = fit_strictly(FailureRecording(document(name)))
    assert (chance.quarantine_first, chance.syncs_first) == (quarantine_first, syncs_first)


def test_the_explanations_are_about_recordings_that_are_there() -> None:
    assert [pattern for pattern, _ in explanations() if not any(fnmatchcase(name, pattern) for name in NAMES)] == []


@pytest.mark.slow
def test_a_milestone_that_is_late_is_a_disagreement_with_both_times() -> None:
    recorded = document("b_node_dies_short__r1_partition120s")
    pod = next(p for p in recorded["summary"]["pods"] if "created_ms" in p)
    pod["created_ms"] += 2000.0
    wrong = [check for check in FAMILY.replay(recorded) if not check.agreed]
    assert len(wrong) == 1
    assert wrong[0].name == f"b/b_node_dies_short r1_partition120s: {pod['name']} created"
    assert re.fullmatch(r"at 44\.\d\d s, recorded 46\.24 s", wrong[0].detail)


def test_an_action_nobody_knows_is_a_disagreement() -> None:
    recorded = document("e_drain_pdb__r2_min3of3_blocks")
    recorded["events"].append({"t_ms": 1.0, "kind": "Action", "name": "operator", "what": "pulls the plug"})
    wrong = [check for check in FAMILY.replay(recorded) if not check.agreed]
    assert [(check.name, check.detail) for check in wrong] == [
        ("e/e_drain_pdb r2_min3of3_blocks: action pulls the plug", "unsupported action")
    ]


@pytest.mark.slow
def test_the_sentence_of_an_action_does_not_count() -> None:
    recorded = document("c_out_of_service__r1_taint70s")
    for event in recorded["events"]:
        event["what"] = "something"
    assert FAMILY.replay(recorded) == checks("c_out_of_service__r1_taint70s")


@pytest.mark.parametrize("action", [{"verb": "unplug"}, {"verb": "delete", "kind": "Service", "name": "web"}])
def test_a_verb_or_a_kind_that_cannot_be_replayed_is_a_disagreement(action: dict) -> None:
    recorded = document("e_drain_pdb__r2_min3of3_blocks")
    recorded["events"].append({"t_ms": 1.0, "kind": "Action", "name": "operator", "what": "odd", "action": action})
    assert [check.detail for check in FAMILY.replay(recorded) if not check.agreed] == ["unsupported action"]


def test_a_deployment_that_is_paused_by_a_patch_rolls_no_further_until_it_is_resumed() -> None:
    def pause(paused: bool) -> dict:
        return {"verb": "patch", "kind": "Deployment", "name": "web", "patch": {"spec": {"paused": paused}}}

    replayed = replayed_with("f_rollout__r1_deployment_25_25", (1.0, pause(True)), (15.0, pause(False)))
    assert [round(run.created_s) for run in simulated_pods(replayed) if not run.initial] == [0, 15, 22]


def test_a_deleted_node_is_registered_again_by_its_kubelet_and_has_no_cordon() -> None:
    cordon, reboot = {"verb": "cordon", "node": "wk-1"}, {"verb": "reboot", "node": "wk-1"}
    state = replayed_with("c_node_deleted__r1_delete60s", (50.0, cordon), (70.0, reboot)).state
    node = state.node_index["wk-1"]
    assert (state.node_exists[node], state.unschedulable[node], state.taints[node]) == (True, False, ())


def test_the_priority_class_of_a_recording_lets_its_pods_preempt() -> None:
    recorded = document("r_room_capacity__r1_preempt_never")
    del recorded["workloads"][0]["preemptionPolicy"]
    events = FailureReplay(FailureRecording(recorded), FittedPhases()).run().timeline.events
    assert {event.name.split("-")[1].partition("/")[2] for event in events if event.reason == "Preempted"} == {"batch"}
