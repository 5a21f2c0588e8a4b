"""``--out`` writes all tried fixes as a plan that holds together, and only the safe ones as patches."""

import json
import math

import pytest
import yaml
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.base.change import WITH, Change
from gxsim.analysis.base.fix_table import Fix, Label, Measure, MeasuredFinding, list_fixes
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.failures.outage.failure_sweep import FailureSweep
from gxsim.analysis.fixes.advice.patch_plan import collect_fixes, plan_fixes
from gxsim.analysis.fixes.advice.trial import Trial
from gxsim.analysis.fixes.advice.whole_plan import PlanChecker, join_steps, prepare_checker
from gxsim.analysis.fixes.edits.revisions import apply_changes
from gxsim.analysis.fixes.remediation.fixes import ObjectionCode, find_copied_node
from gxsim.analysis.fixes.remediation.outcomes import NODE
from gxsim.cli import app
from gxsim.model.base.notes import NoteCode
from gxsim.report.common.plan_file import describe_plan_step
from gxsim.report.failures.pull_request import fix_files
from tests.support import builders as k8s
from tests.support.cases.remedy_clusters import DISKS, NODES, load, store, worst_downtime_s
from tests.support.node_pools import DEFAULT_TOLERATIONS

pytestmark = pytest.mark.slow

DATABASE = store("db/main", "postgres:17", is_local=True)
MIGRATION = {"with": "remedy=cloudnative-pg:db/main"}


def served(key, on):
    return [*k8s.running(k8s.deployment(key, len(on), cpu="1"), on), k8s.service(key)]


def step(text, changes):
    return Fix(Label.TO_DO, text, changes=changes)


def second_replica(key):
    return step(f"Scale {key}.", (Change(WITH, f"replica={key}"), Change(WITH, f"spread={key}")))


def write_out(folder, objects, *command):
    path = k8s.write_list(folder / "cluster.json", k8s.snapshot(*NODES, DISKS, *objects))
    CliRunner().invoke(app, [*command, "-f", str(path), "--out", str(folder / "out")], catch_exceptions=False)
    return gxsim.load(path), folder / "out"


@pytest.mark.parametrize("command", ["survive", "lose a", "drain a", "advise", "check"])
def test_a_migration_is_in_the_plan_but_in_no_patch(tmp_path, command):
    case, out = write_out(tmp_path, DATABASE, *command.split())
    steps = yaml.safe_load((out / "plan.yaml").read_text())["spec"]["steps"]
    stages = [step["name"] for step in steps if step["effort"] == "Migration"]
    assert stages == ["main-install", "main-switch", "main-retire"]
    assert all(f"`steps/{name}/" in (out / "pull-request.md").read_text() for name in stages)
    assert not list(out.glob("patches/*"))
    assert worst_downtime_s(case, "db", "a") == math.inf
    assert worst_downtime_s(apply_changes(case, {"apply": str(out)}), "db") < 120


def test_the_summary_compares_now_the_patches_and_the_whole_plan(tmp_path):
    _, out = write_out(tmp_path, [*DATABASE, *served("shop/web", "b")], "survive")
    plan = json.loads((out / "result.json").read_text())["plan"]
    standings = [plan[name] for name in ("before", "with_patches", "with_plan")]
    assert [standing["down_until_repair"] for standing in standings] == [["main"], ["main"], []]
    assert ["web" in standing["failing_applications"] for standing in standings] == [True, False, False]
    rows = [line for line in (out / "pull-request.md").read_text().splitlines() if line.startswith(("| now", "| with"))]
    assert [row.split(" | ")[1] for row in rows] == ["1", "1", "0"]


def test_a_cluster_without_risks_gets_no_plan_and_loses_an_earlier_one(tmp_path):
    _, out = write_out(tmp_path, served("shop/web", "a"), "survive")
    assert (out / "plan.yaml").exists()
    write_out(tmp_path, served("shop/web", "ab"), "survive")
    assert not (out / "plan.yaml").exists()


def test_replicas_that_run_out_of_memory_get_copies_of_their_own_nodes():
    zones = "abcde"  # more than the rounds of repair
    objects = [k8s.node("idle", cpu="1", memory="2Gi", zone="f"), *served("shop/web", ["idle"])]
    for zone in zones:
        in_zone = {"nodeSelector": {"topology.kubernetes.io/zone": zone}}
        database = k8s.deployment(f"db/{zone}", 1, cpu="1", pod_spec=in_zone)
        objects += [k8s.node(zone, memory="8Gi", zone=zone), *k8s.running(database, [zone])]
    usage = [{"namespace": "db", "workload": zone, "cpu": "100m", "memory": "5Gi"} for zone in zones]
    case = gxsim.load([*k8s.snapshot(*objects), k8s.document("Model", usage=usage)])
    steps = [step(f"Scale {zone}.", (Change("scale", f"db/{zone}=2"),)) for zone in zones]
    plan = prepare_checker(case).build(steps)
    assert plan.left_out == ()
    assert set(filter(None, map(find_copied_node, plan.changes))) == set(zones)


