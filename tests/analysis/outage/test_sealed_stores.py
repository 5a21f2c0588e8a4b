"""An upgrade that restarts a store without auto-unseal needs people, and says so first."""

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.commands.failures.drain.report.screen import upgrade_answer
from gxsim.commands.failures.lose.report.screen import lose_answer
from tests.support import builders as b


def build_store(replicas, **variables):
    env = [{"name": name, "value": value} for name, value in variables.items()]
    probe = {"tcpSocket": {"port": 8200}}
    container = b.container(image="openbao/openbao:2", env=env, readinessProbe=probe)
    vault = b.stateful_set("keys/bao", replicas, containers=[container], storage=b.pvc_spec("1Gi"))
    nodes = [b.node(name, cpu=cpu) for name, cpu in zip("abc", "248", strict=True)]
    objects = [*nodes, b.storage_class("disk", "ebs.csi.aws.com"), vault, b.pdb("keys/bao", maxUnavailable=1)]
    vault["spec"]["volumeClaimTemplates"][0]["spec"]["storageClassName"] = "disk"
    return objects


def upgrade(replicas, **variables):
    return gxsim.upgrade(build_store(replicas, **variables), advise=False)


@pytest.mark.slow_variations
@pytest.mark.parametrize("replicas", [3, 1])
def test_a_sealed_store_is_in_the_headline(replicas):
    plan = upgrade(replicas)
    assert [str(store.workload) for store in plan.sealed_stores] == ["keys/bao"]
    assert plan.harm >= Verdict.WARNING
    assert "unseal" in upgrade_answer(plan, with_fixes=False).headline


def test_auto_unseal_needs_nobody():
    plan = upgrade(3, VAULT_SEAL_TYPE="awskms")
    assert (plan.sealed_stores, plan.harm) == ((), Verdict.OK)


@pytest.mark.parametrize(("variables", "is_sealed"), [({}, True), ({"VAULT_SEAL_TYPE": "awskms"}, False)])
def test_nodes_that_return_leave_the_store_sealed(variables, is_sealed):
    result = gxsim.lose(build_store(3, **variables), ["a", "b", "c"], duration_s=600, advise=False)
    assert any("unseal" in fact for fact in lose_answer(result, with_fixes=False).facts) == is_sealed
