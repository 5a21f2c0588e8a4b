"""The fixes of ``gxsim whatif`` hold when they are added to its options."""

import pytest

import gxsim
from gxsim.analysis.base.change import Change
from gxsim.analysis.base.fix_table import Fix, Label, list_fixes, select_fixes
from gxsim.analysis.base.runs.work_budget import DEFAULT_WORK
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.commands.changes.whatif import fixes
from gxsim.commands.report.render import render
from tests.support import builders as b
from tests.support.answers import fix_of, risks

NODES = [b.node("a", cpu="4"), b.node("b", cpu="2")]
SHOP = [*NODES, b.deployment("shop/web", 2, cpu="1"), b.service("shop/web")]


def with_fix(given, fix):
    options = {name: [value] for name, value in given.items()}
    for change in fix.changes:
        options.setdefault(change.option, []).append(change.value)
    return options


@pytest.mark.slow
@pytest.mark.parametrize(("replicas", "option"), [(7, "add_node"), (1, "scale")])
def test_a_fix_ends_the_errors_of_the_change(replicas, option):
    given = {"scale": f"shop/web={replicas}"}
    result = gxsim.whatif(SHOP, **given)
    fix = list_fixes(result.fixes)[0]
    assert (fix.label, fix.changes[0].option) == (Label.FIX, option)
    assert result.verdict.is_error
    assert not gxsim.whatif(SHOP, **with_fix(given, fix)).verdict.is_error


@pytest.mark.slow
def test_a_safe_change_has_no_fixes():
    assert len(gxsim.whatif(SHOP, add_node="like=a").tables["fixes"]) == 0


@pytest.mark.slow
def test_a_later_outage_that_lasts_for_want_of_a_control_plane_has_its_fix():
    role = {"node-role.kubernetes.io/control-plane": "", "node-role.kubernetes.io/etcd": ""}
    nodes = [b.node(name, cpu=cpu, labels=role, ready=True) for name, cpu in (("a", "2"), ("b", "4"), ("c", "8"))]
    web = [*b.running(b.deployment("shop/web"), "b"), b.service("shop/web")]
    result = gxsim.whatif(b.snapshot(*nodes, *web), remove_node="a")
    outage = next(finding for finding in result.review.all_findings if finding.object == "shop/web")
    [fix] = select_fixes(list_fixes(result.fixes), [outage.key])
    [risk] = render(result).risks
    assert outage.fix.steps[-1].remedy is Remedy.CONTROL_PLANE
    assert (risk.fixes, fix.label, "shop/web" in risk.breaks) == ((fix,), Label.FIX, True)
    assert "permanently" not in render(result).headline


@pytest.mark.slow_variations
@pytest.mark.parametrize(("cpu", "is_permanent"), [("3", True), ("1", False)])
def test_the_root_causes_give_the_downtime_of_the_change(cpu, is_permanent):
    nodes = [b.node("a", cpu="4", ready=True), b.node("b", cpu="2", ready=True)]
    web = [*b.running(b.deployment("shop/web", cpu=cpu), "a"), b.service("shop/web")]
    causes = gxsim.whatif(b.snapshot(*nodes, *web), remove_node="a").tables["root_causes"]
    [cause] = causes.where(lambda cause: cause["failure"] != "node").rows()
    assert (cause["object"], cause["kind"], cause["permanent"]) == ("shop/web", "Deployment", is_permanent)
    assert cause["downtime_s"] > 0


@pytest.mark.slow
def test_a_fix_is_tried_although_the_change_alone_takes_all_the_work(monkeypatch):
    monkeypatch.setattr(fixes, "WORK_PER_DISPLACED_POD", DEFAULT_WORK)
    fix = list_fixes(gxsim.whatif(SHOP, scale="shop/web=7").fixes)[0]
    assert (fix.label, fix.changes[0].option) == (Label.FIX, "add_node")


@pytest.mark.slow
def test_fixes_are_tried_after_an_applied_dict():
    result = gxsim.whatif(SHOP, apply=b.deployment("shop/web", 7, cpu="1"))
    fix = list_fixes(result.fixes)[0]
    assert (fix.label, fix.changes[0].option) == (Label.FIX, "add_node")