def test_a_step_that_makes_a_failure_worse_is_left_out():
    case = load(*served("shop/web", "a"), *served("shop/cart", "bc"), *served("shop/mail", "d"))
    harmful = step("Run one cart.", (Change("scale", "shop/cart=1"),))
    steps = [second_replica("shop/web"), harmful, second_replica("shop/mail")]
    plan = prepare_checker(case).build(steps)
    assert plan.fixes == [steps[0], steps[2]]
    assert [(step, objection.code) for step, objection in plan.left_out] == [(harmful, ObjectionCode.HARMFUL)]


def test_steps_that_exceed_a_quota_only_together_get_a_first_step_that_raises_it():
    quota = k8s.resource("ResourceQuota", "shop/cap", spec={"hard": {"pods": "3"}})
    before = prepare_checker(load(*served("shop/web", "a"), *served("shop/cart", "b"), quota))
    steps = [step(f"Scale {key}.", (Change("scale", f"{key}=2"),)) for key in ("shop/web", "shop/cart")]
    first, *others = before.build(steps).steps
    assert [(item.changes, item.needs) for item in others] == [(fix.changes, (first.name,)) for fix in steps]
    assert first.changes == (Change("set", "shop/quota/cap:spec.hard[pods]=4"),)


def test_a_failover_may_briefly_stop_another_service_of_its_application():
    objects, role = store("db/main", "postgres:17", "abc", is_local=True), {"role": "primary"}
    first_pod = next(obj for obj in objects if obj["kind"] == "Pod")
    first_pod["metadata"]["labels"] = first_pod["metadata"]["labels"] | role
    steps = (step("Migrate.", (Change(WITH, MIGRATION["with"]),)),)
    with_primary = prepare_checker(load(*objects, k8s.service("db/primary", selector=role)))
    assert with_primary.build(steps).fixes == list(steps)
    assert prepare_checker(load(*objects)).build(steps).steps == ()  # nothing went down before


def test_users_who_were_locked_out_may_cause_a_shorter_overload():
    def list_overloaded(outcomes):
        return {impact.name for damage in outcomes.damages(NODE) for impact in damage.overloads}

    before, steps = prepare_checker(gxsim.load("gx")), (step("Check health.", (Change(WITH, "dns-checks=30s"),)),)
    plan = before.build(steps)
    assert plan.fixes == list(steps)
    assert list_overloaded(plan.outcomes) > list_overloaded(before.before)


def test_a_workload_that_a_step_starts_may_then_go_down_with_its_node():
    steps = (step("Shrink it.", (Change("set", "shop/deploy/web:spec.template.spec.containers[0].resources={}"),)),)
    before = prepare_checker(gxsim.load([*NODES, k8s.deployment("shop/web", 1, cpu="999")]))
    assert before.build(steps).fixes == list(steps)


def test_the_version_that_was_checked_is_a_note_of_the_fix_and_part_of_the_plan():
    [fix] = (fix for fix in list_fixes(gxsim.lose(load(*DATABASE), "a").fixes) if fix.label is Label.FIX)
    assert "Checked with" in fix.note
    assert "Checked with" not in fix.text
    assert "But writes must stop" in fix.text
    assert any(fix.note in describe_plan_step(item) for item in join_steps([fix]).steps)


def test_the_nodes_that_replicas_lack_together_are_added_before_the_only_rollout(monkeypatch):
    rollouts, roll_out = [], PlanChecker._roll_out
    monkeypatch.setattr(PlanChecker, "_roll_out", lambda self, changes: rollouts.append(1) or roll_out(self, changes))
    apps = [obj for name in "xyz" for obj in k8s.running(k8s.deployment(f"shop/{name}", cpu="1"), "a")]
    checker = prepare_checker(gxsim.load(k8s.snapshot(k8s.node("a", cpu="8"), k8s.node("b", cpu="1"), *apps)))
    first, *others = checker.build([second_replica(f"shop/{name}") for name in "xyz"]).steps
    assert (first.changes, len(others), len(rollouts)) == ((Change(WITH, "node=a"),), 3, 1)


