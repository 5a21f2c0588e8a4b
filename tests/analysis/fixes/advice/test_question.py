"""A trial applies its changes together with the user's, in the order of the command line."""

import pytest

import gxsim
from gxsim.analysis.base.change import Change
from gxsim.analysis.fixes.advice.question import Question, TrialReply
from gxsim.analysis.fixes.edits.revisions import apply_changes
from tests.support import builders as k8s


def test_a_new_node_is_there_before_the_pods_that_the_user_adds():
    case = gxsim.load(k8s.snapshot(k8s.node("a", cpu="8"), *k8s.running(k8s.deployment("shop/web", cpu="1"), "a")))
    question = Question(apply_changes(case, {"scale": "shop/web=4"}), TrialReply({}), lambda _: TrialReply({}))
    state = question.apply_changes([Change("add_node", "like=a")]).checked_start.state
    assert len(set(state.pod_node[state.pod_active].tolist())) == 2


def test_a_plan_does_not_lower_the_quota_of_a_trial(tmp_path):
    limit = "shop/quota/cap:spec.hard[pods]"
    steps = [{"name": "quota", "changes": [{"set": f"{limit}=2"}]}]
    plan = k8s.write_yaml(tmp_path / "plan.yaml", [k8s.document("Plan", steps=steps)])
    quota = k8s.resource("ResourceQuota", "shop/cap", spec={"hard": {"pods": "1"}})
    case = apply_changes(gxsim.load([k8s.node("a"), quota, k8s.deployment("shop/web", 3)]), {"apply": plan})
    question = Question(case, TrialReply({}), lambda _: TrialReply({}))
    [raised] = question.apply_changes([Change("set", f"{limit}=3")]).case.cluster.quotas
    assert int(raised["spec"]["hard"]["pods"]) == 3


@pytest.mark.parametrize(
    ("fields", "rollouts"),
    [(["replicas"] * 6, 1), (["replicas"] * 5, 5), (["replicas"] * 5 + ["minReadySeconds"], 6)],
    ids=["many alike", "few", "unlike"],
)
def test_like_edits_of_many_objects_share_a_rollout(fields, rollouts):
    workloads = [k8s.deployment(f"tenant-{number}/web") for number in range(len(fields))]
    question = Question(gxsim.load([k8s.node("a"), *workloads]), TrialReply({}), lambda _: TrialReply({}))
    changes = [Change("set", f"tenant-{number}/web:spec.{name}=2") for number, name in enumerate(fields)]
    revision = question.apply_changes(changes)
    assert len(revision.since(question.first)) == rollouts
    assert revision.placed.state.pod_active.sum() == len(fields) + fields.count("replicas")
