"""A trial applies its changes together with the user's, in the order of the command line."""

import gxsim
from gxsim.analysis.advice.question import Question, TrialReply
from gxsim.analysis.base.change import Change
from gxsim.analysis.edits.revisions import apply_changes
from tests.support import builders as k8s


def test_a_new_node_is_there_before_the_pods_that_the_user_adds():
    case = gxsim.load(k8s.snapshot(k8s.node("a", cpu="8"), *k8s.running(k8s.deployment("shop/web", cpu="1"), "a")))
    question = Question(apply_changes(case, {"scale": "shop/web=4"}), TrialReply({}), lambda _: TrialReply({}))
    state = question.apply_changes([Change("add_node", "like=a")]).checked_start.state
    assert len(set(state.pod_node[state.pod_active].tolist())) == 2
