"""The causes that a drain records for its outages."""

import pytest

import gxsim
from gxsim.simulation.reasons import ReasonCode, list_reasons
from tests.support import builders
from tests.support.cases.capacity import workers, workload, written


def recorded_codes(plan, name):
    outage = next(impact for impact in plan.impacts if impact.is_down and impact.name == f"default/{name}")
    return [reason.code for reason in list_reasons(outage.reason) if reason.code is not ReasonCode.SEVERAL]


def drain_node_of(path, name):
    node = next(pod["node"] for pod in gxsim.place(path).pods().rows() if pod["workload"] == f"default/{name}")
    return gxsim.drain(path, node, advise=False, timeout_s="2m")


def test_a_single_replica_is_evicted_before_its_replacement_is_ready(tmp_path):
    plan = drain_node_of(written(tmp_path, *workers(2), *workload("web", 1)), "web")
    assert recorded_codes(plan, "web") == [ReasonCode.ONLY_POD_EVICTED]


def test_a_local_volume_keeps_its_pod_waiting(tmp_path):
    plan = drain_node_of(written(tmp_path, *workers(2), *workload("db", 1, local=True)), "db")
    assert recorded_codes(plan, "db") == [ReasonCode.POD_STAYS_WITH_VOLUME]


@pytest.mark.slow
def test_replicas_that_find_no_node_record_the_scheduler_s_reason(tmp_path):
    path = written(tmp_path, *workers(2), builders.node("full", pods="0"), *workload("web", 2))
    plan = gxsim.drain(path, ["n1", "n2"], advise=False, timeout_s="2m")
    assert recorded_codes(plan, "web") == [ReasonCode.ALL_PODS_EVICTED, ReasonCode.UNSCHEDULABLE]


def test_a_blocked_eviction_records_the_setting_of_its_pdb(tmp_path):
    plan = drain_node_of(
        written(tmp_path, *workers(2), *workload("web", 2), builders.pdb("web", minAvailable=2)), "web"
    )
    rule = next(row.why for row in plan.obstacles.records() if row.blocks).details["rule"]
    assert (rule.code, rule.details["setting"]) == (ReasonCode.PDB_NEEDS_ALL_PODS, "minAvailable 2")
