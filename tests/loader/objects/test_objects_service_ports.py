"""Named target ports: a pod is an endpoint of a Service only if its containers have one of the ports."""

import json
from pathlib import Path

import pytest

import gxsim
from gxsim.kube.decode.pods import decode_pod_template
from gxsim.loader.objects.objects import parse_service
from gxsim.model.base.notes import NO_EFFECT
from tests.support.cases.shop import none_s
from tests.support.cases.web_app import IMAGE, container, node, web_deployment, web_pod

HTTP, DNS = {"name": "http", "containerPort": 8080}, {"name": "dns", "containerPort": 53, "protocol": "UDP"}


def web(*target_ports: int | str, **spec: object) -> dict:
    ports = [{"name": f"p{index}", "port": 80 + index, "targetPort": p} for index, p in enumerate(target_ports)]
    metadata = {"name": "web", "namespace": "shop", "uid": "service"}
    return {
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": metadata,
        "spec": {"selector": {"app": "web"}, "ports": ports, **spec},
    }


@pytest.mark.parametrize(
    ("spec", "reached"),
    [
        (web("http"), True),
        (web("web"), False),
        (web("web", "http"), True),
        (web("web", 9090), True),
        (web("dns"), False),  # over TCP
        (web("metrics"), True),  # of a sidecar
        (web("setup"), False),  # of an init container that ends
        (web("web", clusterIP="None"), True),
        (web(), True),
    ],
    ids=["its name", "no such name", "one of two", "a number", "protocol", "sidecar", "init", "headless", "no ports"],
)
def test_a_pod_is_an_endpoint_if_it_has_one_of_the_ports(spec: dict, reached: bool) -> None:
    """TestGetEndpointPorts and FindPort in kubernetes staging/src/k8s.io/endpointslice/utils.go."""
    sidecar = {"name": "proxy", "restartPolicy": "Always", "ports": [{"name": "metrics", "containerPort": 9090}]}
    setup = {"name": "setup", "ports": [{"name": "setup", "containerPort": 1}]}
    containers = [{**container(IMAGE), "ports": [HTTP, DNS]}]
    template = decode_pod_template(
        "shop", {"labels": {"app": "web"}}, {"containers": containers, "initContainers": [sidecar, setup]}
    )
    assert parse_service(spec).reaches(template) is reached


def snapshot(tmp_path: Path, *services: dict, ports: list[dict], injected: list[dict] | None = None) -> Path:
    """Two pods of web on a, whose container has *ports*; admission adds a proxy with the *injected* ones."""
    live = web_deployment(replicas=2)
    live["metadata"] |= {"uid": "web"}
    live["spec"]["template"]["spec"]["containers"] = [{**container(IMAGE), "ports": ports}]
    pods = [web_pod(1, "a"), web_pod(2, "a")]
    for one in pods:
        one["spec"]["containers"] = [{**container(IMAGE), "ports": ports}]
        if injected:
            one["spec"]["containers"].append({**container("proxy:1"), "name": "proxy", "ports": injected})
    file = tmp_path / "cluster.json"
    items = [node("a"), node("b"), live, *pods, *services]
    file.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    return file


@pytest.mark.slow
def test_a_manifest_that_renames_the_port_takes_the_service_down(tmp_path: Path) -> None:
    live = snapshot(tmp_path, web("http"), ports=[HTTP])
    manifest = web_deployment(replicas=2)
    manifest["spec"]["template"]["spec"]["containers"] = [{**container(IMAGE), "ports": [{**HTTP, "name": "web"}]}]
    file = tmp_path / "web.json"
    file.write_text(json.dumps(manifest))
    assert gxsim.lose(live, "b", duration_s=600).taken_down == ()
    after = gxsim.lose([live, file], "b", duration_s=600)
    assert (after.is_outage, after.taken_down) == (True, ("shop/web",))


def test_a_port_that_no_pod_has_is_named(tmp_path: Path) -> None:
    answer = gxsim.lose(snapshot(tmp_path, web("http", "metrics"), ports=[HTTP]), "b", duration_s=600)
    notes = [(one.subject, one.reason) for one in answer.beginning.notes if one.category == NO_EFFECT]
    assert notes == [("port 81 of Service shop/web", "none of its pods has a TCP port named metrics")]
    assert not answer.is_outage


def test_new_pods_have_the_ports_of_the_containers_that_admission_adds(tmp_path: Path) -> None:
    live = snapshot(tmp_path, web("proxy"), ports=[], injected=[{"name": "proxy", "containerPort": 15001}])
    away_s = none_s(gxsim.lose(live, "a", duration_s=3600))["shop/web"]
    assert away_s < 60  # until the new pods run on b
