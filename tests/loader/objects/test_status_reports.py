"""A workload's condition counts only if its other fields agree."""

import pytest

import gxsim
from gxsim.loader.objects.status_reports import is_switched_off, read_status_report
from gxsim.model.k8s.status_reports import Trouble
from tests.support import builders as b
from tests.support.cases.recorded import condition


def rollout(spec, **status):
    return b.live(b.resource("Rollout", "shop/web", "argoproj.io/v1alpha1", spec=spec, status=status))


@pytest.mark.parametrize(("updated", "is_stalled"), [(1, True), (3, False)])
def test_a_missed_deadline_is_a_stalled_rollout_only_while_old_pods_remain(updated, is_stalled):
    conditions = [condition("Progressing", "False", "ProgressDeadlineExceeded")]
    workload = rollout({"replicas": 3}, replicas=3, updatedReplicas=updated, conditions=conditions)
    assert bool(gxsim.load([*b.snapshot(b.node("a")), workload]).cluster.status_reports) == is_stalled


def test_only_a_workload_with_a_template_of_its_own_is_switched_off():
    assert is_switched_off(rollout({"replicas": 0, "template": {"metadata": {"labels": {"app": "web"}}}}))
    assert not is_switched_off(rollout({"replicas": 0, "workloadRef": {"kind": "Deployment", "name": "web"}}))


@pytest.mark.parametrize(
    ("available", "degraded", "trouble"),
    [("False", "True", Trouble.DOWN), ("True", "True", Trouble.DEGRADED), ("True", "False", None)],
)
def test_the_worst_condition_is_reported(available, degraded, trouble):
    status = {"conditions": [condition("Degraded", degraded), condition("Available", available)]}
    report = read_status_report(b.resource("ClusterOperator", "dns", "config.openshift.io/v1", status=status))
    assert (report and report.trouble) is trouble
