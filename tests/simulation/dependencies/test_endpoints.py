"""The Endpoints and EndpointSlices of a selectorless Service determine its pods."""

import json
from pathlib import Path
from typing import Any

import numpy as np
import pytest

import gxsim
from gxsim.analysis.base.runs.runner import RunSpec, SimulationStart, node_stop_fault, simulate_failures
from gxsim.analysis.inputs.case import resolve_case
from gxsim.analysis.questions.drain.drain import drain
from gxsim.commands.failures.lose.result import LossAnswer
from gxsim.commands.failures.survive.survive import survive
from gxsim.errors import ScenarioError
from gxsim.kube.state import ClusterState
from gxsim.kube.state.selection import service_pod_mask
from gxsim.loader.objects.objects import assemble_cluster
from gxsim.model.base.notes import UNKNOWN
from gxsim.model.k8s.cluster import Service
from gxsim.simulation.dependencies.endpoints import service_series
from gxsim.traffic.topology.endpoints import EMPTY, SILENT, service_endpoints
from tests.support.api_objects import api_objects
from tests.support.cases.shop import NODES, deployment, none_s
from tests.support.messages import Like

Object = dict[str, Any]
DATABASE = """\
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db, namespace: shop, uid: s-db}
spec:
  replicas: 2
  serviceName: db
  selector: {matchLabels: {app: db}}
  template: {metadata: {labels: {app: db}}, spec: {containers: [{name: main, image: a:1}]}}
""" + "".join(
    f"""\
---
apiVersion: v1
kind: Pod
metadata:
  name: db-{number}
  namespace: shop
  uid: p-db-{number}
  labels: {{app: db, statefulset.kubernetes.io/pod-name: db-{number}}}
  ownerReferences: [{{apiVersion: apps/v1, kind: StatefulSet, name: db, uid: s-db, controller: true}}]
spec: {{nodeName: node-{number}, containers: [{{name: main, image: a:1}}]}}
status: {{phase: Running, podIP: 10.1.0.{number}, conditions: [{{type: Ready, status: "True"}}]}}
"""
    for number in (0, 1)
)
SERVICE = "---\n{apiVersion: v1, kind: Service, metadata: {name: db, namespace: shop}, spec: {ports: [{port: 5432}]}}\n"
SHOP = NODES + DATABASE + SERVICE + deployment("web", [0, 1, 2])


def pod(name: str) -> Object:
    return {"kind": "Pod", "namespace": "shop", "name": name}


def endpoints(*addresses: Object, name: str = "db", **metadata: Any) -> Object:
    metadata = {"name": name, "namespace": "shop", "uid": f"e-{name}"} | metadata
    return {"apiVersion": "v1", "kind": "Endpoints", "metadata": metadata, "subsets": [{"addresses": list(addresses)}]}


def endpoint_slice(*found: Object, name: str = "db-1", service: str = "db", **labels: str) -> Object:
    labels = {"kubernetes.io/service-name": service} | labels
    metadata = {"name": name, "namespace": "shop", "uid": f"e-{name}", "labels": labels}
    return {
        "apiVersion": "discovery.k8s.io/v1",
        "kind": "EndpointSlice",
        "metadata": metadata,
        "endpoints": list(found),
    }


def lose(folder: Path, target: str, *objects: Object, shop: str = SHOP, hours: float | None = 1) -> LossAnswer:
    """The loss of *target* for some hours in the shop with *objects* beside it."""
    (folder / "shop.yaml").write_text(shop + "".join(f"---\n{json.dumps(one)}\n" for one in objects))
    return gxsim.lose(folder / "shop.yaml", target, duration_s=None if hours is None else 3600 * hours)


def read(*objects: Object, selector: str = "") -> Service:
    """The Service of the database with *objects* beside it."""
    spec = {"selector": {"app": selector}} if selector else {}
    service = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "db", "namespace": "shop"}, "spec": spec}
    pods = [
        {
            "apiVersion": "v1",
            "kind": "Pod",
            "metadata": {"name": f"db-{number}", "namespace": "shop", "uid": f"p-{number}"},
            "spec": {"containers": []},
            "status": {"phase": "Running", "podIP": f"10.1.0.{number}", "podIPs": [{"ip": f"fd00::{number}"}]},
        }
        for number in (0, 1)
    ]
    return assemble_cluster([service, *pods, *objects]).services[0]


def unknown(answer: LossAnswer) -> list[str]:
    """The Services whose pods are unknown."""
    notes = (note for note in answer.beginning.notes if note.category == UNKNOWN and "shop/db" in note.subject)
    return [note.subject.replace("EndpointSlice of", "Service") for note in notes]


# ---- what is read ---------------------------------------------------------------------------------------------------


def test_an_endpoint_is_the_pod_that_it_refers_to_or_whose_address_it_has() -> None:
    assert read(endpoints({"ip": "10.9.9.9", "targetRef": pod("db-1")})).endpoints == ("shop/db-1",)
    assert read(endpoints({"ip": "10.1.0.0"})).endpoints == ("shop/db-0",)
    assert read(endpoint_slice({"addresses": ["fd00::1"]})).endpoints == ("shop/db-1",)


