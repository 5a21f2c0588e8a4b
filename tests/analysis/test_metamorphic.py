"""Relations between the answers on related inputs, and between commands, on seeded random snapshots.

``GXSIM_SEEDS=100:130 pytest tests/analysis/test_metamorphic.py -rs`` tries other seeds. A relation is skipped where it
does not apply, or where it breaks and the answer says that it depends on scheduling order.
"""

import copy
import json
import os
import random
import re
from collections import Counter
from functools import cached_property
from pathlib import Path

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.base.runs.work_budget import WorkBudget
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.outage.find_impacts import is_race
from gxsim.cli import app
from tests.support import builders as b
from tests.support.random_snapshots import APPS, RandomSnapshot, measured, padding

SEEDS = range(*map(int, os.environ.get("GXSIM_SEEDS", "0:3").split(":")))
HORIZON_S = 1200
VERDICTS = {str(verdict): verdict for verdict in Verdict}
SURVIVE = f"survive --no-advise --no-score --horizon {HORIZON_S}s"


def ask(command):
    """Return the JSON answer of a command line, with its exit code."""
    result = CliRunner().invoke(app, [*command.split(), "-o", "rows"], catch_exceptions=False)
    assert result.exit_code in (0, 1), result.output
    return json.loads(result.stdout) | {"exit_code": result.exit_code}


def survive(source, **options):
    return gxsim.survive(source, sizes=(1,), score=False, advise=False, jobs=1, horizon_s=HORIZON_S, **options)


def harm(survival):
    """Return the outages and overloads of a result of ``survive``, as (node, object, effect)."""
    return harm_in(survival.tables["impacts"].rows())


def harm_in(rows):
    errors = (
        row for row in rows if VERDICTS[row["verdict"]].is_error and row.get("failure_kind", "1 node") == "1 node"
    )
    return {
        (row.get("failure"), row["object"], row["effect"]) for row in errors if row["effect"] in ("down", "overloaded")
    }


def assert_same_in_any_order(actual, expected, *results):
    """Assert equality, unless one of the *results* of ``survive`` says that it depends on scheduling order."""
    if actual != expected and any(damage.has_preemption for result in results for damage in result.damages):
        pytest.skip("depends on scheduling order")
    assert actual == expected


class Subject(RandomSnapshot):
    """A snapshot in the file c.json, with the answers that several relations share."""

    def __init__(self, seed):
        super().__init__(seed)
        self.seed = seed
        b.write_list("c.json", self.objects)
        b.write_list("renamed.json", self.rename(self.objects))
        b.write_list("old.json", [self.manifests["birch"]])
        b.write_list("new.json", [self._change(copy.deepcopy(self.manifests["birch"]))])

    def rename(self, value):
        """Reverse the alphabetical order of the nodes and of the applications. Twice gives the original."""
        names = dict(zip([*self.zones, *APPS], [*reversed(self.zones), *reversed(APPS)], strict=True))
        return json.loads(re.sub(rf"\b({'|'.join(names)})\b", lambda name: names[name[0]], json.dumps(value)))

    def _change(self, manifest):
        [container] = manifest["spec"]["template"]["spec"]["containers"]
        if self.seed % 3 == 0:
            manifest["spec"]["replicas"] = 1 if manifest["spec"]["replicas"] > 1 else 6
        elif self.seed % 3 == 1:
            container["resources"] = {"requests": {"cpu": "900m", "memory": "1Gi"}, "limits": {"cpu": "1800m"}}
        else:
            container["image"] += ".1"
        return manifest

    @cached_property
    def survival(self):
        return survive("c.json")

    @cached_property
    def load_limits(self):
        return {row["situation"]: row for row in ask("headroom -f c.json")["tables"]["load"]}


@pytest.fixture(scope="module", params=SEEDS)
def subject(request, tmp_path_factory):
    with pytest.MonkeyPatch.context() as patch:
        patch.chdir(tmp_path_factory.mktemp(f"seed-{request.param}-"))
        yield Subject(request.param)


# Related inputs


@pytest.mark.slow
def test_the_order_of_objects_changes_nothing(subject):
    shuffled = random.Random(1).sample(subject.objects, len(subject.objects))
    other = survive(b.write_list("shuffled.json", shuffled))
    assert other.verdict is subject.survival.verdict
    assert list(other.tables["impacts"].rows()) == list(subject.survival.tables["impacts"].rows())


@pytest.mark.slow
def test_names_change_no_outage(subject):
    other = survive("renamed.json")
    renamed_back = set(map(tuple, subject.rename(sorted(harm(other)))))
    assert_same_in_any_order(renamed_back, harm(subject.survival), other, subject.survival)


