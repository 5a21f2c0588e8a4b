"""The rules by which a trial is right or wrong. These tests need no control plane."""

import hashlib
import json
from dataclasses import astuple

import pytest

from tests.e2e.generator import DEFAULT_SERIES, LOAD_KINDS, SUBJECT, Kind, NodeUsage, generate_action, generate_cluster
from tests.e2e.scoring import Error, Outcome, Prediction, find_errors, summarise

UNAFFECTED = Outcome(downtime_s={}, still_down=[], pending={})
BRIEF_OUTAGE = Outcome(downtime_s={"web": 3.0}, still_down=[], pending={})
PERMANENT_OUTAGE = Outcome(downtime_s={"web": 30.0}, still_down=["web"], pending={"web": 1})
DOWN, AT_RISK = Prediction(goes_down={"web": [True]}), Prediction(goes_down={"web": [False, True]})
NODES = [NodeUsage(name, pods=1, free_milli=0) for name in "abc"]


@pytest.mark.parametrize(
    ("prediction", "outcome", "errors"),
    [
        (Prediction(), UNAFFECTED, []),
        (Prediction(), BRIEF_OUTAGE, [Error.MISSED_OUTAGE]),
        (DOWN, BRIEF_OUTAGE, []),
        (DOWN, UNAFFECTED, [Error.FALSE_ALARM]),
        (DOWN, PERMANENT_OUTAGE, [Error.RECOVERY, Error.PENDING]),
        (AT_RISK, UNAFFECTED, []),
        (AT_RISK, BRIEF_OUTAGE, []),
        (Prediction(pending={"web": [1, 2]}), UNAFFECTED, [Error.PENDING]),
        (
            Prediction(drain_finishes=[True]),
            Outcome(downtime_s={}, still_down=[], pending={}, drain_finishes=False),
            [Error.DRAIN],
        ),
        (Prediction(failure="exit code 70"), UNAFFECTED, [Error.NO_ANSWER]),
    ],
)
def test_errors(prediction, outcome, errors):
    assert [error for error, _ in find_errors(prediction, outcome)] == errors


def test_answers_with_several_outcomes_are_counted_separately():
    lines = summarise([(AT_RISK, UNAFFECTED), (DOWN, BRIEF_OUTAGE), (DOWN, UNAFFECTED)])
    assert lines[:2] == ["Right: 2 of 3 trials", "Answers with one outcome: 2, of which 1 right"]
    assert "Right without counting the alternatives that they name: 2 of 3" in lines
    assert "Services at risk: 1, of which 0 went down" in lines


def test_a_seed_without_a_valid_trial_counts_and_is_not_right():
    lines = summarise([(DOWN, BRIEF_OUTAGE), (Prediction(), UNAFFECTED)], unscored=1)
    assert lines[0] == "Right: 2 of 3 trials"
    assert "Trials in which the answer 'no effect' would be right: 1" in lines


@pytest.mark.parametrize("first", [0, 8, 13])
def test_twenty_seeds_stop_each_component(first):
    seeds = [seed for seed in range(first, first + 20) if DEFAULT_SERIES.kind_of(seed) is Kind.CONTROL_PLANE_OUTAGE]
    components = {generate_action(seed, {}, ["a"], NODES).component for seed in seeds}
    assert components == {"etcd", "kube-apiserver", "kube-controller-manager"}


def test_without_alternatives_only_the_described_run_counts():
    assert find_errors(AT_RISK.without_alternatives(), BRIEF_OUTAGE) == [(Error.MISSED_OUTAGE, "web")]


def test_seeds_cover_all_kinds_and_fix_the_cluster():
    assert {DEFAULT_SERIES.kind_of(seed) for seed in range(10)} == set(Kind) - set(LOAD_KINDS)
    assert generate_cluster(3, "v1.34.0") == generate_cluster(3, "v1.34.0") != generate_cluster(4, "v1.34.0")


def test_published_seeds_keep_their_clusters_and_actions():
    trials = []
    for seed in (80, *range(1080, 1120)):
        objects = generate_cluster(seed, "v1.34.3")
        workloads = {obj["metadata"]["name"]: obj for obj in objects if obj["kind"] in ("Deployment", "StatefulSet")}
        action = generate_action(seed, workloads[SUBJECT], ["a", "b"], NODES)
        trials.append([objects, *astuple(action)[:8]])
    assert hashlib.sha256(json.dumps(trials).encode()).hexdigest()[:16] == "d780f5ad3d3dd69d"
