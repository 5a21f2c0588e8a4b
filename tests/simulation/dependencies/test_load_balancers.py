"""A LoadBalancer Service is down for external clients while no eligible node can serve it."""

import math

import pytest

import gxsim
from gxsim.analysis.fit.placement.place import place_case
from gxsim.analysis.inputs.case import resolve_case
from gxsim.commands.inputs.snapshot.anonymise import anonymise_snapshot
from gxsim.errors import ScenarioError
from gxsim.loader.objects.announcements import TARGET_TYPE
from gxsim.model.k8s.load_balancer import EXCLUDE_FROM_LOAD_BALANCERS
from gxsim.model.k8s.snapshot_header import SnapshotHeader
from gxsim.simulation.dependencies.load_balancers import (
    find_eligible_nodes,
    find_restricted_load_balancers,
    get_announcement,
)
from gxsim.simulation.dependencies.outages import find_outages
from gxsim.simulation.reasons import ReasonCode
from tests.support import builders as b
from tests.support.cases.startup import app

pytestmark = pytest.mark.usefixtures("findings_without_fixes")

NODES = [
    b.node("edge", labels={"role": "edge"}),
    b.node("excluded", labels={EXCLUDE_FROM_LOAD_BALANCERS: ""}),
    b.node("worker"),
]
EDGE = {"matchLabels": {"role": "edge"}}


def proxy(on=("edge",), policy="Local", annotations=None, **spec):
    metadata = {"annotations": annotations or {}}
    service = b.service("web/proxy", type="LoadBalancer", externalTrafficPolicy=policy, metadata=metadata, **spec)
    return [*app("web/proxy", on)[:-1], service]


def speaker(version="v0.14.8", args=(), **pod_spec):
    containers = [b.container(image=f"quay.io/metallb/speaker:{version}", args=list(args))]
    return b.running(b.daemon_set("metallb/speaker", containers=containers, pod_spec=pod_spec), ["edge"])


def advertisement(**spec):
    return b.resource("L2Advertisement", "metallb/lan", "metallb.io/v1beta1", spec=spec)


def cilium(**spec):
    return b.resource("CiliumL2AnnouncementPolicy", "lan", "cilium.io/v2alpha1", spec={"loadBalancerIPs": True} | spec)


def eligible(tmp_path, objects):
    state = place_case(resolve_case(b.write_list(tmp_path / "cluster.json", objects))).state
    (service,) = state.cluster.services
    return find_eligible_nodes(state, get_announcement(state, service)).tolist()


ALL, NOT_EXCLUDED, ONLY_EDGE = [True, True, True], [True, False, True], [True, False, False]
ELIGIBLE = [
    (proxy(), NOT_EXCLUDED),
    (proxy(annotations={TARGET_TYPE: "ip"}), ALL),
    (proxy(loadBalancerClass="example.com/other"), ALL),
    ([*proxy(), *speaker()], NOT_EXCLUDED),
    ([*proxy(), *speaker(args=["--ignore-exclude-lb"])], ALL),
    ([*proxy(), *speaker(nodeSelector={"role": "edge"})], ONLY_EDGE),
    ([*proxy(), *speaker(), advertisement(nodeSelectors=[EDGE])], ONLY_EDGE),
    ([*proxy(), *speaker(), advertisement(nodeSelectors=[EDGE], serviceSelectors=[EDGE])], NOT_EXCLUDED),
    ([*proxy(), cilium()], ALL),
    ([*proxy(), cilium(nodeSelector=EDGE)], ONLY_EDGE),
    ([*proxy(), cilium(nodeSelector=EDGE, serviceSelector=EDGE)], NOT_EXCLUDED),
]


@pytest.mark.slow_variations
@pytest.mark.parametrize(("objects", "expected"), ELIGIBLE)
def test_eligible_nodes_also_in_an_anonymised_snapshot(tmp_path, objects, expected):
    snapshot = b.snapshot(*NODES, *objects)
    assert eligible(tmp_path, snapshot) == expected
    assert sum(eligible(tmp_path, anonymise_snapshot(snapshot, SnapshotHeader()).objects)) == sum(expected)


