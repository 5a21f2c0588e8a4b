"""Clients that are pinned to one Fabric peer get a Service over all peers of its organisation."""

import pytest

import gxsim
from gxsim.analysis.base.fix_table import Label, list_fixes
from gxsim.analysis.fit.placement.place import place_case
from gxsim.analysis.fixes.edits.revisions import apply_changes
from gxsim.analysis.fixes.remediation.shared_service import list_equivalent_members, plan_shared_service
from gxsim.errors import ScenarioError
from gxsim.simulation.dependencies.build import get_graph
from tests.support import builders as b

BASE = [b.node("n1", cpu="2"), b.node("n2", cpu="4"), b.node("n3", cpu="8"), b.storage_class("local")]
ADDRESS = "peer0.fabric.svc.cluster.local:7051"


def peer(name, organisation="Org1MSP", image="hyperledger/fabric-peer:2.5", org_label=None):
    labels = {"app": "peer", "org": org_label or organisation, "peer": name}
    env = [{"name": "CORE_PEER_LOCALMSPID", "value": organisation}]
    mounts = [{"name": "data", "mountPath": "/var/hyperledger/production"}]
    workload = b.stateful_set(
        f"fabric/{name}",
        1,
        labels=labels,
        storage=b.pvc_spec(storageClassName="local"),
        containers=[b.container(image=image, env=env, volumeMounts=mounts)],
        pod_spec={"affinity": b.anti_affinity("peer")},
    )
    return [workload, b.service(f"fabric/{name}", 7051, selector={"peer": name})]


def client(address=ADDRESS, *, by_config_map=False):
    settings = {"env": [{"name": "PEER_ENDPOINT", "value": address}]}
    config = b.resource("ConfigMap", "shop/api", data={"PEER_ENDPOINT": address, "OTHER": "private"})
    if by_config_map:
        settings = {"envFrom": [{"configMapRef": {"name": "api"}}]}
    apart = {"affinity": b.anti_affinity("api")}
    return [
        b.deployment("shop/api", 2, containers=[b.container(**settings)], pod_spec=apart),
        b.service("shop/api"),
        config,
    ]


def plan(*objects):
    placed = place_case(gxsim.load([*BASE, *objects]))
    [member] = placed.state.cluster.find_workloads("fabric/peer0")
    return plan_shared_service(member, placed.state.cluster, get_graph(placed.state, placed.case.model))


def documents(shared):
    return [document for file in shared.stage.files for document in file.documents]


def test_the_service_selects_the_peers_of_one_organisation():
    service, patch = documents(plan(*peer("peer0"), *peer("peer1"), *peer("other", "Org2MSP"), *client()))
    assert service["spec"]["selector"] == {"app": "peer", "org": "Org1MSP"}
    [container] = patch["spec"]["template"]["spec"]["containers"]
    assert container["env"] == [{"name": "PEER_ENDPOINT", "value": "org1msp-gateway.fabric.svc.cluster.local:7051"}]


def test_a_peer_of_another_organisation_is_no_substitute():
    cluster = gxsim.load([*BASE, *peer("peer0"), *peer("peer1"), *peer("other", "Org2MSP")]).cluster
    [member] = cluster.find_workloads("fabric/peer0")
    assert [item.name for item in list_equivalent_members(member, cluster)] == ["peer0", "peer1"]


def test_a_config_map_gets_only_the_new_address():
    _, patch = documents(plan(*peer("peer0"), *peer("peer1"), *client(by_config_map=True)))
    assert patch["data"] == {"PEER_ENDPOINT": "org1msp-gateway.fabric.svc.cluster.local:7051"}


@pytest.mark.parametrize(
    "objects",
    [
        pytest.param([*peer("peer0"), *peer("peer1", "Org2MSP"), *client()], id="another organisation"),
        pytest.param([*peer("peer0", image="a:1"), *peer("peer1", image="a:1"), *client()], id="unknown software"),
        pytest.param([*peer("peer0"), *peer("peer1")], id="no client"),
        pytest.param([*peer("peer0"), *peer("peer1"), *client(f"grpcs://me:secret@{ADDRESS}")], id="a credential"),
        pytest.param(
            [*peer("peer0"), *peer("peer1"), *peer("other", "Org2MSP", org_label="Org1MSP"), *client()],
            id="no labels of their own",
        ),
    ],
)
def test_there_is_none(objects):
    assert plan(*objects) is None


def test_the_dependencies_in_the_model_follow_the_service():
    needs = b.document("Model", needs=[{"from": "Deployment/api", "to": "Service/peer0"}])
    case = gxsim.load([*BASE, *peer("peer0"), *peer("peer1"), *client(), needs])
    [need] = apply_changes(case, {"changes": "shared-service=fabric/peer0"}).model.needs
    assert (need.namespace, need.to) == ("fabric", "Service/org1msp-gateway")
    with pytest.raises(ScenarioError, match="expected one of several Fabric peers"):
        apply_changes(case, {"changes": "shared-service=shop/api"})


@pytest.mark.slow
@pytest.mark.parametrize("declared", [[], [{"from": "Deployment/api", "to": "Service/peer0"}]])
def test_the_trial_measures_the_clients(declared):
    needs = b.document("Model", needs=declared)
    result = gxsim.survive([*BASE, *peer("peer0"), *peer("peer1"), *client(), needs], sizes=1, advise=True, score=False)
    [fix] = [fix for fix in list_fixes(result.fixes) if fix.label is Label.FIX]
    assert [change.value for change in fix.changes] == ["shared-service=fabric/peer0"]
    assert (fix.findings[0].before, fix.findings[0].after) == (float("inf"), 0.0)
