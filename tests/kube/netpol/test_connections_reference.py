"""For random policies of all kinds, matrices, ports and verdicts match a slow reference implementation."""

from dataclasses import replace
from itertools import product
from random import Random
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from gxsim.kube.netpol.connections import get_network_policies
from gxsim.kube.netpol.peers import NetworkPeer, external_peer, input_pod_peer, node_peer
from gxsim.loader.apply.manifests import build_cluster
from gxsim.loader.files.documents import Document
from tests.reference.network_policies import allowed

Object = dict[str, Any]

NAMESPACES, PROTOCOLS = ("a", "b"), ("TCP", "TCP", "UDP", "SCTP")
CIDRS = ("0.0.0.0/0", "10.0.0.0/8", "10.1.0.0/24", "10.1.1.0/24", "10.1.0.2/32", "192.168.0.0/16", "8.0.0.0/8", "::/0")
ASKED = [(80, "TCP"), (81, "TCP"), (83, "TCP"), (84, "TCP"), (80, "UDP"), (82, "SCTP")]


class Draws(Random):
    """Parts of random objects."""

    def some(self, make: Any, most: int, least: int = 0) -> list[Any]:
        return [make() for _ in range(self.randint(least, most))]

    def labels(self) -> Object:
        return {key: self.choice(["x", "y", ""]) for key in "km" if self.random() < 0.7}

    def selector(self) -> Object:
        key, operator = self.choice("km"), self.choice(["In", "NotIn", "Exists", "DoesNotExist"])
        expression = {"key": key, "operator": operator} | ({"values": ["x", ""]} if "In" in operator else {})
        return self.choice([{}, {}, {"matchLabels": {key: "x"}}, {"matchExpressions": [expression]}])

    def pod(self, number: int) -> Object:
        node, on_host = number % 2, number == 5
        port = {"name": "web", "containerPort": self.randint(80, 82), "protocol": self.choice(PROTOCOLS)}
        containers = [{"name": "c", "image": "x", "ports": self.some(lambda: port, 1)}]
        return {
            "apiVersion": "v1",
            "kind": "Pod",
            "metadata": {"name": f"p{number}", "namespace": self.choice(NAMESPACES), "labels": self.labels()},
            "spec": {"nodeName": f"n{node}", "hostNetwork": on_host, "containers": containers},
            "status": {"podIP": f"192.168.0.{node + 1}" if on_host else f"10.1.{node}.{number}"},
        }

    def node(self, number: int) -> Object:
        metadata, address = {"name": f"n{number}", "labels": self.labels()}, f"192.168.0.{number + 1}"
        spec, status = {"podCIDR": f"10.1.{number}.0/24"}, {"addresses": [{"type": "InternalIP", "address": address}]}
        return {"apiVersion": "v1", "kind": "Node", "metadata": metadata, "spec": spec, "status": status}

    def peer(self) -> Object:
        pods, namespaces = {"podSelector": self.selector()}, {"namespaceSelector": self.selector()}
        blocks = [{"cidr": self.choice(CIDRS)}, {"cidr": self.choice(CIDRS[:2]), "except": [self.choice(CIDRS[2:5])]}]
        return self.choice([pods, namespaces, pods | namespaces, {"ipBlock": self.choice(blocks)}])

    def port(self) -> Object:
        ports = [{}, {"port": "web"}, {"port": self.randint(80, 82)}, {"port": 81, "endPort": 83}]
        return self.choice(ports) | self.choice([{}, {"protocol": self.choice(PROTOCOLS)}])

    def policy(self, number: int) -> Object:
        spec = {
            "podSelector": self.selector(),
            "policyTypes": self.choice([[], ["Ingress"], ["Egress"], ["Ingress", "Egress"]]),
            "ingress": self.some(lambda: {"from": self.some(self.peer, 2), "ports": self.some(self.port, 2)}, 2),
            "egress": self.some(lambda: {"to": self.some(self.peer, 2), "ports": self.some(self.port, 2)}, 2),
        }
        metadata = {"name": f"np{number}", "namespace": self.choice(NAMESPACES)}
        return {"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": metadata, "spec": spec}

    def subject(self) -> Object:
        pods = {"namespaceSelector": self.selector(), "podSelector": self.selector()}
        return self.choice([{"namespaces": self.selector()}, {"pods": pods}])

    def target(self) -> Object:
        return self.choice([self.subject(), {"nodes": self.selector()}, {"networks": self.sample(CIDRS, 2)}])

    def tier_port(self, *, earlier: bool) -> Object:
        protocol, number, ports = self.choice(PROTOCOLS), self.randint(80, 82), {"start": 81, "end": 83}
        if earlier:
            given = {"protocol": protocol}
            return self.choice(
                [{"namedPort": "web"}, {"portNumber": given | {"port": number}}, {"portRange": given | ports}]
            )
        port = self.choice([{"number": number}, {"range": ports}])
        return self.choice([{"destinationNamedPort": "web"}, {protocol.lower(): {"destinationPort": port}}])

    def tier_policy(self, priority: int) -> Object:
        kind = self.choice(["ClusterNetworkPolicy", "AdminNetworkPolicy" if priority else "BaselineAdminNetworkPolicy"])
        earlier = kind != "ClusterNetworkPolicy"

        def rule(field: str, peer: Any) -> Object:
            ports = self.some(lambda: self.tier_port(earlier=earlier), 2)
            action = self.choice(["Allow" if earlier else "Accept", "Deny", "Pass"][: 3 if priority else 2])
            return {"action": action, field: self.some(peer, 2, 1), "ports" if earlier else "protocols": ports or None}

        spec = {
            "subject": self.subject(),
            "ingress": self.some(lambda: rule("from", self.subject), 3),
            "egress": self.some(lambda: rule("to", self.target), 3),
        }
        spec |= {} if earlier else {"tier": self.choice(["Admin", "Baseline"])}
        spec |= {} if kind.startswith("Baseline") else {"priority": priority}
        version = f"policy.networking.k8s.io/v1alpha{1 if earlier else 2}"
        return {"apiVersion": version, "kind": kind, "metadata": {"name": f"t{9 - priority}"}, "spec": spec}