def test_services_with_different_announcements_keep_their_own_nodes(tmp_path):
    classes = {"web/first": {}, "web/other": {"loadBalancerClass": "example.com/other"}, "web/second": {}}
    services = [b.service(name, type="LoadBalancer", **spec) for name, spec in classes.items()]
    state = place_case(resolve_case(b.write_list(tmp_path / "cluster.json", b.snapshot(*NODES, *services)))).state
    restricted = {item.service.key: item.eligible.tolist() for item in find_restricted_load_balancers(state)}
    assert restricted == {"web/first": NOT_EXCLUDED, "web/second": NOT_EXCLUDED}


def test_old_metallb_ignores_the_label_and_other_pools_do_not_count(tmp_path):
    assert eligible(tmp_path, b.snapshot(*NODES, *proxy(), *speaker("v0.13.12"))) == ALL
    pooled = proxy(annotations={"metallb.io/ip-allocated-from-pool": "public"})
    other = b.with_metadata(advertisement(ipAddressPools=["private"]), name="private")
    public = advertisement(ipAddressPools=["public"], nodeSelectors=[EDGE])
    assert eligible(tmp_path, b.snapshot(*NODES, *pooled, *speaker(), other, public)) == ONLY_EDGE


def test_a_malformed_selector_is_located(tmp_path):
    with pytest.raises(ScenarioError, match="nodeSelectors"):
        eligible(tmp_path, b.snapshot(*NODES, *proxy(), *speaker(), advertisement(nodeSelectors=["edge"])))


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("objects", "expected"),
    [
        (proxy(["edge", "worker"]), None),
        (proxy(["edge", "excluded"], "Cluster"), None),
        ([*proxy(["edge", "worker"]), *speaker(), advertisement(nodeSelectors=[EDGE])], (True, math.inf)),
        ([*proxy(["worker"], "Cluster"), *speaker(), advertisement(nodeSelectors=[EDGE])], (True, math.inf)),
        ([*proxy(["edge", "worker"], "Cluster"), cilium()], None),
        ([*proxy(["edge", "worker"]), cilium()], (False, pytest.approx(45, abs=15))),  # until each node has a pod
    ],
)
def test_node_failure_and_the_screen_of_survive_agree(tmp_path, objects, expected):
    path = b.write_list(tmp_path / "cluster.json", b.snapshot(*NODES, *objects))
    outages = find_outages(gxsim.lose(path, "edge", advise=False).health, include_at_risk=True)
    assert next(((outage.is_certain, outage.downtime_s) for outage in outages), None) == expected
    weak_nodes = [row["object"] for row in gxsim.check(path).findings.rows() if row["rule"] == "node-loss"]
    assert any("edge" in name for name in weak_nodes) == bool(expected and expected[0])


def test_pods_that_move_to_excluded_nodes_are_the_cause(tmp_path):
    path = b.write_list(tmp_path / "cluster.json", b.snapshot(*NODES[:2], *proxy(), *speaker()))
    for result in (gxsim.lose(path, "edge", advise=False), gxsim.drain(path, "edge", advise=False, with_range=False)):
        (impact,) = (impact for impact in result.impacts if impact.name == "web/proxy")
        assert (impact.reason.code, impact.downtime_s) == (ReasonCode.NO_ELIGIBLE_ENDPOINT, math.inf)


def test_a_cilium_address_may_not_follow_its_pod(tmp_path):
    path = b.write_list(tmp_path / "cluster.json", b.snapshot(*NODES, *proxy(), cilium()))
    (impact,) = gxsim.lose(path, "edge", advise=False).impacts
    assert (impact.reason.code, impact.downtime_range_s[1]) == (ReasonCode.ANNOUNCED_WITHOUT_ENDPOINT, math.inf)


@pytest.mark.slow
def test_check_reports_an_address_that_metallb_cannot_announce(tmp_path):
    path = b.write_list(tmp_path / "cluster.json", b.snapshot(*NODES, *proxy(["excluded"]), *speaker()))
    errors = [finding for finding in gxsim.check(path).all_findings if finding.severity == "error"]
    assert [(error.rule, error.why.code) for error in errors] == [("no-endpoint", ReasonCode.NO_ELIGIBLE_ENDPOINT)]


def test_a_load_balancer_that_could_never_serve_is_not_the_assumed_kind(tmp_path):
    path = b.write_list(tmp_path / "cluster.json", b.snapshot(*NODES, *proxy(["excluded"])))
    assert find_outages(gxsim.lose(path, "edge", advise=False).health, include_preexisting=True) == []
