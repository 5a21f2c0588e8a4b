"""Validate pods, pod templates and the top-level fields of their spec."""

from gxsim.kube.apiserver.field_errors import (
    FieldErrors,
    Object,
    duplicate,
    each_invalid,
    invalid,
    not_negative,
    one_of,
    required,
    required_one_of,
    well_formed,
)
from gxsim.kube.apiserver.syntax import ADDRESS_TEXT, dns_label, dns_subdomain, is_ip_address, qualified_name
from gxsim.kube.apiserver.validation.containers import containers_violations
from gxsim.kube.apiserver.validation.metadata import annotation_violations, label_violations
from gxsim.kube.apiserver.validation.resources import pod_resource_violations
from gxsim.kube.apiserver.validation.scheduling import scheduling_violations
from gxsim.kube.apiserver.validation.security import pod_security_violations
from gxsim.kube.apiserver.validation.volumes import volumes_violations

_RESTART = ("Always", "OnFailure", "Never")
_DNS = ("ClusterFirstWithHostNet", "ClusterFirst", "Default", "None")
_MAX_DEADLINE_S = 2**31 - 1


def pod_violations(obj: Object) -> FieldErrors:
    """Yield the validation errors of a Pod."""
    yield from pod_spec_violations("spec", obj.get("spec") or {})


def template_violations(path: str, template: Object) -> FieldErrors:
    """Yield the validation errors of a pod template."""
    metadata = template.get("metadata") or {}
    # The API server omits "metadata" from these two paths.
    yield from label_violations(f"{path}.labels", metadata.get("labels"))
    yield from annotation_violations(f"{path}.annotations", metadata.get("annotations"))
    yield from pod_spec_violations(f"{path}.spec", template.get("spec") or {})


def pod_spec_violations(path: str, spec: Object) -> FieldErrors:
    """Yield the validation errors of a pod spec."""
    yield from volumes_violations(path, spec)
    yield from containers_violations(path, spec)
    if spec.get("resources"):
        yield from pod_resource_violations(f"{path}.resources", spec)
    yield from required_one_of(f"{path}.restartPolicy", spec.get("restartPolicy"), _RESTART)
    yield from _dns_violations(path, spec)
    yield from scheduling_violations(path, spec)
    yield from pod_security_violations(path, spec)
    yield from _naming_violations(path, spec)
    yield from not_negative(f"{path}.terminationGracePeriodSeconds", spec.get("terminationGracePeriodSeconds"))
    deadline = spec.get("activeDeadlineSeconds")
    if deadline is not None and not 1 <= deadline <= _MAX_DEADLINE_S:
        detail = f"must be between 1 and {_MAX_DEADLINE_S}, inclusive"
        yield invalid(f"{path}.activeDeadlineSeconds", deadline, detail)
    yield from one_of(f"{path}.preemptionPolicy", spec.get("preemptionPolicy"), ("PreemptLowerPriority", "Never"))
    if spec.get("os") is not None:
        yield from required_one_of(f"{path}.os.name", spec["os"].get("name"), ("linux", "windows"))
    yield from _gate_violations(path, spec)


def _dns_violations(path: str, spec: Object) -> FieldErrors:
    policy = spec.get("dnsPolicy")
    yield from required_one_of(f"{path}.dnsPolicy", policy, _DNS)
    config = spec.get("dnsConfig")
    if policy == "None":
        if config is None:
            yield required(f"{path}.dnsConfig", "must provide `dnsConfig` when `dnsPolicy` is None")
        elif not config.get("nameservers"):
            detail = "must provide at least one DNS nameserver when `dnsPolicy` is None"
            yield required(f"{path}.dnsConfig.nameservers", detail)


def _naming_violations(path: str, spec: Object) -> FieldErrors:
    """Yield the errors of a pod's hostname, subdomain and hostAliases, and of the names that it refers to."""
    for field in ("hostname", "subdomain"):
        yield from well_formed(f"{path}.{field}", spec.get(field), dns_label)
    for field in ("serviceAccountName", "runtimeClassName", "priorityClassName"):
        yield from well_formed(f"{path}.{field}", spec.get(field), dns_subdomain)
    yield from well_formed(f"{path}.schedulerName", spec.get("schedulerName"), qualified_name)
    for index, alias in enumerate(spec.get("hostAliases") or ()):
        address = alias.get("ip") or ""
        if not is_ip_address(address):
            yield invalid(f"{path}.hostAliases[{index}].ip", address, ADDRESS_TEXT)


def _gate_violations(path: str, spec: Object) -> FieldErrors:
    """Yield an error for each invalid or duplicate name in a pod's ``schedulingGates``."""
    seen: set[str] = set()
    for index, gate in enumerate(spec.get("schedulingGates") or ()):
        name = gate.get("name") or ""
        yield from each_invalid(f"{path}.schedulingGates[{index}].name", name, qualified_name(name))
        if name in seen:
            yield duplicate(f"{path}.schedulingGates[{index}]", name)
        seen.add(name)
