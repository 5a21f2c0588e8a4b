"""The commands agree on clusters with operators, and give no advice that fights an operator."""

import itertools

import pytest

import gxsim
from gxsim.analysis.base.fix_table import Label, list_fixes
from gxsim.analysis.base.runs.failures import fail_nodes
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.failures.outage.failure_sweep import FailureSweep
from gxsim.analysis.fixes.edits.revisions import apply_changes
from gxsim.analysis.fixes.remediation.fixes import ObjectionCode
from gxsim.analysis.fixes.remediation.safety import check_edit, check_scale_up
from tests.support import builders as b
from tests.support.answers import risks
from tests.support.cases import operator_clusters as ops
from tests.support.cases import remedy_clusters
from tests.support.cases.operator_clusters import drain, load

pytestmark = pytest.mark.usefixtures("findings_without_fixes")

SHARED = [
    *ops.longhorn(),
    ops.share_manager("pv-files", "a"),
    *ops.app("shop/web", "bc", "files"),
    *ops.csi_volume("shop/files", ops.LONGHORN, ["ReadWriteMany"]),
]
SINGLE_WEB = [*b.running(b.deployment("shop/web"), "a"), b.service("shop/web")]
CLUSTERS = {
    "cnpg": ops.cnpg(),
    "patroni": ops.patroni(),
    "longhorn": SHARED,
    "ceph": [*ops.osds("aabc"), *ops.ceph_client()],
}


def rules(result):
    return set(result.findings.columns["rule"])


@pytest.mark.slow
@pytest.mark.parametrize("name", CLUSTERS)
def test_the_screen_predicts_the_outages_or_asks_for_a_simulation(tmp_path, name):
    sweep = FailureSweep(SimulationStart(load(tmp_path, *CLUSTERS[name])))
    for nodes in (*itertools.combinations(range(4), 1), *itertools.combinations(range(4), 2)):
        simulated = {
            outage.vertex for outage in sweep.find_outages(sweep.simulate(fail_nodes(sweep.start.state, nodes)))
        }
        predicted = sweep.screen.impact(nodes).down
        assert predicted <= simulated if sweep.screen.may_hide_outages(nodes) else predicted == simulated, nodes


@pytest.mark.slow
@pytest.mark.parametrize("name", CLUSTERS)
def test_check_does_not_call_a_released_pdb_a_blocker(tmp_path, name):
    assert not rules(gxsim.check(load(tmp_path, *CLUSTERS[name]))) & {"drain", "restart"}


@pytest.mark.slow
def test_check_and_diff_report_a_single_instance(tmp_path):
    [finding] = gxsim.check(load(tmp_path, *ops.cnpg())).all_findings
    assert [impact.name for impact in finding.impacts] == ["ops/cnpg"]  # only the single operator pod
    assert {"drain", "node-loss"} <= rules(gxsim.check(load(tmp_path, *ops.cnpg("a"))))
    before, after = load(tmp_path, *ops.patroni(), name="old.json"), load(tmp_path, *ops.patroni("a"), name="new.json")
    assert "node-loss" in rules(gxsim.diff(before, after))


@pytest.mark.slow
def test_the_role_stays_moved_after_a_node_is_removed(tmp_path):
    case = gxsim.whatif(load(tmp_path, *ops.cnpg()), remove_node=["a"]).after.case
    roles = {pod.name: pod.template.labels["cnpg.io/instanceRole"] for pod in case.cluster.pods if pod.template.managed}
    assert roles == {"main-1": "replica", "main-2": "primary", "main-3": "replica"}


@pytest.mark.slow
def test_availability_counts_the_failover_and_not_the_repair(tmp_path):
    def minutes(on):
        rows = gxsim.availability(load(tmp_path, *ops.cnpg(on))).tables["availability"].rows()
        return next(row["down_minutes"] for row in rows if row["subject"].endswith("pg/main-rw"))

    assert 1 < minutes("abc") < 20
    assert minutes("a") > 600


def test_a_blocked_drain_comes_without_a_patch_for_the_operators_pdb(tmp_path):
    volume = ops.csi_volume("shop/files", ops.LONGHORN, numberOfReplicas="1")
    plan = drain(load(tmp_path, *ops.longhorn(), *ops.app("shop/web", "a", "files"), *volume), "a")
    [blocker] = (row for row in plan.obstacles.rows() if row["blocks"])
    assert blocker["remedy"].startswith("Set spec.numberOfReplicas: 3 in Volume lh/pv-files")