def random_objects(seed: int) -> list[Object]:
    draws = Draws(seed)
    metadata = [{"name": name, "labels": draws.labels()} for name in NAMESPACES]
    return [
        *({"apiVersion": "v1", "kind": "Namespace", "metadata": own} for own in metadata),
        *map(draws.node, range(2)),
        *map(draws.pod, range(6)),
        *map(draws.policy, range(draws.randint(0, 3))),
        *map(draws.tier_policy, range(draws.randint(0, 4))),
    ]


@pytest.mark.slow
@settings(max_examples=10)
@given(st.integers(0, 2**32))
def test_matrices_and_verdicts_equal_the_slow_evaluator(seed: int) -> None:
    objects = random_objects(seed)
    cluster = build_cluster([Document(obj, "objects") for obj in objects], strict=True)
    policies = get_network_policies(cluster)
    plain: list[Any] = [*objects[2:10], "8.8.8.8"]
    ends = [*map(node_peer, cluster.nodes), *map(input_pod_peer, cluster.pods), external_peer("8.8.8.8")]
    vague = [replace(end, address="", node=end.node if seed % 2 else "") for end in ends]
    for port, protocol in ASKED:
        matrix = policies.matrix(ends, ends, port, protocol)
        least, most = (policies.matrix(vague, vague, port, protocol, certain=certain) for certain in (True, False))
        for pair in product(range(len(ends)), repeat=2):
            expected = allowed(objects, *(plain[row] for row in pair), port, protocol)
            assert matrix[pair] == expected
            assert least[pair] <= expected <= most[pair]  # what is not known makes no answer wrong
            assert answer(policies, *(ends[row] for row in pair), port, protocol) == (expected, expected)
            assert answer(policies, *(vague[row] for row in pair), port, protocol) == (least[pair], most[pair])


def answer(policies: Any, source: NetworkPeer, target: NetworkPeer, port: int, protocol: str) -> tuple[bool, bool]:
    """Whether the verdict allows the connection for certain, and whether it may; the open ports say the same."""
    verdict, ports = policies.verdict(source, target, port, protocol), policies.open_ports(source, target)
    assert ports.allow(port, protocol) == (verdict.allowed if verdict.is_certain else None)
    return verdict.allowed and verdict.is_certain, verdict.allowed
