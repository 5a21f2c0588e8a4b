"""Validate containers: their names, images, ports, environment, mounts, probes and hooks."""

from collections.abc import Sequence

from gxsim.kube.apiserver.field_errors import (
    FieldErrors,
    Object,
    duplicate,
    each_invalid,
    forbidden,
    invalid,
    not_found,
    not_negative,
    not_supported,
    one_of,
    required,
    required_fields,
    required_one_of,
    required_well_formed,
    well_formed,
)
from gxsim.kube.apiserver.syntax import config_key, dns_label, port_name, port_number, relative_path, variable_name
from gxsim.kube.apiserver.validation.resources import container_resource_violations
from gxsim.kube.apiserver.validation.security import container_security_violations

PROTOCOLS = ("SCTP", "TCP", "UDP")
_PULL_POLICIES = ("Always", "IfNotPresent", "Never")
_RESTART_POLICIES = ("Always", "Never", "OnFailure")
_MESSAGE_POLICIES = ("FallbackToLogsOnError", "File")
_PROBES = ("livenessProbe", "readinessProbe", "startupProbe")
_HANDLERS = ("exec", "httpGet", "tcpSocket", "grpc")
_PROBE_NUMBERS = ("initialDelaySeconds", "timeoutSeconds", "periodSeconds", "successThreshold", "failureThreshold")
_VALUE_SOURCES = ("fieldRef", "resourceFieldRef", "configMapKeyRef", "secretKeyRef", "fileKeyRef")
_FIELD_PATHS = frozenset(
    {
        "metadata.name",
        "metadata.namespace",
        "metadata.uid",
        "spec.nodeName",
        "spec.serviceAccountName",
        "status.hostIP",
        "status.hostIPs",
        "status.podIP",
        "status.podIPs",
    }
)
_RESOURCE_FIELDS = tuple(
    sorted(f"{part}.{name}" for part in ("limits", "requests") for name in ("cpu", "ephemeral-storage", "memory"))
)


def containers_violations(path: str, spec: Object) -> FieldErrors:
    """Yield the validation errors of a pod spec's containers and init containers."""
    containers, init_containers = spec.get("containers") or [], spec.get("initContainers") or []
    volumes = [volume.get("name") for volume in spec.get("volumes") or ()]
    claims = [claim.get("name") for claim in spec.get("resourceClaims") or ()]
    if not containers:
        yield required(f"{path}.containers")
    seen: set[str] = set()
    for index, container in enumerate(containers):
        field_path = f"{path}.containers[{index}]"
        yield from _container_violations(field_path, container, spec, volumes=volumes, claims=claims)
        yield from _name_violations(field_path, container.get("name") or "", seen)
    yield from _host_port_violations(f"{path}.containers", containers)
    for index, container in enumerate(init_containers):
        field_path = f"{path}.initContainers[{index}]"
        yield from _container_violations(field_path, container, spec, volumes=volumes, claims=claims)
        yield from _name_violations(field_path, container.get("name") or "", seen)
        if container.get("restartPolicy") != "Always":
            for field in ("lifecycle", *_PROBES):
                if container.get(field) is not None:
                    detail = "may not be set for init containers without restartPolicy=Always"
                    yield forbidden(f"{field_path}.{field}", detail)


def _name_violations(path: str, name: str, seen: set[str]) -> FieldErrors:
    """Yield the errors of a container *name*, and add it to the names *seen* so far."""
    if not name:
        yield required(f"{path}.name")
    elif name in seen:
        yield duplicate(f"{path}.name", name)
    else:
        yield from each_invalid(f"{path}.name", name, dns_label(name))
        seen.add(name)