def test_slices_of_both_families_are_one_set_of_pods() -> None:
    four = endpoint_slice({"addresses": ["10.1.0.0"], "targetRef": pod("db-0")})
    six = endpoint_slice({"addresses": ["fd00::0"], "targetRef": pod("db-0")}, {"addresses": ["fd00::1"]}, name="db-2")
    assert read(four, six).endpoints == ("shop/db-0", "shop/db-1")


def test_an_endpoint_that_is_not_ready_gets_no_traffic() -> None:
    late = {"addresses": ["10.1.0.0"], "conditions": {"ready": False}}
    assert read(endpoint_slice(late, {"addresses": ["10.1.0.1"], "conditions": {}})).endpoints == ("shop/db-1",)


def test_changed_endpoints_count_more_than_the_copy_of_the_old_ones() -> None:
    copy = {"endpointslice.kubernetes.io/managed-by": "endpointslicemirroring-controller.k8s.io"}
    old = endpoint_slice({"addresses": ["10.1.0.0"]}, **copy)
    assert read(old, endpoints({"ip": "10.1.0.1"})).endpoints == ("shop/db-1",)
    assert read(old).endpoints == ("shop/db-0",)


def test_a_selector_counts_more_than_written_endpoints() -> None:
    service = read(endpoints({"ip": "10.1.0.0"}), selector="db")
    assert service.selector is not None
    assert service.endpoints is None


def test_a_service_is_known_to_have_no_endpoints_where_others_are_in_the_input() -> None:
    assert read().endpoints is None
    assert read(endpoints(name="other")).endpoints == ()


# ---- what it means --------------------------------------------------------------------------------------------------


@pytest.mark.slow
def test_the_only_endpoint_is_away_until_its_pod_is_back(tmp_path: Path) -> None:
    answer = lose(tmp_path, "node-0", endpoints({"ip": "10.1.0.0", "targetRef": pod("db-0")}))
    assert none_s(answer) == {"shop/db": pytest.approx(3600, abs=60)}
    assert str(answer.lost[0].why) == Like("...endpoints ... another pod...")
    assert not answer.lost_workloads
    assert not none_s(lose(tmp_path, "node-1", endpoints({"ip": "10.1.0.0", "targetRef": pod("db-0")})))


@pytest.mark.slow
def test_a_written_endpoint_answers_when_its_program_has_started_up(tmp_path: Path) -> None:
    """The database was ready 200 s after its start; nothing withdraws its endpoint while it starts again."""
    shown = 'status: {phase: Running, startTime: "2026-01-01T00:00:00Z", podIP: 10.1.0.0, conditions: [{type: Ready, '
    shown += (
        'status: "True", lastTransitionTime: "2026-01-01T00:03:20Z"}], containerStatuses: [{name: main, ready: true, '
    )
    shown += 'restartCount: 0, state: {running: {startedAt: "2026-01-01T00:00:00Z"}}}]}'
    ready = 'status: {phase: Running, podIP: 10.1.0.0, conditions: [{type: Ready, status: "True"}]}'
    slow = SHOP.replace(ready, shown)
    endpoint = endpoints({"ip": "10.1.0.0"})
    assert none_s(lose(tmp_path, "node-0", endpoint, shop=slow, hours=0.5)) == {"shop/db": pytest.approx(2000, abs=5)}


def test_no_pod_that_fails_as_well_could_take_over(tmp_path: Path) -> None:
    answer = lose(tmp_path, "sts/db", endpoints({"ip": "10.1.0.0"}))
    assert [str(row.why) for row in answer.lost] == ["all its pods fail"]


def test_the_leader_of_a_deployment_is_back_with_the_pod_that_takes_its_place(tmp_path: Path) -> None:
    shop = NODES + deployment("leader", [1], service=False) + SERVICE
    answer = lose(tmp_path, "node-1", endpoints({"ip": "10.9.0.1", "targetRef": pod("leader-abc-0")}), shop=shop)
    assert none_s(answer) == {"shop/db": pytest.approx(335, abs=20)}


def test_a_service_can_be_named_by_its_endpoints(tmp_path: Path) -> None:
    assert list(none_s(lose(tmp_path, "svc/db", endpoints({"ip": "10.1.0.0"})))) == ["shop/db"]
    with pytest.raises(ScenarioError, match="the Service has no selector"):
        lose(tmp_path, "svc/db")


@pytest.mark.slow
def test_every_command_knows_the_pods(tmp_path: Path) -> None:
    lose(tmp_path, "node-0", endpoints({"ip": "10.1.0.0"}))
    case = resolve_case(tmp_path / "shop.yaml")
    assert drain(case, ["node-0"]).services.columns["service"] == ["shop/db"]
    losses = {
        row["lost"]: row["longest_outage_service"] for row in survive(case, sizes=(1,), score=False).matrix.rows()
    }
    assert losses == {"node-0": "shop/db", "node-1": "", "node-2": ""}