@pytest.mark.slow
def test_names_change_no_load_factor(subject):
    rows = ask("headroom -f renamed.json")["tables"]["load"]
    assert {row["situation"] for row in rows} == subject.load_limits.keys()
    pairs = [(row, subject.load_limits[row["situation"]]) for row in rows]
    differing = [pair for pair in pairs if pair[0]["factor"] != pytest.approx(pair[1]["factor"], rel=0.09)]
    if differing and all(row["depends_on_order"] for pair in differing for row in pair):
        pytest.skip("depends on scheduling order")
    assert not differing


@pytest.mark.slow
def test_anonymising_changes_no_outage(subject):
    assert CliRunner().invoke(app, ["snapshot", "anonymous.json", "-f", "c.json", "--anonymise"]).exit_code == 0
    results = survive("anonymous.json"), subject.survival
    actual, expected = ((result.verdict, Counter(effect for *_, effect in harm(result))) for result in results)
    assert_same_in_any_order(actual, expected, *results)


@pytest.mark.slow
def test_an_unrelated_namespace_changes_no_outage(subject):
    idle = b.snapshot(
        b.resource("Namespace", "aaa"), *measured(b.deployment("aaa/idle", cpu="1m"), [*subject.zones], 0)
    )
    other = survive(b.write_list("unrelated.json", [*subject.objects, *idle]))
    assert_same_in_any_order(harm(other), harm(subject.survival), other, subject.survival)


@pytest.mark.slow
def test_another_node_is_no_worse(subject):
    other = survive(gxsim.cluster("c.json").add_nodes("like=node0", 1))
    assert_same_in_any_order(harm(other) - harm(subject.survival), set(), other)


@pytest.mark.slow
def test_another_replica_is_no_worse_for_its_workload(subject):
    other = survive(gxsim.cluster("c.json").scale("shop/birch", subject.manifests["birch"]["spec"]["replicas"] + 1))
    before, after = (
        {node for node, name, _ in harm(result) if name == "shop/birch"} for result in (subject.survival, other)
    )
    assert_same_in_any_order(after - before, set(), other)


@pytest.mark.slow
@pytest.mark.parametrize(
    "command",
    [
        SURVIVE,
        f"{SURVIVE} --max-downtime 2m",
        "check --max-downtime 2m",
        "diff old.json new.json",
        "whatif --apply new.json",
    ],
    ids=["survive", "targets", "check", "diff", "whatif"],
)
def test_padding_past_every_budget_never_hides_an_error(subject, monkeypatch, command):
    before = ask(f"{command} -f c.json")
    if not (VERDICTS[before["verdict"]].is_error or before["exit_code"]):
        pytest.skip("no error to hide")
    is_only_race = bool(subject.survival.at_risk)
    b.write_list("padded.json", [*subject.objects, *padding(320)])
    for name in ("remaining", "remaining_for_verdict"):  # as if there were so many pods that no optional run fits
        monkeypatch.setattr(WorkBudget, name, 0)
    after = ask(f"{command} -f padded.json")
    assert VERDICTS[after["verdict"]] > Verdict.WARNING
    if after["exit_code"] < before["exit_code"] and command == SURVIVE and is_only_race:
        pytest.skip("depends on scheduling order")
    assert after["exit_code"] >= before["exit_code"]


# Related commands


def effects(impacts):
    caused = (impact for impact in impacts if not (impact.is_preexisting or is_race(impact)))
    return {
        (impact.object, impact.effect, impact.verdict) for impact in caused if impact.effect is not Effect.IN_OTHER_RUNS
    }


@pytest.mark.slow
@pytest.mark.usefixtures("few_scheduling_orders")  # races are not compared
def test_lose_and_survive_find_the_same_impacts(subject):
    case = gxsim.load("c.json")
    for damage in gxsim.survive(case, sizes=(1,), score=False, advise=False, jobs=1).damages:
        assert effects(gxsim.lose(case, damage.nodes, advise=False).impacts) == effects(damage.impacts), damage.nodes


@pytest.mark.slow
def test_run_finds_the_outages_of_survive(subject):
    found = set()
    for node in subject.zones:
        fault = {"kind": "NodeChaos", "action": "node-stop", "at": "1m", "selector": {"nodes": [node]}}
        scenario = b.document("Scenario", node, manifests=["c.json"], horizon=f"{HORIZON_S}s", faults=[fault])
        rows = ask(f"run {b.write_yaml('run.yaml', [scenario])} --no-advise")["tables"]["impacts"]
        found |= {(node, name, effect) for _, name, effect in harm_in(rows)}
    assert_same_in_any_order(found, harm(subject.survival), subject.survival)


