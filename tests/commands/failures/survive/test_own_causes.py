"""Each object keeps its own cause and remedy, and only what can go down is a victim."""

import pytest

import gxsim
from gxsim.analysis.fixes.remediation.chooser import list_reason_codes
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.simulation.reasons import ReasonCode
from tests.support import builders as k8s

pytestmark = pytest.mark.slow
NODES = [k8s.node("a", cpu="2"), k8s.node("b", cpu="4")]


def test_workloads_of_two_kinds_with_one_name_keep_their_own_causes(tmp_path):
    on_a = {"nodeSelector": {"kubernetes.io/hostname": "a"}}
    deployment = k8s.deployment("shop/wiki", 1, pod_spec=on_a | {"tolerations": [{"operator": "Exists"}]})
    stateful_set = k8s.with_metadata(k8s.stateful_set("shop/db", 1, pod_spec=on_a), name="wiki")
    objects = [*NODES, deployment, stateful_set, k8s.service("shop/wiki"), k8s.service("shop/db")]
    result = gxsim.lose(k8s.write_yaml(tmp_path / "cluster.yaml", objects), "a", advise=False)
    codes = {impact.name: set(list_reason_codes(impact.reason)) for impact in result.impacts if impact.is_down}
    assert ReasonCode.LONG_TOLERATION in codes["shop/wiki"] - codes["shop/db"]
    assert ReasonCode.REPLACEMENT_WAITS_FOR_NODE in codes["shop/db"] - codes["shop/wiki"]


@pytest.mark.parametrize("is_finished", [False, True])
def test_a_finished_job_is_no_victim(tmp_path, is_finished):
    container = k8s.container() | {"args": ["--host=gateway.shop.svc"]}
    spec = {"template": {"spec": {"containers": [container], "restartPolicy": "OnFailure"}}}
    status = {"succeeded": 1, "conditions": [{"type": "Complete", "status": "True"}]} if is_finished else {}
    job = k8s.resource("Job", "shop/setup", "batch/v1", spec=spec, status=status)
    objects = [*NODES, k8s.deployment("shop/gateway", 1), k8s.service("shop/gateway"), job]
    result = gxsim.survive(k8s.write_yaml(tmp_path / "cluster.yaml", objects), advise=False)
    victims = {item.impact.name for cause in result.assessment.root_causes for item in cause.judgements}
    assert ("shop/setup" in victims) != is_finished


def test_an_add_on_is_changed_at_the_provider(tmp_path):
    labels = {"addonmanager.kubernetes.io/mode": "Reconcile"}
    objects = [*NODES, k8s.deployment("shop/agent", 1, metadata={"labels": labels}), k8s.service("shop/agent")]
    result = gxsim.survive(k8s.write_yaml(tmp_path / "cluster.yaml", objects), advise=False)
    assert [*result.tables["cause_groups"].columns["mitigation"]] == [Remedy.THROUGH_PROVIDER.label]
