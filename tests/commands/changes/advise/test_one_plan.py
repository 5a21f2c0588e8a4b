"""``gxsim advise`` joins the fixes of other commands into one plan, and no saving undoes a gain."""

import pytest

import gxsim
from gxsim.analysis.base.change import Change
from gxsim.analysis.base.fix_table import Fix, Label, Measure, MeasuredFinding, list_fixes
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.fixes.advice.whole_plan import prepare_checker
from gxsim.analysis.fixes.edits.revisions import Revision
from gxsim.commands.changes.advise.advise import JoinedPlan
from tests.support import builders as b
from tests.support.answers import screen

pytestmark = pytest.mark.slow

NODES = [b.node("n1", cpu="2", disk="100Gi"), b.node("n2", cpu="4", disk="100Gi"), b.node("n3", cpu="8", disk="100Gi")]
APART = {"affinity": b.anti_affinity("web")}
WEB = [b.deployment("shop/web", 2, cpu="100m", pod_spec=APART), b.service("shop/web")]


def goals(result):
    return [(gain["goal"], gain["object"]) for gain in result.gains.rows() if gain["goal"] != "price"]


def planned_changes(result):
    return [change for fix in list_fixes(result.fixes) if fix.label is Label.FIX for change in fix.changes]


def growth(per_day, **entries):
    rows = {"name": "rows", "namespace": "shop", "workload": "db", "perDay": [per_day, per_day]}
    return b.document("Model", growth=[rows], **entries)


@pytest.mark.parametrize(("min_available", "expected"), [(2, [("drain", "shop/web")]), (1, [])])
def test_a_blocked_drain_gets_the_fix_of_drain(min_available, expected):
    result = gxsim.advise([*NODES, *WEB, b.pdb("shop/web", minAvailable=min_available)])
    assert goals(result) == expected
    assert result.verdict is (Verdict.WARNING if expected else Verdict.OK)
    assert ("blocks the drain" in screen(result)) == bool(expected)


def test_a_drain_may_take_longer_once_it_is_unblocked():
    web = b.deployment("shop/web", 6, cpu="100m")  # The two of a node are then evicted in turn.
    wiki = b.stateful_set("shop/wiki", 1, storage=b.pvc_spec("1Gi", storageClassName="local"))
    timings = b.document("Model", podTimings=[{"labels": {"app": "web"}, "start": "90s"}])
    objects = [web, b.pdb("shop/web", maxUnavailable=0), b.storage_class("local"), wiki, b.service("shop/wiki")]
    assert ("drain", "shop/web") in goals(gxsim.advise([*NODES, *objects, timings]))


def test_a_drain_that_the_fix_for_failures_unblocks_gets_no_second_fix():
    single = b.deployment("shop/web", 1, cpu="100m")
    result = gxsim.advise([*NODES, single, b.service("shop/web"), b.pdb("shop/web", minAvailable=1)])
    assert goals(result) == [("outage", "shop/web")]


@pytest.mark.parametrize(("usage", "expected"), [("450m", [("overload", "shop/web")]), ("100m", [])])
def test_an_overload_gets_the_fix_of_headroom_in_place_of_a_to_do(usage, expected):
    limited = b.container(resources={"requests": {"cpu": "500m"}, "limits": {"cpu": "500m"}})
    web = b.deployment("shop/web", 2, containers=[limited], pod_spec=APART)
    model = b.document("Model", usage=[{"namespace": "shop", "workload": "web", "cpu": usage, "memory": "10Mi"}])
    result = gxsim.advise([*NODES, web, model])
    assert goals(result) == expected
    assert all(fix.label is Label.FIX for fix in list_fixes(result.fixes))


@pytest.mark.parametrize(("per_day", "expected"), [("1G", [("disk", "shop/data-db-0")]), ("20M", [])])
def test_a_volume_that_fills_within_a_year_gets_the_fix_of_forecast(per_day, expected):
    disks = b.storage_class("disk", "ebs.csi.aws.com", allowVolumeExpansion=True)
    pvc = b.pvc("shop/data-db-0", "10Gi", storageClassName="disk")
    db = b.stateful_set("shop/db", 1, storage=b.pvc_spec("10Gi", storageClassName="disk"))
    result = gxsim.advise([*NODES, disks, pvc, db, growth(per_day)])
    assert [goal for goal in goals(result) if goal[0] == "disk"] == expected


def test_a_saving_leaves_the_nodes_that_a_migration_needs():
    postgres = b.container(
        image="postgres:17", volumeMounts=[{"name": "data", "mountPath": "/var/lib/postgresql/data"}]
    )
    db = b.stateful_set("shop/db", 1, storage=b.pvc_spec("10Gi", storageClassName="local"), containers=[postgres])
    result = gxsim.advise([*NODES, b.storage_class("local"), db, b.service("shop/db", 5432), growth("200M")])
    assert ("outage", "shop/db") in goals(result)
    assert not [change for change in planned_changes(result) if change.option == "remove_node"]
    earlier = [row for row in result.drawbacks.rows() if row["after_s"] < row["before_s"] == float("inf")]
    assert len(earlier) == 2  # the nodes that get the two new copies
    assert "With the plan, the storage of" in screen(result)


def test_a_saving_is_made_for_the_cluster_with_its_new_replicas():
    nodes = [b.node(f"n{number}", cpu=cpu) for number, cpu in enumerate(("4", "4", "4", "3", "3"))]
    apps = [b.deployment("shop/cart", 1, cpu="2500m"), b.service("shop/cart")]
    result = gxsim.advise([*nodes, *apps])
    removed = [change for change in planned_changes(result) if change.option == "remove_node"]
    assert len(removed) == 2  # Without the replica, two nodes would do.
    assert [step.changes for step in result.planning.planned.whole.steps][-1] == tuple(removed)


def test_a_saving_that_takes_back_a_gain_is_rejected():
    cart = [b.deployment("shop/cart", 1, cpu="100m"), b.service("shop/cart")]
    case = gxsim.load([*NODES, *cart])
    checker = prepare_checker(case)
    measured = (MeasuredFinding(Measure("gains"), 1.0, 0.0),)

    def fix(option, value):
        return Fix(Label.FIX, value, changes=(Change(option, value),), findings=measured)

    replicas = [fix("set", "shop/cart:spec.replicas=2"), fix("changes", "spread=shop/cart")]
    plan = JoinedPlan(checker, replicas, checker.build(replicas), Revision.first(case))
    harmless, undoing = fix("remove_node", "n1"), fix("scale", "shop/cart=1")
    plan.admit_savings([undoing])
    plan.admit_savings([harmless])
    assert list(plan.rejected) == [undoing]
    assert "undoes the gain for shop/cart" in plan.rejected[undoing]