@pytest.mark.slow
def test_no_controller_withdraws_a_dead_endpoint_before_its_pod_is_deleted(tmp_path: Path) -> None:
    patient = "tolerations: [{operator: Exists, effect: NoExecute, tolerationSeconds: 300}], containers: [{name: main"
    lose(tmp_path, "node-0", endpoints({"ip": "10.1.0.0"}), shop=SHOP.replace("containers: [{name: main", patient))
    start = SimulationStart(resolve_case(tmp_path / "shop.yaml"))
    future = next(
        simulate_failures(start, (), [RunSpec(faults=(node_stop_fault(["node-0"], 10.0, None),), horizon_s=600.0)])
    )
    service = next(one for one in future.state.cluster.services if one.name == "db")
    found = service_endpoints(future.timeline, service)
    assert found.count.tolist() == [1, 1, 0]
    assert found.target[:, 0].tolist() == [0, SILENT, EMPTY]
    assert found.times_s[2] > 300


@pytest.mark.slow
def test_nothing_in_the_cluster_takes_an_outside_endpoint_away(tmp_path: Path) -> None:
    outside = lose(tmp_path, "node-0", endpoints({"ip": "192.0.2.1"}))
    assert "shop/db" not in outside.services.columns["service"]
    assert not unknown(outside)
    both = lose(tmp_path, "node-0", endpoints({"ip": "192.0.2.1"}, {"ip": "10.1.0.0"}))
    assert not none_s(both)
    row = next(row for row in both.services.rows() if row["service"] == "shop/db")
    assert (row["answering_at_start"], row["fewest_answering"]) == (2, 1)


def test_a_service_whose_endpoints_are_not_in_the_input_keeps_none(tmp_path: Path) -> None:
    external = {
        "metadata": {"name": "out", "namespace": "shop"},
        "spec": {"type": "ExternalName", "externalName": "a.b"},
    }
    servers = {"metadata": {"name": "kubernetes", "namespace": "default"}, "spec": {"ports": [{"port": 443}]}}
    answer = lose(tmp_path, "node-0", *({"apiVersion": "v1", "kind": "Service"} | one for one in (external, servers)))
    assert unknown(answer) == ["Service shop/db"]
    assert any("EndpointSlice" in note.missing for note in answer.beginning.notes)
    assert (len(answer.services), answer.lost) == (1, [])


def test_endpoints_whose_pods_are_not_in_the_input_are_unknown(tmp_path: Path) -> None:
    assert unknown(lose(tmp_path, "node-0", endpoints({"ip": "10.9.9.9", "targetRef": pod("gone")}))) == [
        "Service shop/db"
    ]


@pytest.mark.slow
def test_a_manifest_of_the_service_keeps_the_endpoints_of_the_snapshot(tmp_path: Path) -> None:
    metadata = {"name": "db", "namespace": "shop", "uid": "v-db"}
    live = {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": {"ports": [{"port": 1}]}}
    shop = NODES + DATABASE + f"---\n{json.dumps(live)}\n"
    lose(tmp_path, "node-0", endpoints({"ip": "10.1.0.0"}), shop=shop)
    (tmp_path / "service.yaml").write_text(SERVICE)
    answer = gxsim.lose([tmp_path / "shop.yaml", tmp_path / "service.yaml"], "node-0", duration_s=3600)
    assert list(none_s(answer)) == ["shop/db"]


def test_an_exported_state_keeps_the_endpoints(tmp_path: Path) -> None:
    lose(tmp_path, "node-0", endpoints({"ip": "10.1.0.0"}, {"ip": "192.0.2.1"}))
    state = ClusterState(resolve_case(tmp_path / "shop.yaml").cluster)
    again = assemble_cluster(api_objects(state, 0.0, 1_767_225_600.0)["items"])
    service = next(one for one in again.services if one.name == "db")
    assert (service.endpoints, service.outside_endpoints) == (("shop/db-0",), ("192.0.2.1",))
    assert np.count_nonzero(service_pod_mask(state, service)) <= 1


def test_a_service_that_publishes_unready_addresses_keeps_a_dead_one_until_its_pod_is_gone(tmp_path: Path) -> None:
    """Source: podToEndpoint in kubernetes staging/src/k8s.io/endpointslice/utils.go."""
    web = deployment("web", [0, 1])
    peers = SERVICE.replace("name: db", "name: peers").replace(
        "spec: {", "spec: {publishNotReadyAddresses: true, selector: {app: web}, "
    )
    (tmp_path / "shop.yaml").write_text(NODES + web + peers)
    start = SimulationStart(resolve_case(tmp_path / "shop.yaml"))
    future = next(
        simulate_failures(start, (), [RunSpec(faults=(node_stop_fault(["node-0"], 10.0, None),), horizon_s=200.0)])
    )
    assert {one.name: int(one.undetected[-1]) for one in service_series(future.timeline)} == {
        "shop/web": 0,
        "shop/peers": 1,
    }
    counts = {
        service.name: service_endpoints(future.timeline, service).count[-1] for service in future.state.cluster.services
    }
    assert counts == {"web": 1, "peers": 2}
