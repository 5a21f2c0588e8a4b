"""Validate the security contexts of pods and containers. Pod Security admission is in ``pod_security``."""

from gxsim.kube.apiserver.field_errors import FieldErrors, Object, forbidden, invalid, one_of, required, required_one_of

_MAX_ID = 2**31 - 1
_SECCOMP_TYPES = ("Localhost", "RuntimeDefault", "Unconfined")
_LINUX_ONLY = (
    "appArmorProfile",
    "seLinuxOptions",
    "seccompProfile",
    "fsGroup",
    "fsGroupChangePolicy",
    "sysctls",
    "shareProcessNamespace",
    "runAsUser",
    "runAsGroup",
    "supplementalGroups",
    "capabilities",
    "readOnlyRootFilesystem",
    "privileged",
    "allowPrivilegeEscalation",
    "procMount",
)


def pod_security_violations(path: str, spec: Object) -> FieldErrors:
    """Yield the validation errors of a pod's security context."""
    context = spec.get("securityContext") or {}
    yield from _shared_violations(f"{path}.securityContext", context, spec)
    yield from _id_violations(f"{path}.securityContext.fsGroup", context.get("fsGroup"))
    for index, group in enumerate(context.get("supplementalGroups") or ()):
        yield from _id_violations(f"{path}.securityContext.supplementalGroups[{index}]", group)
    change = context.get("fsGroupChangePolicy")
    yield from one_of(f"{path}.securityContext.fsGroupChangePolicy", change, ("OnRootMismatch", "Always"))
    if spec.get("hostPID") and spec.get("shareProcessNamespace"):
        yield invalid(f"{path}.shareProcessNamespace", True, "ShareProcessNamespace and HostPID cannot both be enabled")


def container_security_violations(path: str, container: Object, spec: Object) -> FieldErrors:
    """Yield the validation errors of the security context of the container at *path*."""
    context = container.get("securityContext") or {}
    field_path = f"{path}.securityContext"
    yield from _shared_violations(field_path, context, spec)
    if context.get("allowPrivilegeEscalation") is False:
        if context.get("privileged"):
            detail = "cannot set `allowPrivilegeEscalation` to false and `privileged` to true"
            yield invalid(field_path, dict(context), detail)
        if "CAP_SYS_ADMIN" in ((context.get("capabilities") or {}).get("add") or ()):
            detail = "cannot set `allowPrivilegeEscalation` to false and `capabilities.Add` CAP_SYS_ADMIN"
            yield invalid(field_path, dict(context), detail)
    yield from one_of(f"{field_path}.procMount", context.get("procMount"), ("Default", "Unmasked"))
    if context.get("procMount") == "Unmasked" and spec.get("hostUsers") is not False:
        yield invalid(f"{field_path}.procMount", "Unmasked", "`hostUsers` must be false to use `Unmasked`")


def _shared_violations(path: str, context: Object, spec: Object) -> FieldErrors:
    """Yield the errors in the security context fields that pods and containers have in common."""
    for field in ("runAsUser", "runAsGroup"):
        yield from _id_violations(f"{path}.{field}", context.get(field))
    profile = context.get("seccompProfile")
    if profile is not None:
        yield from required_one_of(f"{path}.seccompProfile.type", profile.get("type"), _SECCOMP_TYPES)
        local, field = profile.get("localhostProfile"), f"{path}.seccompProfile.localhostProfile"
        if profile.get("type") == "Localhost" and not local:
            yield required(field, "must be set when seccomp type is Localhost")
        if profile.get("type") != "Localhost" and local is not None:
            yield invalid(field, local, "can only be set when seccomp type is Localhost")
    if (spec.get("os") or {}).get("name") == "windows":
        for field in _LINUX_ONLY:
            if context.get(field) is not None:
                yield forbidden(f"{path}.{field}", "cannot be set for a windows pod")


def _id_violations(path: str, value: int | None) -> FieldErrors:
    """Yield an error if the Unix user or group ID *value* is set and out of range."""
    if value is not None and not 0 <= value <= _MAX_ID:
        yield invalid(path, value, f"must be between 0 and {_MAX_ID}, inclusive")
