"""Tried fixes become steps with names and needs, of which a user can drop any that no other needs."""

from dataclasses import replace

import yaml

import gxsim
from gxsim.analysis.base.change import WITH, Change
from gxsim.analysis.base.fix_table import Effort, Fix, Label, Measure, MeasuredFinding, tabulate_fixes
from gxsim.analysis.base.stage import MigrationStage, StageFile, StageFileRole
from gxsim.analysis.fixes.advice.patch_plan import collect_fixes, plan_fixes
from gxsim.analysis.fixes.advice.plan_steps import arrange_steps, with_step_names
from gxsim.analysis.fixes.advice.whole_plan import join_steps
from gxsim.report.common.plan_file import plan_file
from gxsim.report.failures.pull_request import fix_files
from gxsim.util.output_folder import OutputFolder
from tests.support import builders as k8s

GAIN = MeasuredFinding(Measure("root_causes", "downtime_s"), 350.0, 0.0)


def quota(cpu):
    return Change("set", f"shop/quota/cap:spec.hard[requests.cpu]={cpu}")


def node(like):
    return Change(WITH, f"node={like}")


def tried(*changes, **fields):
    return Fix(Label.FIX, f"Make {changes}.", changes=changes, findings=(GAIN,), gain="ends the downtime", **fields)


def replica(key, *supplies):
    return tried(*supplies, Change(WITH, f"replica={key}"), workloads=frozenset({key}))


def migration(key, *supplies):
    remedy, store = Change(WITH, f"remedy=cloudnative-pg:{key}"), k8s.service(f"{key}-ha")
    files = (StageFile("store.yaml", StageFileRole.OBJECTS, (store,), ("kubectl apply -f store.yaml",)),)
    install = MigrationStage(
        name="db-install", text="Install it.", assumes=("it is idle",), files=files, part_of=remedy
    )
    retire = replace(install, name="db-retire", needs=("db-install",), text="Retire it.", assumes=())
    return tried(*supplies, remedy, effort=Effort.MIGRATION, stages=(install, retire))


def list_needs(steps):
    return [(step.name, *step.needs) for step in steps]


def two_zones(*objects):
    nodes = [k8s.node("a1", zone="a", cpu="4"), k8s.node("a2", zone="a", cpu="8"), k8s.node("b1", zone="b", cpu="2")]
    return gxsim.load([*nodes, *objects])


def test_a_shared_quota_is_a_step_with_the_highest_limit():
    steps = arrange_steps([migration("shop/db", quota(9)), replica("shop/web", quota("2500m")), replica("shop/mail")])
    assert list_needs(steps) == [
        ("shop-cap-quota",),
        ("shop-web-replica", "shop-cap-quota"),
        ("shop-mail-replica",),
        ("db-install", "shop-cap-quota"),
        ("db-retire", "db-install"),
    ]
    assert steps[0].changes == (quota(9),)
    assert [bool(step.gain) for step in steps] == [False, True, True, False, True]


def test_fixes_share_their_nodes():
    steps = arrange_steps([replica("shop/web", node("a")), replica("shop/cart", node("a"), node("a"), node("b"))])
    assert {step.name: len(step.changes) for step in steps if not step.needs} == {"nodes-like-a": 2, "nodes-like-b": 1}


def test_what_fixes_lack_together_is_needed_by_those_that_could_use_it():
    fixes = [replica("shop/web"), replica("mail/smtp"), tried(Change(WITH, "pdb=shop/web"))]
    steps = arrange_steps(fixes, [quota(4), node("a")])
    rows = tabulate_fixes(with_step_names(fixes, steps)).rows()
    assert [set(row["steps"]) for row in rows] == [
        {"shop-cap-quota", "nodes-like-a", "shop-web-replica"},
        {"nodes-like-a", "mail-smtp-replica"},
        {"shop-web-pdb"},
    ]


def test_a_step_tells_its_own_nodes_from_those_of_all_steps():
    steps = arrange_steps([replica("shop/web", node("a")), replica("shop/cart")], [node("b")])
    by_name = {step.name: step for step in steps}
    assert by_name["shop-web-replica"].shared_needs == by_name["shop-cart-replica"].shared_needs == ("nodes-like-b",)
    assert "shop-web-replica needs" in by_name["nodes-like-a"].text
    assert "2 steps need this capacity together" in by_name["nodes-like-b"].text
    assert not arrange_steps([replica("shop/web")], [node("b")])[-1].shared_needs


