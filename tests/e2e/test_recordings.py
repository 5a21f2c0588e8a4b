"""Trials that gxsim once got wrong, and one of an HPA, scored again without a control plane."""

import csv
import json
from pathlib import Path

import pytest

import gxsim
from gxsim.analysis.questions.scenario.replay import replay
from gxsim.kube.controllers.hpa.steady_state import find_steady_states
from gxsim.kube.demand.workloads import build_demand
from tests.e2e.load import REPLICAS, USAGE
from tests.e2e.prediction import MODEL, READERS
from tests.e2e.scoring import find_errors
from tests.e2e.trial import SNAPSHOT, predict_again

pytestmark = pytest.mark.every_case

RECORDINGS = Path(__file__).parent / "recordings"
QUICK = "drain-preempts-bystander"


@pytest.mark.parametrize(
    "name",
    [
        pytest.param(folder.name, marks=() if folder.name == QUICK else pytest.mark.slow)
        for folder in sorted(RECORDINGS.iterdir())
    ],
)
def test_the_prediction_covers_what_happened(name):
    trial = predict_again(RECORDINGS / name)
    assert find_errors(trial.prediction, trial.outcome) == []


@pytest.mark.slow
def test_replay_follows_the_real_hpa_within_one_sync(tmp_path):
    folder, model = RECORDINGS / "hpa-failure-under-load", tmp_path / "model.json"
    model.write_text(json.dumps({"apiVersion": "gxsim/v1alpha1", "kind": "Model", "spec": MODEL}))
    result = replay([folder / SNAPSHOT, folder / USAGE, model])
    with (folder / REPLICAS).open() as file:
        counts = list(csv.DictReader(file))
    for workload in {row["workload"] for row in counts}:
        real = [int(row["replicas"]) for row in counts if row["workload"] == workload]
        rows = result.tables["replicas"].rows()
        simulated = [row["simulated"] for row in rows if row["workload"] == f"shop/{workload}"]
        assert simulated in (real, [real[0], *real[:-1]])
    # The pods of the failed node report no usage for a while, which counts as error.
    errors = {row["workload"]: row["mean_error"] for row in result.tables["replica_errors"].rows()}
    assert errors["shop/app-02"] == 0 < errors["shop/app-00"] < 1.5


def test_recorded_usage_gives_the_demand_and_the_replicas_of_the_real_hpa():
    folder = RECORDINGS / "hpa-failure-under-load"
    case = gxsim.load([folder / SNAPSHOT, folder / USAGE])
    with (folder / REPLICAS).open() as file:
        counts = [row for row in csv.DictReader(file) if row["workload"] == "app-00"]
    for row in (counts[0], counts[-1]):
        demand = build_demand(case.cluster, ()).at(float(row["time"]))
        assert demand.cpu_milli[demand.rows["shop/app-00"]] == pytest.approx(int(row["demand_milli"]), rel=0.01)
        steady = find_steady_states(case.cluster, demand, case.model.control_plane)["shop/app-00"]
        assert steady.replicas == int(row["replicas"])


@pytest.mark.parametrize(("none_s", "for_good", "expected"), [(12.0, False, 12.0), ("inf", True, None)])
def test_a_permanent_outage_of_a_rollout_is_read_as_staying_down(none_s, for_good, expected):
    row = {"service": "shop/web", "none_s": none_s, "for_good": for_good, "effect": "down"}
    assert READERS["WhatIfResult"]({"moves": [], "interrupted_services": [row]}) == ({"shop/web": expected}, {})