def test_only_the_failure_that_showed_the_harm_is_repeated_to_find_its_step(monkeypatch):
    apps = [obj for number in range(6) for obj in k8s.running(k8s.deployment(f"shop/app{number}", 2), "ad")]
    checker = prepare_checker(load(*apps, *served("shop/cart", "bc")))
    checker.before.assess()
    runs, inspect = [], FailureSweep.inspect
    monkeypatch.setattr(FailureSweep, "inspect", lambda sweep, failure: runs.append(1) or inspect(sweep, failure))
    steps = [step("Scale up.", (Change("scale", f"shop/app{number}=3"),)) for number in range(6)]
    plan = checker.build([*steps[:3], step("Run one cart.", (Change("scale", "shop/cart=1"),)), *steps[3:]])
    assert plan.fixes == steps
    # One sweep finds the harm and one accepts the rest. Between them, three bisections take one run each.
    assert len(runs) <= 2 * (len(checker.before.nodes) + len(checker.before.zones)) + 3


def test_a_harm_ends_a_long_sweep_early(monkeypatch):
    monkeypatch.setattr("gxsim.analysis.fixes.advice.plan_harm.NODES_PER_PART", 2)
    case = load(*served("shop/cart", "ab"))
    checker = prepare_checker(case)
    changed = SimulationStart(apply_changes(case, {"scale": "shop/cart=1"}))
    comparison = checker.compare(Trial(case, (), changed))
    assert next(comparison.list_harm()).witness.name in "ab"
    assert len(comparison.after.sweep.simulated) == 2 < len(comparison.after.nodes)


def short_zone_case():
    """Zone b has capacity for only one of the pods in zone a. That of mail is evicted first, so it gets it."""
    nodes = [k8s.node(name, zone=name[0], cpu=cpu) for name, cpu in (("a1", "8"), ("a2", "6"), ("b1", "2500m"))]
    web = k8s.running(k8s.deployment("shop/web", cpu="1", pod_spec={"tolerations": DEFAULT_TOLERATIONS}), ["a2"])
    mail = k8s.running(k8s.deployment("shop/mail", cpu="2"), ["a1"])
    return gxsim.load(k8s.snapshot(*nodes, *web, *mail, k8s.service("shop/web"), k8s.service("shop/mail")))


def tried(*values):
    gain = MeasuredFinding(Measure("root_causes", "downtime_s"), 350.0, 0.0)
    return Fix(Label.FIX, "Do it.", changes=tuple(Change(WITH, value) for value in values), findings=(gain,))


def test_harm_that_only_the_patches_alone_do_is_named_before_merging():
    case, fixes = short_zone_case(), [tried("replica=shop/web", "zone-spread=shop/web"), tried("node=b1")]
    planned = plan_fixes(case, fixes, prepare_checker(case))
    assert not planned.whole.trade_offs
    assert [(zone, change.after.name) for zone, change in planned.whole.patch_trade_offs] == [("a", "shop/mail")]
    assert "shop/mail (zone a" in fix_files(collect_fixes(planned))["pull-request.md"]


def test_a_plan_gets_the_node_without_which_a_zone_failure_would_last_until_repair():
    plan = prepare_checker(short_zone_case()).build([tried("replica=shop/web", "zone-spread=shop/web")])
    assert (plan.steps[0].changes, plan.trade_offs) == ((Change(WITH, "node=b1"),), [])


def test_the_summary_says_which_nodes_the_patches_need():
    case, fixes = short_zone_case(), [tried("node=b1", "node=b1", "node=a2", "replica=shop/web")]
    summary = fix_files(collect_fixes(plan_fixes(case, fixes, prepare_checker(case))))["pull-request.md"]
    assert "Add 2 nodes like b1 and 1 node like a2 first." in summary


def test_a_plan_gets_a_node_in_another_zone_for_the_pods_that_it_would_strand():
    nodes = [k8s.node(name, zone=name[0], cpu=cpu) for name, cpu in (("a1", "4"), ("a2", "4"), ("b1", "16"))]
    filler = k8s.pod("shop/filler", "b1", cpu="13500m")
    case = gxsim.load(k8s.snapshot(*nodes, filler, *served("shop/web", ["a1"]), *served("shop/cart", ["a2"])))
    request = Change("set", "shop/deploy/web:spec.template.spec.containers[0].resources.requests.cpu=2")
    larger = step("Enlarge it.", (request,))
    plan = prepare_checker(case).build([larger])
    assert [item.changes for item in plan.steps] == [(Change(WITH, "node=b1"),), larger.changes]


def test_the_workload_that_a_migration_recreates_is_no_unsimulated_edit():
    migrated = apply_changes(gxsim.load("gx"), {"changes": "remedy=redis-ha:backend-mainnet/redis"})
    assert NoteCode.UNSIMULATED_EDIT not in {note.code for note in migrated.notes}
