"""Predict recordings of Karpenter and cluster-autoscaler. Their README gives the method and the scoring."""

import gzip
import json
from pathlib import Path

import pytest

import gxsim
from gxsim.analysis.questions.scenario.replay import replay
from tests.support.answers import screen
from tests.support.cases.recordings import TRUTH
from tests.support.sampling import slow_except

pytestmark = pytest.mark.every_case

FOLDER = TRUTH / "autoscalers"
PRICES = json.loads((FOLDER / "prices.json").read_text())
NAMES = sorted(path.name.removesuffix(".json.gz") for path in FOLDER.glob("*.json.gz"))
MISSES = {"down-random-3", "down-random-5", "resize-rollout", "up-anti-affinity", "up-mixed", "up-random-1"}


@pytest.fixture
def unpack(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def write_files(name):
        trial = json.loads(gzip.decompress((FOLDER / f"{name}.json.gz").read_bytes()))
        for file, text in trial["files"].items():
            Path(file).write_text(text)
        return trial

    return write_files


def price(types):
    return sum(PRICES[name] for name in types)


def predict(kind, action):
    if kind == "replay":
        totals = replay(["before.json", "usage.csv"]).totals
        return totals.min_nodes, totals.cost, totals.evictions
    if kind == "down":
        *_, settled = gxsim.whatif("before.json").cost.rows()
        return settled["nodes"], settled["cost_per_month"] / 730
    if kind == "lose":
        tables = gxsim.lose("before.json", action[1], advise=False).tables
        new_nodes, pending = tables["new_nodes"], sum(tables["pending_at_end"].columns["pods"])
    else:
        result = gxsim.whatif("before.json", **{action[1].removeprefix("--"): action[2]})
        new_nodes, pending = result.difference.new_nodes, result.after.waiting_in("")
    return len(new_nodes), price(new_nodes.columns["instance_type"]), pending


def expect(kind, real):
    if kind == "replay":
        fewest = min(point[1] for point in real["history"])
        return fewest, pytest.approx(real["usd"], rel=0.1), pytest.approx(real["evictions"], rel=0.5, abs=3)
    if kind == "down":
        return real["nodes"], pytest.approx(real["usd_per_hour"], rel=0.1)
    return len(real["added"]), pytest.approx(price(real["added"]), rel=0.1), real["pending"]


@pytest.mark.parametrize("name", slow_except(["down-plain"], NAMES))
def test_prediction_agrees_with_a_real_run_unless_it_is_a_known_miss(unpack, name):
    trial = unpack(name)
    runs = [expect(trial["kind"], real) for real in (trial["outcome"], *trial.get("repeats", ()))]
    assert (predict(trial["kind"], trial["action"]) in runs) == (name not in MISSES)


def test_preferred_anti_affinity_is_named_as_what_keeps_the_nodes(unpack):
    unpack("down-chart-default")
    rows = gxsim.whatif("before.json").scale_down.rows()
    assert {(row["action"], row["causes"], row["workloads"]) for row in rows} == {("keep", "preference", "shop/web")}


@pytest.mark.slow
def test_shrinking_a_workload_lowers_the_settled_cost(unpack):
    unpack("down-rollout")
    result = gxsim.whatif("before.json", scale="shop/web=2")
    costs = {row["which"]: row["cost_per_month"] for row in result.tables["cost"].rows()}
    assert (costs["after"], costs["settled"]) == (496.4, pytest.approx(730 * PRICES["c5.xlarge"]))
    assert "124 USD" in screen(result)
