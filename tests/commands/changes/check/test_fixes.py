"""The fixes of ``gxsim check`` hold when the changed cluster is checked again."""

import json
import math

import pytest

import gxsim
from gxsim.analysis.base.fix_table import Label, list_fixes
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.fixes.advice.candidate import read_measure
from gxsim.analysis.fixes.edits.revisions import apply_changes
from gxsim.commands.changes.check import fixes
from gxsim.commands.changes.check.report.screen import check_answer
from gxsim.commands.changes.check.rules.workload_rules import PINNED
from gxsim.commands.changes.review.findings import ERROR, WARNING, Downtime, Finding, TargetMiss
from gxsim.commands.changes.review.fixes import find_new_harm
from tests.support import builders as b

NODES = [b.node(name, cpu=cpu) for name, cpu in (("a", "4"), ("b", "3"), ("c", "2"))]
ALONE = [b.deployment("shop/web", 1), b.service("shop/web")]
GUARDED = [b.deployment("shop/web", 2), b.pdb("shop/web", minAvailable=2)]


@pytest.mark.slow_variations
@pytest.mark.parametrize("max_pods", [0, 60], ids=["large", "small"])
@pytest.mark.parametrize(("objects", "measure"), [(ALONE, "root_causes.downtime_s"), (GUARDED, "findings")])
def test_a_fix_gains_what_it_says(objects, measure, max_pods, monkeypatch):
    monkeypatch.setattr(fixes, "MAX_RECHECKED_PODS", max_pods)
    case = gxsim.load([*NODES, *objects])
    checked = gxsim.check(case)
    [fix] = list_fixes(checked.fixes)
    [(measured, before, after)] = fix.findings
    assert (fix.label, measured.name, after) == (Label.FIX, measure, 0)
    assert read_measure(measured, checked.tables) == before > 0
    assert read_measure(measured, gxsim.check(apply_changes(case, fix.changes)).tables) == 0
    assert set(checked.findings.columns["fix"]) == {fix.text.removesuffix(".")}


@pytest.mark.slow
def test_workloads_that_are_pinned_to_different_nodes_share_a_block():
    def pin(name, node, **spec):
        return b.deployment(f"shop/{name}", 1, pod_spec={"nodeSelector": {b.HOSTNAME: node}, **spec})

    checked = gxsim.check([*NODES, pin("web", "a"), pin("api", "b"), pin("agent", "c", hostNetwork=True)])
    pinned = [risk.subjects for risk in check_answer(checked).risks if risk.cause_key == PINNED]
    assert sorted(map(sorted, pinned)) == [["shop/agent"], ["shop/api", "shop/web"]]


def test_the_verdict_needs_no_trial():
    checked = gxsim.check([*NODES, *GUARDED])
    assert (checked.fails, checked.fixes.is_deferred) == (True, True)


@pytest.mark.parametrize(
    ("rule", "before", "after", "is_harm"),
    [
        ("drain", WARNING, ERROR, True),
        ("not-ready", ERROR, WARNING, False),
        ("not-ready", None, WARNING, True),
        ("cost", None, WARNING, False),
    ],
)
def test_a_new_error_or_disruption_rejects_a_fix(rule, before, after, is_harm):
    key = ("Deployment", "shop", "web")
    old, new = ([Finding.on(key, rule, severity, "text")] if severity else [] for severity in (before, after))
    assert bool(find_new_harm(old, new)) is is_harm


@pytest.mark.parametrize(
    ("ended", "before_s", "after_s", "misses_target", "is_harm"),
    [
        (Verdict.PERMANENT_OUTAGE, 375, 425, False, False),
        (Verdict.OUTAGE, 375, 425, False, True),
        (Verdict.PERMANENT_OUTAGE, 0, 425, False, True),
        (Verdict.PERMANENT_OUTAGE, 375, math.inf, False, True),
        (Verdict.PERMANENT_OUTAGE, 375, 425, True, True),
    ],
)
def test_ending_a_permanent_outage_may_prolong_a_later_one(ended, before_s, after_s, misses_target, is_harm):
    old = Finding.on(("StatefulSet", "shop", "db"), "not-ready", ERROR, "text", effect=ended)
    fields = {"downtime": Downtime("zone a", before_s, after_s), "miss": TargetMiss() if misses_target else None}
    new = Finding.on(("Deployment", "shop", "web"), "zone-loss", ERROR, "text", **fields)
    assert bool(find_new_harm([old], [new])) is is_harm