def _container_violations(
    path: str, container: Object, spec: Object, *, volumes: Sequence[str], claims: list[str]
) -> FieldErrors:
    """Yield the errors of one container. *volumes* and *claims* name the pod's volumes and resource claims."""
    yield from required_fields(path, container, "image")
    yield from required_one_of(f"{path}.imagePullPolicy", container.get("imagePullPolicy"), _PULL_POLICIES)
    yield from one_of(f"{path}.restartPolicy", container.get("restartPolicy"), _RESTART_POLICIES)
    yield from one_of(f"{path}.terminationMessagePolicy", container.get("terminationMessagePolicy"), _MESSAGE_POLICIES)
    yield from _port_violations(f"{path}.ports", container.get("ports") or (), host=bool(spec.get("hostNetwork")))
    for index, variable in enumerate(container.get("env") or ()):
        yield from _variable_violations(f"{path}.env[{index}]", variable)
    for index, source in enumerate(container.get("envFrom") or ()):
        yield from _env_from_violations(f"{path}.envFrom[{index}]", source)
    yield from _mount_violations(f"{path}.volumeMounts", container.get("volumeMounts") or (), volumes)
    for field in _PROBES:
        if container.get(field) is not None:
            yield from _probe_violations(f"{path}.{field}", container[field], field)
    for hook in ("postStart", "preStop"):
        handler = (container.get("lifecycle") or {}).get(hook)
        if handler is not None:
            yield from _handler_violations(f"{path}.lifecycle.{hook}", handler, (*_HANDLERS[:3], "sleep"))
    yield from container_resource_violations(f"{path}.resources", container.get("resources") or {}, claims)
    yield from container_security_violations(path, container, spec)


def _port_violations(path: str, ports: Sequence[Object], *, host: bool) -> FieldErrors:
    """Yield the errors of a container's *ports*. *host* means that the pod uses ``hostNetwork``."""
    names: set[str] = set()
    for index, port in enumerate(ports):
        field_path, name = f"{path}[{index}]", port.get("name")
        if name:
            problems = port_name(name)
            yield from each_invalid(f"{field_path}.name", name, problems)
            if not problems and name in names:
                yield duplicate(f"{field_path}.name", name)
            names.add(name)
        number, host_number = port.get("containerPort") or 0, port.get("hostPort") or 0
        yield from required_well_formed(f"{field_path}.containerPort", number, port_number)
        yield from well_formed(f"{field_path}.hostPort", host_number, port_number)
        # A template may omit the host port, which is defaulted when the pod is created.
        if host and host_number and number != host_number:
            detail = "must match `containerPort` when `hostNetwork` is true"
            yield invalid(f"{field_path}.hostPort", host_number, detail)
        yield from required_one_of(f"{field_path}.protocol", port.get("protocol"), PROTOCOLS)


def _host_port_violations(path: str, containers: Sequence[Object]) -> FieldErrors:
    """Yield an error for each hostPort that *containers* use again with the same protocol and host IP."""
    taken: set[str] = set()
    for index, container in enumerate(containers):
        for position, port in enumerate(container.get("ports") or ()):
            if not port.get("hostPort"):
                continue
            key = f"{port.get('protocol')}/{port.get('hostIP') or ''}/{port['hostPort']}"
            if key in taken:
                yield duplicate(f"{path}[{index}].ports[{position}].hostPort", key)
            taken.add(key)


def _variable_violations(path: str, variable: Object) -> FieldErrors:
    """Yield the errors of one entry of a container's ``env``."""
    yield from required_well_formed(f"{path}.name", variable.get("name"), variable_name)
    source = variable.get("valueFrom")
    if source is None:
        return
    sources = [field for field in _VALUE_SOURCES if source.get(field) is not None]
    for field in sources:
        yield from _source_violations(f"{path}.valueFrom.{field}", field, source[field])
    if not sources:
        expected = "`fieldRef`, `resourceFieldRef`, `configMapKeyRef` or `secretKeyRef`"
        yield invalid(f"{path}.valueFrom", "", f"must specify one of: {expected}")
    elif variable.get("value"):
        yield invalid(f"{path}.valueFrom", "", "may not be specified when `value` is not empty")
    elif len(sources) > 1:
        yield invalid(f"{path}.valueFrom", "", "may not have more than one field specified at a time")


def _source_violations(path: str, kind: str, source: Object) -> FieldErrors:
    """Yield the errors of an environment variable's ``valueFrom`` source of type *kind*."""
    if kind == "fieldRef":
        yield from field_path_violations(path, source.get("fieldPath") or "")
    elif kind == "resourceFieldRef":
        resource = source.get("resource") or ""
        if not resource:
            yield required(f"{path}.resource")
        elif resource not in _RESOURCE_FIELDS and "hugepages-" not in resource:
            yield not_supported(f"{path}.resource", resource, _RESOURCE_FIELDS)
    else:
        yield from required_fields(path, source, "name")
        yield from required_well_formed(f"{path}.key", source.get("key"), config_key)


