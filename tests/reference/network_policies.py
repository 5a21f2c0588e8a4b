"""One connection under network policies, from the documentation of their APIs: plain objects, one loop after another.

An end is a Pod, a Node or an IP address. All addresses are known, and no two policies of a tier have one priority.
"""

from ipaddress import ip_address, ip_network
from typing import Any

Object = dict[str, Any]
End = Object | str


def allowed(objects: list[Object], source: End, target: End, port: int, protocol: str) -> bool:
    """Whether *source* can connect to this *port* of *target*; *objects* are Namespaces, Nodes and policies."""
    source, target = _as_seen(objects, source), _as_seen(objects, target)
    if _is(source, "Pod") and source is target:
        return True
    if _is(source, "Node") and _is(target, "Pod") and target["spec"].get("nodeName") == source["metadata"]["name"]:
        return True
    connection = target, port, protocol
    return _side(objects, "egress", source, target, connection) and _side(
        objects, "ingress", target, source, connection
    )


def _is(end: End, kind: str) -> bool:
    return isinstance(end, dict) and end["kind"] == kind


def _as_seen(objects: list[Object], end: Any) -> Any:
    if _is(end, "Pod") and end["spec"].get("hostNetwork"):
        return next(obj for obj in objects if _is(obj, "Node") and obj["metadata"]["name"] == end["spec"]["nodeName"])
    return end


def _side(objects: list[Object], direction: str, pod: Any, peer: Any, connection: Any) -> bool:
    if not _is(pod, "Pod"):
        return True
    action = _tier(objects, "Admin", direction, pod, peer, connection)
    if action != "Pass":
        return action != "Deny"
    is_isolated = False
    for policy in objects:
        if policy["kind"] != "NetworkPolicy" or policy["metadata"]["namespace"] != pod["metadata"]["namespace"]:
            continue
        spec = policy["spec"]
        types = spec.get("policyTypes") or (["Ingress", "Egress"] if spec.get("egress") else ["Ingress"])
        if direction.capitalize() not in types or not _selects(spec["podSelector"], _labels(pod)):
            continue
        is_isolated = True
        for rule in spec.get(direction) or []:
            peers, ports = rule.get("from") or rule.get("to"), rule.get("ports")
            has_peer = not peers or any(_is_peer(objects, policy, entry, peer) for entry in peers)
            if has_peer and (not ports or any(_is_port(entry, *connection) for entry in ports)):
                return True
    return not is_isolated and _tier(objects, "Baseline", direction, pod, peer, connection) != "Deny"


def _tier(objects: list[Object], tier: str, direction: str, pod: Object, peer: Any, connection: Any) -> str:
    """The action of the first rule that matches; Pass where none does."""
    earlier_kind = {"Admin": "AdminNetworkPolicy", "Baseline": "BaselineAdminNetworkPolicy"}[tier]
    specs = [o["spec"] for o in objects if o["kind"] == earlier_kind or o.get("spec", {}).get("tier") == tier]
    for spec in sorted(specs, key=lambda spec: spec.get("priority", 0)):
        for rule in spec.get(direction, []) if _is_tier_peer(objects, spec["subject"], pod) else []:
            ports = rule.get("protocols") or rule.get("ports")
            has_peer = any(_is_tier_peer(objects, entry, peer) for entry in rule.get("from") or rule["to"])
            if has_peer and (not ports or any(_is_tier_port(entry, *connection) for entry in ports)):
                return str(rule["action"])
    return "Pass"


def _labels(obj: Object) -> dict[str, str]:
    return obj["metadata"].get("labels") or {}


def _namespace_labels(objects: list[Object], pod: Object) -> dict[str, str]:
    name = pod["metadata"]["namespace"]
    namespace = next(obj for obj in objects if obj["kind"] == "Namespace" and obj["metadata"]["name"] == name)
    return _labels(namespace) | {"kubernetes.io/metadata.name": name}


def _selects(selector: Object, labels: dict[str, str]) -> bool:
    results = [labels.get(key) == value for key, value in selector.get("matchLabels", {}).items()]
    for expression in selector.get("matchExpressions", []):
        has_key, has_value = expression["key"] in labels, labels.get(expression["key"]) in expression.get("values", [])
        by_operator = {"In": has_value, "NotIn": not has_value, "Exists": has_key, "DoesNotExist": not has_key}
        results.append(by_operator[expression["operator"]])
    return all(results)


def _is_in(end: Any, cidr: str) -> bool:
    if not isinstance(end, str):
        end = end["status"]["podIP"] if _is(end, "Pod") else end["status"]["addresses"][0]["address"]
    return ip_address(end) in ip_network(cidr)


def _is_peer(objects: list[Object], policy: Object, entry: Object, end: Any) -> bool:
    if block := entry.get("ipBlock"):
        return _is_in(end, block["cidr"]) and not any(_is_in(end, cidr) for cidr in block.get("except", []))
    if not _is(end, "Pod") or not _selects(entry.get("podSelector", {}), _labels(end)):
        return False
    if "namespaceSelector" in entry:
        return _selects(entry["namespaceSelector"], _namespace_labels(objects, end))
    return bool(end["metadata"]["namespace"] == policy["metadata"]["namespace"])


def _is_tier_peer(objects: list[Object], entry: Object, end: Any) -> bool:
    if "networks" in entry:
        return any(_is_in(end, cidr) for cidr in entry["networks"])
    if "nodes" in entry:
        return _is(end, "Node") and _selects(entry["nodes"], _labels(end))
    if not _is(end, "Pod"):
        return False
    if "namespaces" in entry:
        return _selects(entry["namespaces"], _namespace_labels(objects, end))
    namespaces, pods = entry["pods"]["namespaceSelector"], entry["pods"]["podSelector"]
    return _selects(namespaces, _namespace_labels(objects, end)) and _selects(pods, _labels(end))


def _has_name(target: Any, port: int, protocol: str, name: str) -> bool:
    containers = target["spec"]["containers"] if _is(target, "Pod") else []
    ports = [entry for container in containers for entry in container.get("ports", [])]
    return any((p.get("name"), p["containerPort"], p.get("protocol", "TCP")) == (name, port, protocol) for p in ports)


def _is_port(entry: Object, target: Any, port: int, protocol: str) -> bool:
    if entry.get("protocol", "TCP") != protocol:
        return False
    if isinstance(entry.get("port"), str):
        return _has_name(target, port, protocol, entry["port"])
    return "port" not in entry or entry["port"] <= port <= entry.get("endPort", entry["port"])


def _is_tier_port(entry: Object, target: Any, port: int, protocol: str) -> bool:
    ((field, value),) = entry.items()
    if field in ("destinationNamedPort", "namedPort"):
        return _has_name(target, port, protocol, value)
    if field in ("portNumber", "portRange"):
        return value["protocol"] == protocol and value.get("start", value.get("port")) <= port <= value.get(
            "end", value.get("port")
        )
    given = value["destinationPort"]
    is_port = given["number"] == port if "number" in given else given["range"]["start"] <= port <= given["range"]["end"]
    return field.upper() == protocol and is_port