@pytest.mark.parametrize(("cpu", "harms"), [("16", ["down_now"]), ("1", ["outage"])])
def test_the_root_causes_include_what_is_down_already(cpu, harms):
    objects = [b.node("a", cpu="4"), b.node("b", cpu="2"), b.deployment("shop/web", 1, cpu=cpu), b.service("shop/web")]
    causes = gxsim.check(objects).root_causes
    assert [(cause["object"], cause["harm"]) for cause in causes.rows()] == [("shop/web", harm) for harm in harms]


def as_pending(pod):
    spec = {field: value for field, value in pod["spec"].items() if field != "nodeName"}
    return pod | {"spec": spec, "status": {"phase": "Pending"}}


def list_error_fixes(*objects):
    checked = gxsim.check(b.snapshot(*NODES, *objects))
    return [fix for fix in list_fixes(checked.fixes) if any(key.startswith("not-ready") for key in fix.subjects)]


@pytest.mark.slow
@pytest.mark.parametrize(("replicas", "is_surge"), [(3, True), (4, False)])
def test_a_pending_surge_pod_gets_a_strategy_and_a_missing_replica_a_node(replicas, is_surge):
    strategy = {"rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}}
    web = b.deployment("shop/web", replicas, pod_spec={"affinity": b.anti_affinity("web")}, strategy=strategy)
    owner, old, *pods, last = b.running(web, "abcc")
    objects = [owner, old, *pods, as_pending(last)]
    if is_surge:
        owner["spec"]["template"]["spec"]["containers"][0]["image"] = "a:2"
        _, new, surge_pod = json.loads(json.dumps(b.running(owner, "a")).replace("5d9c", "7e1f"))
        new["spec"]["replicas"] = 1
        objects = [owner, old, *pods, new, as_pending(surge_pod)]
    [fix] = list_error_fixes(*objects)
    assert fix.label is Label.FIX
    assert ("maxUnavailable=1" in str(fix.changes), "node=" in str(fix.changes)) == (is_surge, not is_surge)
    assert any(key.startswith("strategy") for key in fix.subjects) is is_surge


def test_probes_on_an_undeclared_port_keep_even_new_pods_unready_and_have_one_fix():
    probe = {"httpGet": {"port": "http"}}
    web = b.deployment("shop/web", containers=[b.container(readinessProbe=probe, livenessProbe=probe)])
    *owners, pod = b.running(web, "a")
    now = pod["metadata"]["creationTimestamp"]
    pod["status"]["conditions"] = [{"type": "Ready", "status": "False", "lastTransitionTime": now}]
    pod["status"]["containerStatuses"] = [{"name": "main", "state": {"running": {"startedAt": now}}}]
    [fix] = list_error_fixes(*owners, pod)
    assert "containerPort" in fix.text
    assert any(key.startswith("probe") for key in fix.subjects)


def test_a_missing_storage_class_is_reported_once_and_names_those_that_exist():
    claim = b.live(b.pvc("shop/data", storageClassName="default"))
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
    *owners, pod = b.running(b.deployment("shop/web", pod_spec={"volumes": volumes}), "a")
    [fix] = list_error_fixes(b.storage_class("block"), claim, *owners, as_pending(pod))
    assert "storageClassName block" in fix.text


@pytest.mark.slow
def test_a_rollout_that_can_stall_on_its_volume_gets_the_strategy_recreate():
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
    storage = [b.storage_class("block", "ebs.csi.aws.com"), b.pvc("shop/data", storageClassName="block")]
    checked = gxsim.check([*NODES, *storage, b.deployment("shop/web", 1, pod_spec={"volumes": volumes})])
    [fix] = [fix for fix in list_fixes(checked.fixes) if any(key.startswith("strategy") for key in fix.subjects)]
    assert "Recreate" in fix.text