def field_path_violations(path: str, field: str) -> FieldErrors:
    """Yield an error if the downward API does not support the pod *field*."""
    subscripted = field.endswith("']") and field.startswith(("metadata.annotations['", "metadata.labels['"))
    if not field:
        yield required(f"{path}.fieldPath")
    elif field in ("metadata.annotations", "metadata.labels"):
        yield not_supported(f"{path}.fieldPath", field, sorted(_FIELD_PATHS))
    elif field not in _FIELD_PATHS and not subscripted:
        detail = f"error converting fieldPath: field label not supported: {field}"
        yield invalid(f"{path}.fieldPath", field, detail)


def _env_from_violations(path: str, source: Object) -> FieldErrors:
    sources = [field for field in ("configMapRef", "secretRef") if source.get(field) is not None]
    yield from well_formed(f"{path}.prefix", source.get("prefix"), variable_name)
    for field in sources:
        yield from required_fields(f"{path}.{field}", source[field], "name")
    if not sources:
        yield invalid(path, "", "must specify one of: `configMapRef` or `secretRef`")
    elif len(sources) > 1:
        yield invalid(path, "", "may not have more than one field specified at a time")


def _mount_violations(path: str, mounts: Sequence[Object], volumes: Sequence[str]) -> FieldErrors:
    """Yield the errors of a container's volume *mounts*. *volumes* holds the names of the pod's volumes."""
    mount_paths: set[str] = set()
    for index, mount in enumerate(mounts):
        field_path, name, target = f"{path}[{index}]", mount.get("name") or "", mount.get("mountPath") or ""
        yield from required_fields(field_path, mount, "name")
        if name not in volumes:
            yield not_found(f"{field_path}.name", name)
        yield from required_fields(field_path, mount, "mountPath")
        if target in mount_paths:
            yield invalid(f"{field_path}.mountPath", target, "must be unique")
        mount_paths.add(target)
        for field in ("subPath", "subPathExpr"):
            yield from well_formed(f"{field_path}.{field}", mount.get(field), relative_path)
        if mount.get("subPath") and mount.get("subPathExpr"):
            detail = "subPathExpr and subPath are mutually exclusive"
            yield invalid(f"{field_path}.subPathExpr", mount["subPathExpr"], detail)


def _probe_violations(path: str, probe: Object, kind: str) -> FieldErrors:
    """Yield the errors of a *probe*. *kind* is its field name, such as ``readinessProbe``."""
    yield from _handler_violations(path, probe, _HANDLERS)
    for field in _PROBE_NUMBERS:
        yield from not_negative(f"{path}.{field}", probe.get(field))
    grace = probe.get("terminationGracePeriodSeconds")
    if kind == "readinessProbe":
        if grace is not None:
            yield invalid(f"{path}.terminationGracePeriodSeconds", grace, "must not be set for readinessProbes")
        return
    if grace is not None and grace <= 0:
        yield invalid(f"{path}.terminationGracePeriodSeconds", grace, "must be greater than 0")
    if probe.get("successThreshold") != 1:
        yield invalid(f"{path}.successThreshold", probe.get("successThreshold"), "must be 1")


def _handler_violations(path: str, handler: Object, kinds: Sequence[str]) -> FieldErrors:
    """Yield the errors of a probe or lifecycle hook, which must have exactly one of the action *kinds*."""
    types = [kind for kind in kinds if handler.get(kind) is not None]
    if not types:
        yield required(path, "must specify a handler type")
    for kind in types[1:]:
        yield forbidden(f"{path}.{kind}", "may not specify more than 1 handler type")
    for kind in types[:1]:
        field_path, action = f"{path}.{kind}", handler[kind]
        if kind == "exec":
            yield from required_fields(field_path, action, "command")
        if kind == "httpGet":
            yield from required_fields(field_path, action, "path")
            yield from required_one_of(f"{field_path}.scheme", action.get("scheme"), ("HTTP", "HTTPS"))
        if kind in ("httpGet", "tcpSocket", "grpc"):
            yield from target_port_violations(f"{field_path}.port", action.get("port"))


def target_port_violations(path: str, port: int | str | None) -> FieldErrors:
    """Yield the validation errors of a port number or name."""
    if isinstance(port, str):
        yield from each_invalid(path, port, port_name(port))
    else:
        yield from each_invalid(path, port or 0, port_number(port or 0))
