"""The decision on a preemption names the preemptor, and why it needs victims."""

import pytest

import gxsim
from gxsim.analysis.base.runs.preemption import Preemptor
from gxsim.analysis.fixes.remediation.causes import Preempted
from gxsim.analysis.fixes.remediation.preemption import propose_for_preemption
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.model.base.object_ref import ObjectRef
from tests.support import builders as k8s

NODES = [k8s.node("small", cpu="2"), k8s.node("large", cpu="3")]
URGENT, APART = {"priorityClassName": "urgent"}, {"affinity": k8s.anti_affinity("web")}
WEB = k8s.deployment("shop/web", 2, cpu="1", pod_spec=APART)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "motive"),
    [
        ({"cpu": "100m", "pod_spec": URGENT | APART}, "because of anti-affinity"),
        ({"cpu": "2500m", "pod_spec": URGENT}, "for lack of CPU"),
    ],
    ids=["rule", "shortage"],
)
def test_a_change_names_the_preemptor_and_its_motive(tmp_path, options, motive):
    cluster = k8s.write_yaml(tmp_path / "cluster.yaml", [*NODES, WEB, k8s.priority_class("urgent", 1000)])
    batch = k8s.write_yaml(tmp_path / "new.yaml", [k8s.deployment("shop/batch", 1, **options)])
    [finding] = (
        finding for finding in gxsim.whatif(cluster, apply=batch).review.all_findings if finding.rule == "preempted"
    )
    assert (finding.fix.remedy, finding.fix.name) == (Remedy.PRIORITY, "Deployment shop/batch")
    assert (finding.fix.details["priority"], finding.fix.details["why"]) == ("PriorityClass urgent", motive)


@pytest.mark.parametrize("is_essential", [False, True])
def test_a_system_pod_is_never_made_to_wait(is_essential):
    preemptor = Preemptor(ObjectRef("Deployment", "kube-system", "dns"), is_essential=is_essential)
    assert ("preemptionPolicy" in str(propose_for_preemption(Preempted("shop/web", preemptor)))) != is_essential


def test_a_race_without_a_preemptor_blames_no_priority_class():
    assert propose_for_preemption(Preempted("shop/web", None)).remedy is Remedy.COMPETING_PODS


@pytest.mark.slow
def test_a_cron_job_that_a_rule_makes_preempt_is_not_short_of_capacity():
    pod_spec = {"containers": [k8s.container(cpu="100m")], "restartPolicy": "Never"} | URGENT
    pod_spec["affinity"] = k8s.anti_affinity("web", "topology.kubernetes.io/zone")
    spec = {"schedule": "0 3 * * *", "jobTemplate": {"spec": {"template": {"spec": pod_spec}}}}
    objects = [k8s.node("only", zone="a"), k8s.deployment("shop/web", 1), k8s.service("shop/web")]
    objects += k8s.priority_class("urgent", 1000), k8s.resource("CronJob", "shop/nightly", "batch/v1", spec=spec)
    [finding] = (finding for finding in gxsim.check(objects).all_findings if finding.rule == "peak")
    assert finding.remediation.startswith("Relax the anti-affinity")
