"""Validate NetworkPolicies and Ingresses."""

from collections.abc import Sequence

from gxsim.kube.apiserver.field_errors import (
    FieldErrors,
    Object,
    each_invalid,
    forbidden,
    invalid,
    not_supported,
    one_of,
    required,
    required_well_formed,
    well_formed,
)
from gxsim.kube.apiserver.syntax import (
    NETWORK_TEXT,
    dns_label,
    dns_subdomain,
    is_ip_address,
    parse_cidr,
    port_name,
    port_number,
    wildcard_subdomain,
)
from gxsim.kube.apiserver.validation.containers import target_port_violations
from gxsim.kube.apiserver.validation.metadata import selector_violations

_PROTOCOLS = ("TCP", "UDP", "SCTP")
_POLICY_TYPES = ("Ingress", "Egress")
_PATH_TYPES = ("Exact", "ImplementationSpecific", "Prefix")
_PATH_SEQUENCES = ("//", "/./", "/../", "%2f", "%2F")
_PATH_ENDINGS = ("/..", "/.")


def network_policy_violations(obj: Object) -> FieldErrors:
    """Yield the validation errors of a NetworkPolicy."""
    spec = obj.get("spec") or {}
    yield from selector_violations("spec.podSelector", spec.get("podSelector"))
    for direction, peers in (("ingress", "from"), ("egress", "to")):
        for index, rule in enumerate(spec.get(direction) or ()):
            path = f"spec.{direction}[{index}]"
            for position, port in enumerate(rule.get("ports") or ()):
                yield from _policy_port_violations(f"{path}.ports[{position}]", port)
            for position, peer in enumerate(rule.get(peers) or ()):
                yield from _peer_violations(f"{path}.{peers}[{position}]", peer)
    types = spec.get("policyTypes") or []
    if len(types) > len(_POLICY_TYPES):
        yield invalid("spec.policyTypes", types, "may not specify more than two policyTypes")
        return
    for index, name in enumerate(types):
        yield from one_of(f"spec.policyTypes[{index}]", name, _POLICY_TYPES)


def ingress_violations(obj: Object) -> FieldErrors:
    """Yield the validation errors of an Ingress."""
    spec = obj.get("spec") or {}
    backend, rules = spec.get("defaultBackend"), spec.get("rules") or []
    if not rules and backend is None:
        yield invalid("spec", rules, "either `defaultBackend` or `rules` must be specified")
    if backend is not None:
        yield from _backend_violations("spec.defaultBackend", backend)
    for index, rule in enumerate(rules):
        yield from well_formed(f"spec.rules[{index}].host", rule.get("host"), _rule_host_errors)
        if rule.get("http") is not None:
            yield from _paths_violations(f"spec.rules[{index}].http.paths", rule["http"].get("paths") or ())
    for index, entry in enumerate(spec.get("tls") or ()):
        for position, host in enumerate(entry.get("hosts") or ()):
            yield from each_invalid(f"spec.tls[{index}].hosts[{position}]", host, _host_name_errors(host))
        yield from well_formed(f"spec.tls[{index}].secretName", entry.get("secretName"), dns_subdomain)
    yield from well_formed("spec.ingressClassName", spec.get("ingressClassName"), dns_subdomain)


def _policy_port_violations(path: str, port: Object) -> FieldErrors:
    yield from one_of(f"{path}.protocol", port.get("protocol"), _PROTOCOLS)
    number, end = port.get("port"), port.get("endPort")
    if number is not None:
        yield from target_port_violations(f"{path}.port", number)
    if end is None:
        return
    if number is None:
        yield invalid(f"{path}.endPort", end, "may not be specified when `port` is not specified")
    elif isinstance(number, str):
        yield invalid(f"{path}.endPort", end, "may not be specified when `port` is non-numeric")
    else:
        if end < number:
            yield invalid(f"{path}.endPort", number, "must be greater than or equal to `port`")
        yield from each_invalid(f"{path}.endPort", end, port_number(end))