def test_a_fix_needs_the_step_that_makes_part_of_it():
    spread = tried(Change(WITH, "replica=shop/web"), Change(WITH, "spread=shop/web"))
    assert list_needs(arrange_steps([replica("shop/web"), spread]))[1] == ("shop-web-spread", "shop-web-replica")


def test_nodes_are_removed_after_the_migrations():
    steps = arrange_steps([tried(Change("remove_node", "a")), migration("shop/db", quota(9))])
    assert [step.name for step in steps] == ["shop-cap-quota", "db-install", "db-retire", "remove-nodes"]


def test_a_change_of_a_new_store_needs_its_migration_and_savings_come_last():
    saving, grown = tried(Change("scale", "shop/web=1"), is_saving=True), tried(Change("scale", "shop/db-ha=5"))
    steps = arrange_steps([saving, grown, migration("shop/db"), tried(Change("scale", "mail/db-ha=5"))])
    assert list_needs(steps) == [
        ("mail-db-ha-scale",),
        ("db-install",),
        ("db-retire", "db-install"),
        ("shop-db-ha-scale", "db-retire"),
        ("shop-web-scale",),
    ]


def test_stores_of_the_same_name_get_steps_of_their_own():
    steps = arrange_steps([migration("shop/db"), migration("mail/db")])
    assert list_needs(steps)[2:] == [("db-install-2",), ("db-retire-2", "db-install-2")]
    assert steps[2].changes == (Change("apply", "steps/db-install-2"),)


def test_the_table_names_the_steps_of_tried_fixes_before_there_is_a_plan():
    fix = migration("shop/db", quota(9), node("a"))
    rows = tabulate_fixes([fix, replace(fix, label=Label.TO_DO)]).rows()
    assert [tuple(row["steps"]) for row in rows] == [tuple(step.name for step in arrange_steps([fix])), ()]


def test_the_table_numbers_namesakes_as_the_plan_does():
    gpu, metal = Change("add_node", "like=gpu-01"), Change("add_node", "like=metal-01")
    fixes = [tried(gpu), tried(metal), tried(gpu, Change(WITH, "pdb=shop/web")), migration("a/db"), migration("b/db")]
    names = [tuple(row["steps"]) for row in tabulate_fixes(fixes).rows()]
    assert names == [fix.steps for fix in with_step_names(fixes, arrange_steps(fixes))]
    assert names[:3] == [("add-nodes",), ("add-nodes-2",), ("add-nodes", "shop-web-pdb")]


def test_a_step_records_the_total_of_its_kind_without_the_nodes_that_the_plan_removes():
    fixes = [tried(node("a1"), node("a1")), tried(node("a2")), tried(node("b1")), tried(Change("remove_node", "a2"))]
    steps = yaml.safe_load(plan_file(join_steps(fixes), two_zones())["plan.yaml"])["spec"]["steps"]
    totals = [(step["totalNodes"], *step["nodeLabels"].values()) for step in steps[:3]]
    assert totals == [(3, "a"), (1, "a"), (2, "b")]


def test_the_runbook_names_the_files_of_each_step_and_the_folder_loses_them_with_the_plan(tmp_path):
    limits = k8s.resource("ResourceQuota", "shop/cap", spec={"hard": {"pods": "9"}})
    case = two_zones(k8s.deployment("shop/web", cpu="1"), limits)
    planned = plan_fixes(case, [migration("shop/db", quota(9)), replica("shop/web", quota(2))], None)
    files = fix_files(collect_fixes(planned))
    in_steps = [name for name in files if name.startswith("steps/")]
    assert {name.split("/")[1] for name in in_steps} == {step.name for step in planned.whole.steps}
    assert all(f"`{name}`" in files["pull-request.md"] and "\n# kubectl " in files[name] for name in in_steps)
    assert "**Assumes:**\n  - it is idle" in files["pull-request.md"]

    OutputFolder(tmp_path / "plan").write(files)
    k8s.write_list(tmp_path / "cluster.json", [k8s.node("a")])
    assert not gxsim.load(tmp_path).cluster.services
    OutputFolder(tmp_path / "plan").write({})
    assert not (tmp_path / "plan/steps").exists()
