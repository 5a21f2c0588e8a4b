"""The sentences that say why an impact comes about."""

import pytest

import gxsim
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.analysis.failures.targets.mechanisms import FailureSite, Mechanism, MechanismFinder
from gxsim.commands.report.render import render
from gxsim.model.base.object_ref import ObjectRef
from gxsim.report.failures.mechanisms import as_sentence, describe_mechanism, describe_reason, mechanism_key
from gxsim.simulation.reasons import Reason, ReasonCode
from tests.support import builders as k8s
from tests.support.answers import reason_codes, risks
from tests.support.cases import operator_clusters


def single_replica(node, *later):
    place = f"on {node}"
    first = Reason(ReasonCode.ONLY_POD_AFFECTED, details={"count": 1, "noun": "replica", "place": place})
    return Mechanism((first, *later), FailureSite(place=place))


def pending(seconds):
    return Reason(ReasonCode.WAITS_FOR_NEW_NODE, details={"pending_s": seconds})


def test_one_subject_keeps_its_node():
    assert describe_mechanism(single_replica("a")) == "Its only replica runs on a."


@pytest.mark.parametrize(("other", "place"), [("a", "on a"), ("b", "on one node")])
def test_several_subjects_name_only_a_node_that_they_share(other, place):
    why = describe_mechanism(single_replica("a"), single_replica(other))
    assert why == f"Each has a single replica, which runs {place}."


def test_nodes_and_delays_do_not_tell_mechanisms_apart():
    assert mechanism_key(single_replica("a", pending(60))) == mechanism_key(single_replica("b"))
    assert mechanism_key(single_replica("a", Reason(ReasonCode.BARE_POD))) != mechanism_key(single_replica("a"))


def test_a_delay_of_one_subject_is_not_claimed_for_all():
    assert "new node" in describe_mechanism(single_replica("a", pending(60)))
    assert "new node" not in describe_mechanism(single_replica("a", pending(60)), single_replica("a"))


@pytest.mark.slow_variations
@pytest.mark.parametrize(("allocatable", "cause"), [({"cpu": "1"}, "enough free CPU"), ({"pods": 1}, "limit of pods")])
def test_a_pod_that_fits_nowhere_reads_alike_after_a_failure_and_a_drain(allocatable, cause):
    objects = [k8s.node(name, **allocatable) for name in "ab"]
    objects += [k8s.deployment(f"shop/{name}", 1, cpu="700m") for name in ("web", "api")]
    drained, failed = (risks(render(command(objects, "a")))[0].why for command in (gxsim.drain, gxsim.lose))
    assert ("The new pod fits on no" in drained, "The new pod fits on no" in failed) == (True, True)
    assert cause in drained
    assert ("CPU" in failed) == ("CPU" in cause)


def test_a_zone_without_nodes_keeps_its_own_place():
    judge = gxsim.lose([k8s.node("a"), k8s.node("b"), k8s.deployment("shop/web", 1)], "a", advise=False).judged.judge
    zonal = Reason(ReasonCode.VOLUMES_AFFECTED, details={"count": 1, "place": "in zone z", "is_zonal": True})
    impact = Impact(ObjectRef("Service", "shop", "web"), Effect.RESTARTS, reason=zonal)
    [reason] = MechanismFinder(judge).of_impact(impact, FailureSite(place="on a")).reasons
    assert reason.details["place"] == "in zone z"


def test_joined_reasons_become_sentences():
    reason = single_replica("a").reasons[0].also(Reason(ReasonCode.NO_CONTROL_PLANE))
    assert (
        describe_reason(reason) == "Its only replica runs on a. The control plane is down too, so no pod is replaced."
    )


@pytest.mark.parametrize("text", ["shop/db is full", "etcd is full", "maxSkew is 1"])
def test_a_name_keeps_its_case(text):
    assert as_sentence(text) == f"{text}."


def app(nodes, **options):
    deployment = k8s.deployment("shop/web", replicas=len(nodes), **options)
    return [k8s.service("shop/web"), *k8s.running(deployment, list(nodes))]


def test_two_replicas_on_one_node_are_named_as_such():
    [risk] = risks(gxsim.lose(k8s.snapshot(k8s.node("a"), k8s.node("b"), *app("aa")), "a", advise=False))
    assert risk.why.startswith("Both replicas run on a.")


def test_a_replica_that_is_not_ready_is_not_denied():
    *objects, pod = app("ab")
    pod["status"] |= {"conditions": [{"type": "Ready", "status": "False"}], "containerStatuses": []}
    cluster = k8s.snapshot(k8s.node("a"), k8s.node("b"), *objects, pod)
    assert any(risk.why.startswith("Its only ready replica") for risk in risks(gxsim.check(cluster)))


def test_only_the_short_resource_is_named():
    nodes = [k8s.node("a", memory="16Gi"), k8s.node("b", memory="2Gi")]
    [risk] = risks(gxsim.lose(k8s.snapshot(*nodes, *app("a", memory="8Gi")), "a", advise=False))
    assert ("memory" in risk.why, "cpu" in risk.why.lower()) == (True, False)


def test_a_storage_pool_is_explained_by_its_copies(tmp_path):
    pool = operator_clusters.ceph_pool(replicated={"size": 2}, parameters={"min_size": "2"})
    case = operator_clusters.load(tmp_path, *operator_clusters.osds(), *operator_clusters.ceph_client(), pool)
    codes = [reason_codes(risk) for risk in risks(gxsim.lose(case, "a", advise=False))]
    assert any(ReasonCode.POOL_NEEDS_ALL_COPIES in found for found in codes)


@pytest.mark.parametrize(("on", "is_down_already"), [("ab", True), ("aab", False)])
def test_a_lost_quorum_counts_the_members_that_were_down_before(on, is_down_already):
    members = k8s.running(k8s.stateful_set("shop/zk", 3, pod_spec={"affinity": k8s.anti_affinity("zk")}), on)
    nodes = [k8s.node("a"), k8s.node("b")]
    group = {"name": "zk", "namespace": "shop", "podSelector": {"app": "zk"}}
    objects = [*k8s.snapshot(*nodes, *members), k8s.document("Model", consensusGroups=[group])]
    codes = [code for risk in risks(gxsim.lose(objects, "a", advise=False)) for code in reason_codes(risk)]
    assert (ReasonCode.MEMBERS_FAIL in codes, ReasonCode.MEMBERS_DOWN_ALREADY in codes) == (True, is_down_already)
