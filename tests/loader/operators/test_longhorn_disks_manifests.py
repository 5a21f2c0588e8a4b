"""The manifests of Longhorn are enough to simulate its deletion policy, and to propose it."""

import math

import pytest

import gxsim
from tests.support import builders as k8s
from tests.support.cases import operator_clusters as ops
from tests.support.cases.remedy_clusters import DELETE_BOTH, NODES, try_remedy, worst_downtime_s

MANAGER = k8s.daemon_set("lh/longhorn-manager", labels={"app": "longhorn-manager"})
DATABASE = [
    k8s.storage_class("longhorn", ops.LONGHORN),
    k8s.stateful_set("shop/db", storage=k8s.pvc_spec(storageClassName="longhorn")),
    k8s.service("shop/db"),
]


def defaults(policy):
    data = {"default-setting.yaml": f"node-down-pod-deletion-policy: {policy}"}
    return k8s.resource("ConfigMap", "lh/longhorn-default-setting", data=data)


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("settings", "is_permanent"),
    [
        ([], True),
        ([defaults("delete-deployment-pod")], True),
        ([defaults(DELETE_BOTH)], False),
        ([defaults(DELETE_BOTH), ops.longhorn_setting("node-down-pod-deletion-policy", "do-nothing")], True),
    ],
)
def test_the_policy_is_read_from_the_defaults_of_the_chart(settings, is_permanent):
    case = gxsim.load([*NODES, MANAGER, *DATABASE, *settings])
    assert (worst_downtime_s(case, "shop") == math.inf) == is_permanent


@pytest.mark.slow
def test_the_proposed_policy_has_the_gain_that_the_chart_value_gives():
    gain = try_remedy(gxsim.load([*NODES, MANAGER, *DATABASE, defaults("do-nothing")]), "pod-deletion-policy")
    changed = gxsim.load([*NODES, MANAGER, *DATABASE, defaults(DELETE_BOTH)])
    assert gain.after_s == pytest.approx(worst_downtime_s(changed, "shop"), abs=15)


def test_a_running_cluster_gets_no_stand_in():
    case = gxsim.load([*k8s.snapshot(*NODES, *ops.longhorn()), MANAGER])
    assert [workload.name for workload in case.cluster.workloads] == ["longhorn-manager"]
