"""Recorded and published connections, and those that the conformance tests of ClusterNetworkPolicy expect."""

import re
from collections.abc import Iterator
from typing import Any

import pytest

from gxsim.commands.studies.validate.conformance import validate
from gxsim.kube.netpol.connections import get_network_policies
from gxsim.kube.netpol.peers import input_pod_peer
from gxsim.loader.apply.manifests import build_cluster
from gxsim.loader.files.documents import Document
from tests.support.paths import SHARED, TESTS

pytestmark = pytest.mark.every_case

Object = dict[str, Any]

TRUTH = TESTS / "truth" / "network_policy"
LISTS = SHARED / "truth/connectivity"
CASES = dict(case.split("\n", 1) for case in (TRUTH / "conformance.txt").read_text().split("\ncase ")[1:])
KEYS = {"name": "kubernetes.io/metadata.name", "os": "kubernetes.io/os", "house": "house"}
PORTS = [{"name": "web", "containerPort": 80}, {"name": "dns", "containerPort": 53, "protocol": "UDP"}]


@pytest.mark.slow
@pytest.mark.parametrize("folder", ["directed", "services", "fabric", "random"])
def test_all_recorded_connections_and_endpoints_agree(folder: str) -> None:
    (family,) = validate(TRUTH / folder)
    assert (family.name, family.worst) == ("network policy", ())


@pytest.mark.slow
@pytest.mark.skipif(not LISTS.exists(), reason="the published lists are not beside this checkout")
def test_all_published_lists_of_connections_agree() -> None:
    (family,) = validate(LISTS)
    assert (family.name, family.recordings, family.worst) == ("connectivity", 31, ())


def selector(text: str) -> Object:
    terms = (re.split("(!?=)", term) for term in text.split("&") if term != "*")
    operators = {"=": "In", "!=": "NotIn"}
    return {
        "matchExpressions": [{"key": KEYS[k], "operator": operators[o], "values": v.split("|")} for k, o, v in terms]
    }


def peer(text: str) -> Object:
    if "@" in text:
        field, value = text.split("@")
        return {field: selector(value) if field == "nodes" else value.split("|")}
    namespaces, _, pods = text.partition(":")
    if not pods:
        return {"namespaces": selector(namespaces)}
    return {"pods": {"namespaceSelector": selector(namespaces), "podSelector": selector(pods)}}


def protocol(text: str) -> Object:
    name, port = text.split("/")
    if name == "named":
        return {"destinationNamedPort": port}
    start, _, end = port.partition("-")
    return {
        name: {"destinationPort": {"range": {"start": int(start), "end": int(end)}} if end else {"number": int(port)}}
    }


def rule(text: str, field: str, kind: str) -> Object:
    action, peers, *ports = text.split()
    if kind == "NetworkPolicy":
        return {field: [{"namespaceSelector": selector(one)} for one in peers.split(",")]}
    return {"action": action, field: [*map(peer, peers.split(","))], "protocols": [*map(protocol, ports)] or None}


def obj(version: str, kind: str, metadata: Object, **fields: Any) -> Object:
    return {"apiVersion": version, "kind": kind, "metadata": metadata, **fields}


def policies(lines: list[str]) -> list[Object]:
    result: list[Object] = []
    for line in lines:
        first, _, rest = line.strip().partition(" ")
        name, (second, _, third) = f"policy-{len(result)}", rest.partition(" ")
        if first == "NetworkPolicy":
            metadata = {"name": name, "namespace": second}
            result.append(obj("networking.k8s.io/v1", first, metadata, spec={"podSelector": selector(third)}))
        elif first in ("Admin", "Baseline"):
            spec = {"tier": first, "priority": int(second), "subject": peer(third)}
            result.append(obj("policy.networking.k8s.io/v1alpha2", "ClusterNetworkPolicy", {"name": name}, spec=spec))
        elif first in ("ingress", "egress"):
            field = "from" if first == "ingress" else "to"
            result[-1]["spec"][first] = [rule(text, field, result[-1]["kind"]) for text in rest.split("; ")]
    return result


def houses(lines: list[str]) -> Iterator[Object]:
    """The node, the namespaces and their pods."""
    yield obj("v1", "Node", {"name": "node", "labels": {KEYS["os"]: "linux", "kubernetes.io/hostname": "node"}})
    for number, house in enumerate("gshrf", 1):
        label = "other" if f"label {house} house=other" in lines else house
        yield obj("v1", "Namespace", {"name": house, "labels": {"house": label}})
        for index in (0, 1):
            metadata = {"name": f"{house}{index}", "namespace": house, "labels": {"house": house}}
            spec = {
                "hostNetwork": house == "f",
                "nodeName": "node",
                "containers": [{"name": "c", "image": "x", "ports": PORTS}],
            }
            yield obj("v1", "Pod", metadata, spec=spec, status={"podIP": f"10.244.{number}.{index + 1}"})


@pytest.mark.slow_variations
@pytest.mark.parametrize("case", CASES)
def test_the_connections_of_a_conformance_test_are_as_it_expects(case: str) -> None:
    for step in CASES[case].split("then\n"):
        lines = step.splitlines()
        cluster = build_cluster([Document(one, case) for one in (*houses(lines), *policies(lines))], strict=True)
        ends = {pod.name: input_pod_peer(pod) for pod in cluster.pods}
        expected = re.findall(r" (\w\d)([>!])(\w\d):(\w+)/(\d+)", step)
        assert expected
        for source, sign, target, name, port in expected:
            verdict = get_network_policies(cluster).verdict(ends[source], ends[target], int(port), name.upper())
            assert (verdict.allowed, verdict.is_certain) == (sign == ">", True), (source, target, port, verdict.why)
