"""K3s ServiceLB: one DaemonSet per LoadBalancer Service, which binds the Service's ports on every node.

See newDaemonSet in k3s pkg/cloudprovider/servicelb.go. A snapshot already has these DaemonSets. This module updates
them for changed Services and creates them for new ones, so that a port conflict shows as Pending pods.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any

from gxsim.kube.apiserver.admission_context import object_name, object_namespace
from gxsim.kube.apiserver.default_values import DEFAULTS
from gxsim.kube.apiserver.kinds import Identity
from gxsim.loader.files.documents import Document
from gxsim.loader.objects.objects import READ_ERRORS
from gxsim.loader.objects.precedence import is_from_server
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.k8s.node import K3S_ARGUMENTS
from gxsim.util.nested_fields import text_at

Object = Mapping[str, Any]
Applied = dict[Identity, tuple[Document, dict[str, Any]]]
NAMESPACE = "kube-system"
PREFIX = "svclb-"
SERVICE_LABELS = ("svccontroller.k3s.cattle.io/svcnamespace", "svccontroller.k3s.cattle.io/svcname")  # on its pods
ENABLE_LABEL = "svccontroller.k3s.cattle.io/enablelb"  # if any node has this label, only nodes with "true" are used
TOLERATIONS = (
    {"key": "node-role.kubernetes.io/master", "operator": "Exists", "effect": "NoSchedule"},
    {"key": "node-role.kubernetes.io/control-plane", "operator": "Exists", "effect": "NoSchedule"},
    {"key": "CriticalAddonsOnly", "operator": "Exists"},
)


def service_of_lb_pod(labels: Mapping[str, str]) -> tuple[str, str] | None:
    """Return the namespace and name of the Service that a ServiceLB pod with *labels* serves, or None."""
    namespace, name = map(labels.get, SERVICE_LABELS)
    return (namespace, name) if namespace and name else None


def sync_service_lb(applied: Applied, replaced: Applied) -> None:
    """Update the ServiceLB DaemonSets in *applied* to match their Services' ports.

    If a Service is no longer a LoadBalancer, its DaemonSet and pods are deleted. The old versions of updated DaemonSets
    are added to *replaced*. See EnsureLoadBalancer and EnsureLoadBalancerDeleted in K3s.
    """
    gone = set[tuple[str, str]]()
    for key in [key for key in applied if key[1] == "DaemonSet"]:
        old = applied[key][1]
        served = _service_key(old)
        if served is None or ("", "Service", *served) not in applied:
            continue
        document, service = applied["", "Service", *served]
        with suppress(*READ_ERRORS):  # a malformed object is reported when it is parsed
            if not _is_default_load_balancer(service):
                gone.add(served)
            elif (new := _with_ports(old, service)) is not None:
                replaced.setdefault(key, applied[key])
                applied[key] = document, new
    for key in [key for key, (_, obj) in applied.items() if gone and _service_key(obj) in gone]:
        del applied[key]


def _service_key(obj: Object) -> tuple[str, str] | None:
    """Return the namespace and name of the Service if *obj* is a ServiceLB DaemonSet or pod, otherwise None."""
    if obj["kind"] in ("DaemonSet", "Pod") and object_name(obj).startswith(PREFIX):
        with suppress(*READ_ERRORS):
            return service_of_lb_pod(
                (obj["spec"]["template"] if obj["kind"] == "DaemonSet" else obj)["metadata"]["labels"]
            )
    return None


def _with_ports(daemon_set: Object, service: Object) -> dict[str, Any] | None:
    """Return *daemon_set* with one container per port of *service*, or None if it matches or declares no ports."""
    template = daemon_set["spec"]["template"]
    old = template["spec"]["containers"]
    new = [{**_container(port), "image": old[0]["image"]} for port in service["spec"]["ports"]]
    before, after = (
        {(port.get("hostPort"), _protocol(port)) for container in containers for port in container.get("ports") or ()}
        for containers in (old, new)
    )
    if not before or before == after:
        return None
    template = {**template, "spec": {**template["spec"], "containers": new}}
    return {**daemon_set, "spec": {**daemon_set["spec"], "template": template}}


def create_service_lb_daemon_sets(objects: Sequence[Object]) -> Iterator[tuple[int, dict[str, Any], Note]]:
    """Yield the index in *objects*, a new DaemonSet and a note for each LoadBalancer Service that needs one on K3s."""
    nodes = [obj for obj in objects if obj["kind"] == "Node"]
    services = [i for i, obj in enumerate(objects) if obj["kind"] == "Service" and _is_default_load_balancer(obj)]
    if not services or not any(_is_k3s(node) for node in nodes) or _is_disabled(nodes):
        return
    present = [obj for obj in objects if obj["kind"] in ("DaemonSet", "Pod") and object_name(obj).startswith(PREFIX)]
    new = [index for index in services if not any(_serves(obj, objects[index]) for obj in present)]
    if not present and any(_is_live_load_balancer(objects[index]) for index in new):
        return  # another controller serves them, such as MetalLB
    labelled = any(ENABLE_LABEL in (node["metadata"].get("labels") or {}) for node in nodes)
    first = {object_name(objects[index]): index for index in reversed(new)}  # first index of each Service name
    for index in new:
        service = objects[index]
        daemon_set = _daemon_set(service, labelled=labelled, is_second=first[object_name(service)] != index)
        place = f"Service {object_namespace(service)}/{object_name(service)}"
        reason = f"created by K3s ServiceLB, which binds the ports of {place} on every node"
        yield (
            index,
            daemon_set,
            Note(category=ASSUMED, subject=f"DaemonSet {NAMESPACE}/{object_name(daemon_set)}", reason=reason),
        )


def _serves(obj: Object, service: Object) -> bool:
    """Return True if the ServiceLB DaemonSet or pod *obj* belongs to *service*, by labels or else by name."""
    if served := _service_key(obj):
        return served == (object_namespace(service), object_name(service))
    return object_name(obj).startswith(f"{PREFIX}{object_name(service)}-")


def _is_live_load_balancer(service: Object) -> bool:
    """Return True if *service* is already a LoadBalancer in its cluster. A newly converted one has an empty status."""
    return is_from_server(service) and (service.get("status") or {}).get("loadBalancer") != {}


def _is_default_load_balancer(service: Object) -> bool:
    spec = service.get("spec") or {}
    return spec.get("type") == "LoadBalancer" and not spec.get("loadBalancerClass")


def _is_k3s(node: Object) -> bool:
    return "+k3s" in text_at(node, "status", "nodeInfo", "kubeletVersion")


def _is_disabled(nodes: Iterable[Object]) -> bool:
    """Return True if a K3s server was started with ``--disable=servicelb``."""
    arguments = ((node["metadata"].get("annotations") or {}).get(K3S_ARGUMENTS) or "" for node in nodes)
    return any("servicelb" in text for text in arguments)


def _daemon_set(service: Object, *, labelled: bool, is_second: bool) -> dict[str, Any]:
    """Build the DaemonSet for *service*. *is_second* means that an earlier Service has the same name.

    If any node is *labelled* for ServiceLB, the pods run only on enabled nodes.
    """
    name = f"{PREFIX}{object_name(service)}-{object_namespace(service) if is_second else 'new'}"
    labels = {"app": name, **dict(zip(SERVICE_LABELS, (object_namespace(service), object_name(service)), strict=True))}
    spec: dict[str, Any] = {
        "priorityClassName": "system-node-critical",  # DefaultLBPriorityClassName in k3s pkg/cloudprovider
        "tolerations": list(TOLERATIONS),
        "containers": [_container(port) for port in service["spec"].get("ports") or ()],
    }
    if labelled:
        spec["nodeSelector"] = {ENABLE_LABEL: "true"}
    return {
        "apiVersion": "apps/v1",
        "kind": "DaemonSet",
        "metadata": {"name": name, "namespace": NAMESPACE},
        "spec": {
            "selector": {"matchLabels": {"app": name}},
            "template": {"metadata": {"labels": labels}, "spec": spec},
        },
    }


def _protocol(port: Object) -> str:
    return str(port.get("protocol") or DEFAULTS["ServicePort"]["protocol"])


def _container(port: Object) -> dict[str, Any]:
    number, protocol = port["port"], _protocol(port)
    ports = [{"containerPort": number, "hostPort": number, "protocol": protocol}]
    return {"name": f"lb-{protocol.lower()}-{number}", "image": "rancher/klipper-lb", "ports": ports}
