"""A store without auto-unseal serves nothing after a restart, until a person unseals it."""

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.fixes.advice.adviser import Adviser
from gxsim.commands.failures.drain.report.screen import upgrade_answer
from gxsim.simulation.reasons.causes import UNSEAL
from tests.support import builders as b

pytestmark = pytest.mark.slow_variations
TCP = {"tcpSocket": {"port": 8200}}
STATUS = {"exec": {"command": ["/bin/sh", "-ec", "bao status"]}}
AUTO_UNSEAL = {"env": [{"name": "VAULT_SEAL_TYPE", "value": "awskms"}]}
UNREADABLE = {"envFrom": [{"secretRef": {"name": "bao-settings"}}]}


def build_store(replicas, probe=STATUS, sidecars=(), **fields):
    server = b.container(image="openbao/openbao:2", readinessProbe=probe, **fields)
    storage = b.pvc_spec("1Gi", storageClassName="disk")
    store = b.stateful_set("keys/bao", replicas, containers=[server, *sidecars], storage=storage)
    nodes = [b.node(name, cpu=cpu) for name, cpu in zip("abc", "248", strict=True)]
    others = [b.storage_class("disk", "ebs.csi.aws.com"), b.service("keys/bao"), b.pdb("keys/bao", maxUnavailable=1)]
    return [*nodes, store, *others]


@pytest.mark.parametrize(
    ("options", "verdict"),
    [
        ({}, Verdict.PERMANENT_OUTAGE),
        ({"probe": TCP}, Verdict.PERMANENT_OUTAGE),  # it is Ready, and still serves nothing
        (AUTO_UNSEAL, Verdict.OK),
        ({"args": ["server", "-dev"]}, Verdict.OK),
        (UNREADABLE, Verdict.UNKNOWN),
        ({"sidecars": [b.container(image="bank-vaults:1") | {"name": "keys"}]}, Verdict.UNKNOWN),
    ],
)
def test_a_reboot_meets_a_target_only_if_the_store_unseals_itself(options, verdict):
    result = gxsim.lose(build_store(1, **options), ["a", "b", "c"], duration_s=60, max_downtime="10m", advise=False)
    assert (result.verdict, result.assessment.fails) == (verdict, verdict is not Verdict.OK)


@pytest.mark.slow
@pytest.mark.parametrize(("options", "fails"), [({}, True), (AUTO_UNSEAL, False)])
def test_an_upgrade_fails_without_auto_unseal(options, fails):
    plan = gxsim.upgrade(build_store(1, **options), advise=False)
    assert (plan.fails_on(), bool(plan.sealed_stores)) == (fails, fails)
    assert ("unseal" in upgrade_answer(plan, with_fixes=False).headline) == fails


@pytest.mark.slow
@pytest.mark.parametrize(("probe", "is_blocked"), [(STATUS, True), (TCP, False)])
def test_a_pdb_waits_for_a_sealed_member_only_if_its_probe_fails(probe, is_blocked):
    plan = gxsim.upgrade(build_store(3, probe), advise=False)
    assert (plan.is_blocked, plan.fails_on()) == (is_blocked, True)


def test_the_fix_is_to_unseal_and_not_to_add_members():
    objects = build_store(1)
    [node] = gxsim.place(objects).tables["placement"].columns["node"]
    plan = gxsim.drain(objects, node, advise=False)
    adviser = Adviser(plan.judged.judge)
    assert {str(adviser.propose(cause)[0]).lower() for cause in plan.root_causes} == {UNSEAL}


@pytest.mark.slow
def test_a_rollout_seals_the_store_but_a_new_member_does_not():
    objects = build_store(3)
    assert gxsim.whatif(objects, set="keys/bao:spec.template.spec.containers[0].image=openbao/openbao:3").fails_on()
    assert not gxsim.whatif(objects, scale="keys/bao=5").fails_on()


@pytest.mark.slow
@pytest.mark.parametrize(("options", "is_store_first"), [({}, True), (AUTO_UNSEAL, False)])
def test_a_blocked_upgrade_names_only_an_endless_outage_before_its_blocker(options, is_store_first):
    blocker = [b.deployment("shop/api", 1), b.pdb("shop/api", minAvailable=1)]
    plan = gxsim.upgrade([*build_store(1, **options), *blocker], advise=False)
    headline = upgrade_answer(plan, with_fixes=False).headline
    assert (headline.index("keys/bao") < headline.index("PDB")) == is_store_first