def test_a_single_postgres_instance_may_give_up_its_pdb(tmp_path):
    [blocker] = (row for row in drain(load(tmp_path, *ops.cnpg("a")), "a").obstacles.rows() if row["blocks"])
    assert "enablePDB: false" in blocker["remedy"]


@pytest.mark.slow
@pytest.mark.parametrize(("others", "label"), [([], Label.TO_DO), (SINGLE_WEB, Label.FIX)])
def test_a_standby_that_unblocks_a_drain_is_a_fix_unless_its_switchover_is_the_only_outage(others, label):
    case = remedy_clusters.load(*remedy_clusters.cnpg("a"), *others)
    plan = gxsim.drain(case, "a", with_range=False)
    [fix] = (fix for fix in list_fixes(plan.fixes) if "spec.instances: 3" in fix.text)
    assert fix.label is label
    assert "not simulated" not in fix.text
    assert ops.blockers(plan)
    assert not ops.blockers(drain(apply_changes(case, fix.changes), "a"))


def test_managed_objects_without_an_owner_reference_are_not_edited(tmp_path):
    cluster = load(tmp_path, *ops.patroni(), *ops.osds("a")).cluster
    managed = [*(w for w in cluster.workloads if w.namespace != "ops"), *cluster.disruption_budgets]
    assert {check_edit(obj).code for obj in managed} == {ObjectionCode.OPERATOR_OWNED}


def test_an_operator_without_leader_election_is_not_scaled(tmp_path):
    state = SimulationStart(load(tmp_path, *ops.patroni())).state
    assert check_scale_up(state, state.pod_names.index("zalando-5d9c-0")).code is ObjectionCode.SINGLE_OPERATOR


def test_only_operators_without_a_profile_are_named_beside_the_verdict(tmp_path):
    other = b.pod("pg/cache-0", "a", owner=b.owner_reference("CacheSet", "cache"))
    notes = gxsim.lose(load(tmp_path, *ops.cnpg(), other), "a", advise=False).beginning.notes
    assert [note.subject for note in notes if note.first] == ["CacheSet pg/cache"]


@pytest.mark.slow
def test_diff_sees_that_a_snapshot_has_fewer_instances(tmp_path):
    before, after = load(tmp_path, *ops.cnpg(), name="old.json"), load(tmp_path, *ops.cnpg("a"), name="new.json")
    assert {"drain", "node-loss"} <= rules(gxsim.diff(before, after))


def test_the_pod_of_a_strict_local_volume_stays_on_its_node(tmp_path):
    volume = ops.csi_volume("shop/files", ops.LONGHORN, dataLocality="strict-local", numberOfReplicas="1")
    plan = drain(load(tmp_path, *ops.longhorn(), *ops.app("shop/web", "a", "files"), *volume), "a")
    assert ops.blockers(plan) == ["lh/instance-manager-a"]
    assert [row["cause"] for row in plan.obstacles.rows() if row["pod"].startswith("shop/web")] == ["volume"]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("size", "failed", "lost"), [(1, "a", True), (2, "a", False), (2, "ab", True), (3, "ab", False)]
)
def test_the_size_of_a_pool_decides_whether_data_is_lost(tmp_path, size, failed, lost):
    case = load(tmp_path, *ops.osds(), *ops.ceph_client(), ops.ceph_pool(replicated={"size": size}))
    volumes = gxsim.lose(case, list(failed), advise=False).tables["local_volumes"]
    assert [row["claim"] for row in volumes.rows()] == (["shop/files"] if lost else [])


def test_a_database_that_is_down_as_a_whole_is_not_named_after_one_service(tmp_path):
    group = {"cnpg.io/cluster": "main"}
    services = [b.service("pg/main-r", selector=group)]
    services += [b.service("pg/main-ro", selector=group | {"cnpg.io/instanceRole": "replica"})]
    result = gxsim.lose(load(tmp_path, *ops.cnpg("a"), *services), "a", advise=False)
    assert [risk.short_name for risk in risks(result)] == ["main"]
