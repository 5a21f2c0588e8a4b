"""A fix of check proves each finding that it claims, and the statuses of the snapshot do not outlive it."""

from math import inf

import pytest
import yaml

import gxsim
from gxsim.analysis.base.fix_table import Effort, Measure, MeasuredFinding, list_fixes
from gxsim.analysis.fixes.advice.candidate import TrialFinding
from gxsim.analysis.fixes.advice.fix_sentences import describe_gains
from gxsim.commands.changes.review.findings import ERROR, WARNING, Finding
from gxsim.commands.changes.review.fixes import describe_partial_gains, measure_finding
from tests.support import builders as k8s
from tests.support.paths import ROOT

NODES = k8s.snapshot(k8s.node("a", cpu="4", ready=True), k8s.node("b", cpu="2", ready=True))


def stalled(name, **options):
    objects = k8s.running(k8s.deployment(f"shop/{name}", cpu="500m", **options), "ab")
    objects[0]["status"] |= {"updatedReplicas": 0, "conditions": [{"type": "Progressing", "status": "False"}]}
    return objects


def list_stalled(cluster):
    return [finding.object for finding in cluster.check().answer.all_findings if "is stalled" in finding.message]


@pytest.mark.slow
def test_a_higher_quota_ends_a_rollout_that_the_snapshot_reports_as_stalled():
    quota = k8s.live(k8s.resource("ResourceQuota", "shop/cpu", spec={"hard": {"requests.cpu": "1"}}))
    fix, *_ = gxsim.check([*NODES, quota, *stalled("web")]).fixes.rows()
    assert (fix["label"], fix["before"], fix["after"]) == ("Fix", 1, 0)
    assert "quota/cpu" in fix["options"]


@pytest.mark.slow
def test_an_edit_outdates_only_the_status_of_its_own_workload():
    cluster = gxsim.cluster([*NODES, *stalled("web"), *stalled("api")])
    assert sorted(list_stalled(cluster)) == ["shop/api", "shop/web"]
    edited = cluster.set("deploy/web:spec.template.spec.containers[0].image=web:2")
    assert list_stalled(edited.set("deploy/web:spec.minReadySeconds=1")) == ["shop/api"]


@pytest.mark.parametrize(("severities", "remains"), [([WARNING], True), ([], False)])
def test_an_error_that_becomes_a_warning_is_not_cleared(severities, remains):
    error, *after = (Finding.on(("Deployment", "shop", "web"), "quota", level, "") for level in (ERROR, *severities))
    measure = measure_finding(error)
    gains = describe_partial_gains([error], after)
    finding = TrialFinding((), (measure,), (), lambda *_: "cleared")
    assert (describe_gains({finding: MeasuredFinding(measure, 1, 0)}, gains) != "cleared") == remains
    assert not describe_partial_gains([error, *after], after)  # that warning is another finding


@pytest.mark.parametrize(
    ("after_s", "ending"),
    [
        (0.0, ""),
        (65.0, "; for shop/api, cuts the downtime to ~65s"),
        (120.0, "; for shop/api, cuts the downtime to ~2m"),
    ],
)
def test_a_shared_fix_gives_each_gain_that_differs(after_s, ending):
    def measure(name, before_s, after_s):
        return MeasuredFinding(Measure("root_causes", "downtime_s", (("object", name),)), before_s, after_s)

    values = measure("shop/web", 360.0, 0.0), measure("shop/api", inf, after_s)
    assert describe_gains({TrialFinding((), (), ()): value for value in values}) == "downtime ~6m → none" + ending


@pytest.mark.slow
def test_a_stalled_rollout_gets_its_own_fix_although_spare_nodes_would_end_it():
    program = k8s.container(cpu="500m", ports=[{"containerPort": 80, "hostPort": 80}])
    relay = k8s.deployment("shop/relay", containers=[program], pod_spec={"nodeSelector": {"role": "edge"}})
    edge = k8s.snapshot(k8s.node("edge", cpu="1", labels={"role": "edge"}, ready=True), k8s.service("shop/relay"))
    fixes = gxsim.check([*NODES, *edge, *k8s.running(relay, ["edge"])]).fixes.rows()
    [fix] = (row for row in fixes if "rule=strategy" in row["where"])
    assert (fix["label"], "Recreate" in fix["options"]) == ("Fix", True)


@pytest.mark.slow
@pytest.mark.parametrize("has_nodes", [True, False])
def test_a_migration_is_measured_by_the_failover_of_its_new_store(has_nodes):
    documents = yaml.safe_load_all((ROOT / "docs" / "example" / "shop.yaml").read_text())
    objects = [item for item in documents if item and (has_nodes or item["kind"] not in ("Node", "PersistentVolume"))]
    fixes = list_fixes(gxsim.check(objects).fixes)
    [migration] = [fix for fix in fixes if fix.effort is Effort.MIGRATION]
    assert [finding.after for finding in migration.findings] == [pytest.approx(65, abs=10)]
