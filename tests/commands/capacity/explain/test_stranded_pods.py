"""``explain`` on the pods of a node that is down."""

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.simulation.reasons import ReasonCode, list_reasons
from tests.support import builders as b

DELETED = {"deletionTimestamp": b.CREATED, "deletionGracePeriodSeconds": 30}


def explain(folder, workload, name, *, on=("small",), is_ready="Unknown", is_terminating=True):
    *owners, first = b.running(workload, on[:1])
    others = b.running(workload, on)[len(owners) + 1 :]
    nodes = [b.node("small", cpu="2", ready=is_ready), b.node("large", cpu="8", ready=True)]
    pod = b.with_metadata(first, **DELETED) if is_terminating else first
    return gxsim.explain(b.write_yaml(folder / "all.yaml", b.snapshot(*nodes, *owners, pod, *others)), name)


def codes(result):
    return {reason.code for reason in list_reasons(result.unready_cause)} - {ReasonCode.SEVERAL}


@pytest.mark.parametrize("name", ["shop/db", "db-0"])
def test_a_stateful_set_waits_for_its_terminating_pod(tmp_path, name):
    result = explain(tmp_path, b.stateful_set("shop/db"), name, on=("small", "large"))
    assert (result.pod, result.runs_on, result.unready_reason) == ("shop/db-0", "small", "Terminating")
    assert codes(result) == {ReasonCode.NODE_IS_NOT_READY, ReasonCode.REPLACEMENT_WAITS_FOR_NODE}
    assert result.verdict is Verdict.DEGRADED


def test_a_pod_that_is_not_evicted_yet_does_not_count_as_running(tmp_path):
    result = explain(tmp_path, b.deployment("shop/web"), "shop/web", is_terminating=False)
    assert (result.unready_reason, result.verdict) == ("NodeNotReady", Verdict.DEGRADED)
    assert codes(result) == {ReasonCode.NODE_IS_NOT_READY, ReasonCode.REPLACED_ON_EVICTION}


def test_a_deployment_is_explained_by_the_pod_that_replaced_the_terminating_one(tmp_path):
    result = explain(tmp_path, b.deployment("shop/web", 1), "shop/web", on=("small", "large"))
    assert (result.runs_on, result.unready_reason) == ("large", "")


def test_a_pod_on_a_ready_node_is_not_stranded(tmp_path):
    result = explain(tmp_path, b.stateful_set("shop/db"), "shop/db", is_ready=True, is_terminating=False)
    assert (result.unready_reason, result.unready_cause) == ("", None)
