"""A DaemonSet pod whose node was replaced is not waited for."""

import gxsim
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.commands.failures.availability.recoveries import RecoverySimulator
from gxsim.commands.failures.availability.steady_state import FailureFreeState
from tests.support import builders as b


def test_only_the_daemon_of_a_node_that_is_gone_is_obsolete():
    workloads = [*b.running(b.daemon_set("ops/agent"), "ab"), *b.running(b.deployment("shop/web"), "ab")]
    start = SimulationStart(gxsim.load(b.snapshot(b.node("a"), b.node("b", cpu="2"), *workloads)))
    simulator, end = RecoverySimulator(FailureFreeState(start, start), (), ()), start.state.copy()
    pods = end.bound_pods().tolist()
    assert list(simulator._find_obsolete_pods(end, pods)) == []
    end.node_exists[end.node_index["b"]] = False
    assert [end.pod_key(pod) for pod in simulator._find_obsolete_pods(end, pods)] == ["ops/agent-1"]