@pytest.mark.slow
def test_a_node_for_pending_pods_helps_although_the_requests_still_grow():
    result = gxsim.whatif(SHOP, scale="shop/web=3")
    [row] = (row for row in result.fixes.rows() if "rule=capacity" in row["where"])
    assert (row["label"], row["before"], row["after"]) == ("Fix", 1, 0)


@pytest.mark.slow
@pytest.mark.parametrize(("worker_zones", "copied"), [("abc", []), ("ac", ["like=cp-b,count=1"])])
def test_a_removed_control_plane_node_is_replaced_in_its_zone(worker_zones, copied):
    role = {"node-role.kubernetes.io/control-plane": "", "node-role.kubernetes.io/etcd": ""}
    members = [b.node(f"cp-{zone}", cpu="2", zone=zone, labels=role, ready=True) for zone in "abc"]
    workers = [b.node(f"worker-{zone}", cpu="8", zone=zone, ready=True) for zone in worker_zones]
    fix = list_fixes(gxsim.whatif(b.snapshot(*members, *workers), remove_node="cp-b").fixes)[0]
    assert fix.label is Label.FIX
    assert "zone b" in fix.text
    assert [change.value for change in fix.changes if change.option == "add_node"] == copied


@pytest.mark.slow
def test_a_full_quota_has_one_block_with_the_rollouts_that_it_stalls():
    quota = b.resource("ResourceQuota", "shop/all", spec={"hard": {"requests.cpu": "2"}})
    surging = {"rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}}
    workloads = [b.deployment(key, 2, cpu="250m", strategy=surging) for key in ("shop/web", "shop/cart")]
    result = gxsim.whatif([*NODES, quota, *workloads], scale="shop/web=7")
    [risk] = render(result).risks
    assert (risk.name, [fix.label for fix in risk.fixes]) == ("shop/web", [Label.FIX])
    assert "shop/cart" in risk.breaks


@pytest.mark.slow
def test_the_old_replica_count_also_ends_the_overloads_that_no_quota_can():
    result = gxsim.whatif("gx", scale="backend-mainnet/svc-tokenomics=40")
    overloads = [finding.key for finding in result.review.all_findings if finding.rule == "overload"]
    fix = select_fixes(list_fixes(result.fixes), overloads)[0]
    assert (fix.label, [change.option for change in fix.changes]) == (Label.FIX, ["scale"])
    assert len(render(result).risks) == 1


class PlacingAdviser:
    """Finds the place of each proposal in the workload that it names."""

    def list_candidates(self, proposals):
        return [Fix(Label.TO_DO, "", places=tuple(proposal.name for proposal in proposals))]


@pytest.mark.parametrize(
    ("changes", "places"),
    [((), ("web", "cart")), ((Change("scale", "web=2"),), ("web",)), ((Change("add_node", "like=a"),), ())],
)
def test_a_row_has_only_the_places_in_which_its_own_step_is_made(changes, places):
    remedies = {"web": Remedy.REPLICA, "db": Remedy.STANDBY, "cart": Remedy.REPLICA}
    proposals = {name: Proposal(remedy, name) for name, remedy in remedies.items()}
    row = Fix(Label.TO_DO, "Do it.", tuple(proposals), changes=changes)
    assert fixes.with_places(row, proposals, PlacingAdviser()).places == places


@pytest.fixture(scope="module")
def gx_without_first_node():
    return gxsim.whatif("gx", remove_node="srv1089618")


@pytest.mark.slow
def test_volumes_on_a_removed_node_share_one_list_of_victims(gx_without_first_node):
    risk = render(gx_without_first_node, with_fixes=False).risks[0]
    assert len({part.breaks for part in risk.parts if part.breaks}) > 1
    assert risk.breaks.count("channel mainnet") == 1


@pytest.mark.slow
def test_a_quorum_that_lacks_members_gets_them_back_instead_of_a_further_one(gx_without_first_node):
    [quorum] = (finding for finding in gx_without_first_node.review.all_findings if finding.object == "orderers")
    assert quorum.fix.remedy is Remedy.RESTORE_MEMBERS
    fix_by_name = {risk.name: fix_of(risk) for risk in reversed(risks(gx_without_first_node))}
    assert fix_by_name["orderers"] == fix_by_name["fabric/orderer0"]  # which keeps that member
