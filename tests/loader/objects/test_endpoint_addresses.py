"""The address of a Service without a selector stands for the pod that listens there."""

import pytest

import gxsim
from tests.support import builders as b

ADDRESS = "192.0.2.7"


@pytest.mark.parametrize(
    ("host_network", "port", "is_listener"), [(False, 9100, True), (True, 5432, True), (True, 9100, False)]
)
def test_only_a_pod_on_the_host_network_must_declare_the_port(host_network, port, is_listener):
    pod = b.pod("shop/pg", "a", containers=[b.container(ports=[{"containerPort": port}])], hostNetwork=host_network)
    pod["status"]["podIP"] = ADDRESS
    subset = {"addresses": [{"ip": ADDRESS}], "ports": [{"port": 5432}]}
    objects = [pod, b.service("shop/db", 5432, selector=None), b.resource("Endpoints", "shop/db", subsets=[subset])]
    [service] = gxsim.load(b.snapshot(b.node("a"), b.node("b", cpu="2"), *objects)).cluster.services
    expected = (("shop/pg",), (), ()) if is_listener else ((), (ADDRESS,), ("a",))
    assert (service.endpoints, service.outside_endpoints, service.endpoint_nodes) == expected