def _peer_violations(path: str, peer: Object) -> FieldErrors:
    selected = [field for field in ("podSelector", "namespaceSelector") if peer.get(field) is not None]
    for field in selected:
        yield from selector_violations(f"{path}.{field}", peer[field])
    block = peer.get("ipBlock")
    if block is not None:
        yield from _block_violations(f"{path}.ipBlock", block)
    if block is None and not selected:
        yield required(path, "must specify a peer")
    elif block is not None and selected:
        yield forbidden(path, "may not specify both ipBlock and another peer")


def _block_violations(path: str, block: Object) -> FieldErrors:
    """Yield the errors of a NetworkPolicy ``ipBlock``."""
    text = block.get("cidr") or ""
    if not text:
        yield required(f"{path}.cidr")
        return
    outer = parse_cidr(text)
    if outer is None:
        yield invalid(f"{path}.cidr", text, NETWORK_TEXT)
        return
    for index, part in enumerate(block.get("except") or ()):
        inner = parse_cidr(part)
        if inner is None:
            yield invalid(f"{path}.except[{index}]", part, NETWORK_TEXT)
        elif inner.network_address not in outer or inner.prefixlen <= outer.prefixlen:
            yield invalid(f"{path}.except[{index}]", part, "must be a strict subset of `cidr`")


def _host_name_errors(host: str) -> list[str]:
    return wildcard_subdomain(host) if "*" in host else dns_subdomain(host)


def _rule_host_errors(host: str) -> list[str]:
    return ["must be a DNS name, not an IP address"] if is_ip_address(host) else _host_name_errors(host)


def _paths_violations(path: str, entries: Sequence[Object]) -> FieldErrors:
    """Yield the errors of the ``http.paths`` *entries* of an Ingress rule."""
    if not entries:
        yield required(path)
    for index, entry in enumerate(entries):
        field_path, value, kind = f"{path}[{index}]", entry.get("path") or "", entry.get("pathType")
        if kind is None:
            yield required(f"{field_path}.pathType", "pathType must be specified")
        elif kind not in _PATH_TYPES:
            yield not_supported(f"{field_path}.pathType", kind, _PATH_TYPES)
        elif kind == "ImplementationSpecific":
            if value and not value.startswith("/"):
                yield invalid(f"{field_path}.path", value, "must be an absolute path")
        else:
            yield from _path_violations(f"{field_path}.path", value)
        yield from _backend_violations(f"{field_path}.backend", entry.get("backend") or {})


def _path_violations(path: str, value: str) -> FieldErrors:
    """Yield the errors of the URL path *value* of an Exact or Prefix Ingress path."""
    if not value.startswith("/"):
        yield invalid(path, value, "must be an absolute path")
    for sequence in _PATH_SEQUENCES:
        if sequence in value:
            yield invalid(path, value, f"must not contain '{sequence}'")
    for ending in _PATH_ENDINGS:
        if value.endswith(ending):
            yield invalid(path, value, f"cannot end with '{ending}'")


def _backend_violations(path: str, backend: Object) -> FieldErrors:
    service, resource = backend.get("service"), backend.get("resource")
    if service is not None and resource is not None:
        yield invalid(path, "", "cannot set both resource and service backends")
    elif service is not None:
        yield from required_well_formed(f"{path}.service.name", service.get("name"), dns_label)
        yield from _backend_port_violations(path, service.get("port") or {})
    elif resource is None:
        yield invalid(path, "", "resource or service backend is required")


def _backend_port_violations(path: str, port: Object) -> FieldErrors:
    name, number = port.get("name"), port.get("number")
    if name and number:
        yield invalid(path, "", "cannot set both port name & port number")
    elif name:
        yield from each_invalid(f"{path}.service.port.name", name, port_name(name))
    elif number:
        yield from each_invalid(f"{path}.service.port.number", number, port_number(number))
    else:
        yield required(path, "port name or number is required")