@pytest.mark.slow
@pytest.mark.parametrize("limit", ["1s", "10m"])
def test_check_misses_a_target_if_survive_does(subject, limit):
    if not survive("c.json", max_downtime=limit).assessment.fails:
        pytest.skip("the target is met")
    assert ask(f"check -f c.json --max-downtime {limit}")["exit_code"] == 1


@pytest.mark.slow
def test_check_fails_a_target_that_only_another_scheduling_order_misses():
    objects = RandomSnapshot(103).objects
    (damage,) = (damage for damage in survive(objects, max_downtime="10m").damages if damage.label == "node2")
    assert [(impact.name, bool(impact.order_share)) for impact in damage.down] == [("shop/fir", True)]
    errors = gxsim.check(objects, max_downtime="10m").findings.where(lambda row: row["severity"] == "error")
    assert ("expectation", "shop/fir") in [(row["rule"], row["object"]) for row in errors.rows()]


@pytest.mark.slow
def test_headroom_says_which_factors_depend_on_scheduling_order():
    rows = gxsim.headroom(RandomSnapshot(100).objects).tables["load"].rows()
    depends = {row["situation"]: row["depends_on_order"] for row in rows}
    assert (depends["now"], depends["zone"]) == (False, True)


@pytest.mark.slow
def test_whatif_and_diff_agree(subject):
    answers = ask("whatif -f c.json --apply new.json"), ask("diff old.json new.json -f c.json")
    whatif, diff = (
        (answer["verdict"], {row["rule"] for row in answer["tables"]["findings"] if row["severity"] == "error"})
        for answer in answers
    )
    if answers[0]["tables"]["races"] and "no-endpoint" not in whatif[1]:  # only diff reports races as findings
        diff[1].discard("no-endpoint")
    if whatif != diff and any("in some placements" in row["message"] for row in answers[1]["tables"]["findings"]):
        pytest.skip("depends on scheduling order")
    assert whatif == diff


@pytest.mark.slow
@pytest.mark.parametrize("share", [0.95, 1.06])
def test_lose_overloads_only_above_the_factor_of_headroom(subject, share):
    limit = subject.load_limits["n-1"]
    if not (limit["workload"] and limit["factor"]):
        pytest.skip("no workload limits the load")
    answer = ask(f"lose {limit['failure'] or 'node0'} -f c.json --no-advise --load {limit['factor'] * share:.2f}x")
    found = {row["effect"] for row in answer["tables"]["impacts"]}
    harmful = {"overloaded", "down", "depends_on_order", "may_go_down"}
    holds = "overloaded" not in found if share < 1 else bool(found & harmful)
    if not holds and limit["depends_on_order"]:
        pytest.skip("depends on scheduling order")
    assert holds, found


@pytest.mark.slow
def test_the_nodes_that_size_names_survive_a_failure(subject):
    sized = ask("size -f c.json --survive node --no-autoscaling")
    options = " ".join(row["option"] for row in sized["tables"]["mixes"] if row["plan"] in ("scheduler", "remove"))
    if not options.strip() and VERDICTS[sized["verdict"]] > Verdict.WARNING:
        pytest.skip("size names no nodes")
    tables = ask(f"{SURVIVE} -f c.json --no-autoscaling {options}")["tables"]
    assert not [row["lost"] for row in tables["survival"] if row["loss"] == "1 node" and row["pods_pending"]]
    assert {entry[1:] for entry in harm_in(tables["impacts"])} <= {entry[1:] for entry in harm(subject.survival)}


@pytest.mark.slow
def test_an_applied_plan_keeps_its_promise(subject):
    CliRunner().invoke(app, ["survive", "-f", "c.json", "--no-score", "--out", "plan"])
    if not any(Path("plan/patches").glob("*")):
        pytest.skip("there is nothing to patch")
    plan = json.loads(Path("plan/result.json").read_text())["plan"]
    nodes = re.findall(r"with: (node=\S+)", Path("plan/plan.yaml").read_text()) if plan["new_nodes"] else []
    assert len(nodes) >= plan["new_nodes"]
    added = " ".join(f"--with {node}" for node in nodes)
    tables = ask(f"{SURVIVE} -f c.json --apply plan/patches {added}")["tables"]
    down = {name for row in tables["survival"] if row["loss"] == "1 node" for name in row["failing_services"]}
    assert down <= set(plan["with_patches"]["down_services"])
    assert {name for _, name, _ in harm_in(tables["impacts"])} <= {name for _, name, _ in harm(subject.survival)}
