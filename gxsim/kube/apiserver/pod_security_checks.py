"""The individual Pod Security Standards checks, with the API server's messages and the offending fields.

Each check returns None if the pod passes. Versions are minor versions of Kubernetes 1. Source: check_*.go in
k8s.io/pod-security-admission/policy.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from msgspec import Struct

from gxsim.util.nested_fields import field_at

Object = Mapping[str, Any]
FieldSteps = tuple[str | int, ...]

BASELINE, RESTRICTED = "baseline", "restricted"
GROUPS = ("initContainers", "containers", "ephemeralContainers")  # In the order of visitor.go.
APP_ARMOR = "container.apparmor.security.beta.kubernetes.io/"  # Annotation prefix, followed by a container name.
SECCOMP_OF_POD, SECCOMP = "seccomp.security.alpha.kubernetes.io/pod", "container.seccomp.security.alpha.kubernetes.io/"
CONFINED = ("RuntimeDefault", "Localhost")  # Allowed profile types.
DEFAULT_CAPABILITIES = frozenset(
    """AUDIT_WRITE CHOWN DAC_OVERRIDE FOWNER FSETID KILL MKNOD NET_BIND_SERVICE SETFCAP SETGID SETPCAP SETUID
    SYS_CHROOT""".split()
)
# Values that baseline allows, each with the first version that does.
SELINUX_TYPES = {"container_t": 0, "container_init_t": 0, "container_kvm_t": 0, "container_engine_t": 31}
SYSCTLS = {
    "kernel.shm_rmid_forced": 0,
    "net.ipv4.ip_local_port_range": 0,
    "net.ipv4.ip_unprivileged_port_start": 0,
    "net.ipv4.ping_group_range": 0,
    "net.ipv4.tcp_syncookies": 0,
    "net.ipv4.ip_local_reserved_ports": 27,
    "net.ipv4.tcp_fin_timeout": 29,
    "net.ipv4.tcp_keepalive_intvl": 29,
    "net.ipv4.tcp_keepalive_probes": 29,
    "net.ipv4.tcp_keepalive_time": 29,
    "net.ipv4.tcp_rmem": 32,
    "net.ipv4.tcp_wmem": 32,
    "net.ipv4.tcp_notsent_lowat": 37,
    "net.ipv4.tcp_slow_start_after_idle": 37,
}
ALLOWED_VOLUMES = frozenset(
    "configMap csi downwardAPI emptyDir ephemeral image persistentVolumeClaim projected secret".split()
)
HANDLERS = (
    *(("livenessProbe",), ("readinessProbe",), ("startupProbe",)),
    *(("lifecycle", "postStart"), ("lifecycle", "preStop")),
)
SECCOMP_FIELDS_SINCE, WINDOWS_EXEMPT_SINCE, USER_NAMESPACES_SINCE = 19, 25, 35


@dataclass(frozen=True, slots=True)
class FieldFix:
    """An offending field, located by ``steps`` from the pod's root, with ``advice`` on what to set."""

    steps: FieldSteps
    advice: str

    @property
    def path(self) -> str:
        """The field path in API notation, such as ``spec.containers[0].securityContext.privileged``."""
        keys = (f"[{step}]" if isinstance(step, int) or not step.isalnum() else f".{step}" for step in self.steps)
        return "".join(keys).removeprefix(".")

    def value_in(self, pod: Object) -> Any:
        """Return the field's value in *pod*, or None if it is not set."""
        return field_at(pod, *self.steps)

    def __str__(self) -> str:
        return f"{self.path}: {self.advice}"


class CheckFailure(Struct, frozen=True):
    """A failed check: the API server's ``reason`` and ``detail``, and the fields to change."""

    reason: str
    detail: str
    fixes: Sequence[FieldFix]


@dataclass(frozen=True, slots=True)
class FieldSetting:
    """A field's ``value``, or None if unset. ``container`` is None for a pod-level field."""

    container: str | None
    steps: FieldSteps
    value: Any


@dataclass(frozen=True, slots=True)
class CheckedPod:
    """A pod or pod template being checked against the rules of Kubernetes 1.``minor``."""

    pod: Object
    minor: int

    def at(self, *steps: str) -> Any:
        """Return the value of the pod's field at *steps*, or None if it is not set."""
        return field_at(self.pod, *steps)

    def container_fields(self, *steps: str) -> list[FieldSetting]:
        """Return the field at *steps* for every container."""
        return [
            FieldSetting(container.get("name") or "", ("spec", group, index, *steps), field_at(container, *steps))
            for group in GROUPS
            for index, container in enumerate(self.at("spec", group) or ())
        ]

    def security_context_fields(self, *steps: str) -> list[FieldSetting]:
        """Return the field at *steps* in the pod's securityContext, followed by that in each container's."""
        pod_steps = ("spec", "securityContext", *steps)
        return [FieldSetting(None, pod_steps, self.at(*pod_steps)), *self.container_fields("securityContext", *steps)]

    @property
    def annotations(self) -> dict[str, str]:
        return {key: str(value or "") for key, value in (self.at("metadata", "annotations") or {}).items()}

    @property
    def is_windows(self) -> bool:
        """True if the pod is exempt from the checks of Linux-only fields."""
        return self.minor >= WINDOWS_EXEMPT_SINCE and self.at("spec", "os", "name") == "windows"

    @property
    def has_user_namespace(self) -> bool:
        """True if the pod uses a user namespace, so that root in a container is not root on the node."""
        return self.minor >= USER_NAMESPACES_SINCE and self.at("spec", "hostUsers") is False


class PodSecurityCheck(Struct, frozen=True):
    """A check that applies at ``level`` from the version ``since`` on, replacing the check it ``overrides``."""

    name: str
    level: str
    evaluate: Callable[[CheckedPod], CheckFailure | None]
    since: int = 0
    overrides: str = ""


# ---- message formatting ---------------------------------------------------------------------------------------------


def _plural(noun: str, items: Collection[object]) -> str:
    return noun if len(items) == 1 else f"{noun}s"


def _quoted(values: Iterable[object]) -> str:
    return ", ".join(f'"{value}"' for value in values)


def _named(noun: str, names: Collection[object]) -> str:
    """Format *noun* followed by its quoted *names*, as in ``containers "a", "b"``."""
    return f"{_plural(noun, names)} {_quoted(names)}"


def _uses(noun: str, names: Collection[object]) -> str:
    """Format the subject and verb of a message, as in ``container "a" uses`` or ``containers "a", "b" use``."""
    return f"{_named(noun, names)} {'uses' if len(names) == 1 else 'use'}"


def _containers(settings: Iterable[FieldSetting]) -> list[str]:
    """Return the distinct names of the containers that have *settings*, skipping pod-level settings."""
    return list(dict.fromkeys(setting.container for setting in settings if setting.container is not None))


def _setters(settings: Sequence[FieldSetting]) -> str:
    """List the pod and containers that have *settings*, as in ``pod and containers "a", "b"``."""
    containers = _containers(settings)
    pod = ["pod"] if any(setting.container is None for setting in settings) else []
    return " and ".join([*pod, _named("container", containers)] if containers else pod)


def _values(settings: Iterable[FieldSetting]) -> list[str]:
    return sorted({str(setting.value) for setting in settings})


def _fixes(settings: Iterable[FieldSetting], advice: str) -> list[FieldFix]:
    return [FieldFix(setting.steps, advice) for setting in settings]


def _failure(reason: str, settings: Sequence[FieldSetting], requirement: str, advice: str) -> CheckFailure | None:
    """Build a failure for the offending *settings*, or return None if there are none.

    Its detail lists the pod and containers that have them, followed by *requirement*.
    """
    return CheckFailure(reason, f"{_setters(settings)} {requirement}", _fixes(settings, advice)) if settings else None


def _annotation_fixes(keys: Iterable[str]) -> list[FieldFix]:
    return [FieldFix(("metadata", "annotations", key), "set it to runtime/default, or remove it") for key in keys]


# ---- baseline -------------------------------------------------------------------------------------------------------


def _check_app_armor(pod: CheckedPod) -> CheckFailure | None:
    annotations = {
        key: value
        for key, value in sorted(pod.annotations.items())
        if key.startswith(APP_ARMOR) and value not in ("", "runtime/default") and not value.startswith("localhost/")
    }
    profiles = pod.security_context_fields("appArmorProfile", "type")
    explicit = _unconfined(profiles)
    if not (explicit or annotations):
        return None
    stored = _unconfined(_with_annotated(pod, profiles))
    # check_appArmorProfile.go sorts whole pairs and quotes each again without escaping.
    values = [*_values(stored), *sorted(f'{key}="{value}"' for key, value in annotations.items())]
    setters = " and ".join(filter(None, (_setters(stored), _plural("annotation", annotations) if annotations else "")))
    return CheckFailure(
        _plural("forbidden AppArmor profile", values),
        f"{setters} must not set AppArmor profile type to {_quoted(values)}",
        [*_fixes(explicit, "set it to RuntimeDefault, or remove it"), *_annotation_fixes(annotations)],
    )


def _unconfined(profiles: Iterable[FieldSetting]) -> list[FieldSetting]:
    return [profile for profile in profiles if profile.value not in (None, *CONFINED)]


def _with_annotated(pod: CheckedPod, profiles: Sequence[FieldSetting]) -> Iterator[FieldSetting]:
    """Yield *profiles* after copying AppArmor annotations into fields, as the server does for Pods only.

    Source: applyAppArmorVersionSkew in kubernetes pkg/registry/core/pod/strategy.go.
    """
    copies = pod.at("kind") == "Pod" and profiles[0].value != "Unconfined" and not pod.is_windows
    for profile in profiles:
        is_unconfined = pod.annotations.get(f"{APP_ARMOR}{profile.container}") == "unconfined"
        is_copied = copies and is_unconfined and profile.value is None
        yield FieldSetting(profile.container, profile.steps, "Unconfined") if is_copied else profile


def _find_added_capabilities(pod: CheckedPod, allowed: Collection[str]) -> tuple[str, list[FieldFix]]:
    """Return the message and fixes for the containers that add capabilities other than the *allowed* ones."""
    added = [
        FieldSetting(setting.container, setting.steps, others)
        for setting in pod.container_fields("securityContext", "capabilities", "add")
        if (others := [str(name) for name in setting.value or () if name not in allowed])
    ]
    names = _quoted(sorted({name for setting in added for name in setting.value}))
    detail = f"{_setters(added)} must not include {names} in securityContext.capabilities.add" if added else ""
    return detail, [FieldFix(setting.steps, f"remove {', '.join(setting.value)}") for setting in added]


def _check_baseline_capabilities(pod: CheckedPod) -> CheckFailure | None:
    detail, fixes = _find_added_capabilities(pod, DEFAULT_CAPABILITIES)
    return CheckFailure("non-default capabilities", detail, fixes) if fixes else None


def _check_host_namespaces(pod: CheckedPod) -> CheckFailure | None:
    shared = [field for field in ("hostNetwork", "hostPID", "hostIPC") if pod.at("spec", field)]
    fixes = [FieldFix(("spec", field), "remove it") for field in shared]
    return CheckFailure("host namespaces", ", ".join(f"{field}=true" for field in shared), fixes) if shared else None


def _restricted_volumes(pod: CheckedPod) -> Iterator[tuple[str, str, FieldFix]]:
    """Yield (name, volume type, fix) for each volume that the restricted level forbids."""
    for index, volume in enumerate(pod.at("spec", "volumes") or ()):
        sources = [key for key, value in volume.items() if key != "name" and value is not None]
        if sources and ALLOWED_VOLUMES.isdisjoint(sources):
            fix = FieldFix(("spec", "volumes", index, sources[0]), "use a persistentVolumeClaim or an emptyDir")
            yield volume.get("name") or "", sources[0], fix


def _check_host_paths(pod: CheckedPod) -> CheckFailure | None:
    fixes = {name: fix for name, source, fix in _restricted_volumes(pod) if source == "hostPath"}
    return CheckFailure("hostPath volumes", _named("volume", fixes), list(fixes.values())) if fixes else None


def _check_host_ports(pod: CheckedPod) -> CheckFailure | None:
    ports = [
        FieldSetting(setting.container, (*setting.steps, index, "hostPort"), port["hostPort"])
        for setting in pod.container_fields("ports")
        for index, port in enumerate(setting.value or ())
        if port.get("hostPort")
    ]
    if not ports:
        return None
    numbers = _values(ports)
    detail = f"{_uses('container', _containers(ports))} {_plural('hostPort', numbers)} {', '.join(numbers)}"
    advice = "remove both it and hostNetwork, which implies it" if pod.at("spec", "hostNetwork") else "remove it"
    return CheckFailure("hostPort", detail, _fixes(ports, advice))


def _check_probe_hosts(pod: CheckedPod) -> CheckFailure | None:
    hosts = [
        setting
        for handler in HANDLERS
        for action in ("httpGet", "tcpSocket")
        for setting in pod.container_fields(*handler, action, "host")
        if setting.value
    ]
    if not hosts:
        return None
    reason = "probe or lifecycle host"
    detail = f"{_uses('container', sorted(_containers(hosts)))} {_named(reason, _values(hosts))}"
    return CheckFailure(reason, detail, _fixes(hosts, "remove it"))


def _check_privileged(pod: CheckedPod) -> CheckFailure | None:
    privileged = [setting for setting in pod.container_fields("securityContext", "privileged") if setting.value]
    return _failure("privileged", privileged, "must not set securityContext.privileged=true", "remove it")


def _check_proc_mount(pod: CheckedPod) -> CheckFailure | None:
    settings = pod.container_fields("securityContext", "procMount")
    mounts = [setting for setting in settings if setting.value not in (None, "Default")]
    requirement = f"must not set securityContext.procMount to {_quoted(_values(mounts))}"
    return _failure("procMount", mounts, requirement, "remove it")


def _check_baseline_proc_mount(pod: CheckedPod) -> CheckFailure | None:
    return None if pod.has_user_namespace else _check_proc_mount(pod)


def _check_se_linux(pod: CheckedPod) -> CheckFailure | None:
    types, users, roles = (
        [setting for setting in pod.security_context_fields("seLinuxOptions", field) if setting.value]
        for field in ("type", "user", "role")
    )
    types = [setting for setting in types if not _is_allowed(setting.value, SELINUX_TYPES, pod)]
    options = [_named("type", _values(types))] if types else []
    options += (f"{field} may not be set" for field, settings in (("user", users), ("role", roles)) if settings)
    order = [setting.container for setting in pod.security_context_fields()]
    settings = sorted((*types, *users, *roles), key=lambda setting: order.index(setting.container))
    requirement = f"set forbidden securityContext.seLinuxOptions: {'; '.join(options)}"
    return _failure("seLinuxOptions", settings, requirement, "remove it")


def _is_allowed(value: str, since: Mapping[str, int], pod: CheckedPod) -> bool:
    """Return True if *value* is allowed in the pod's version. *since* maps values to their first version."""
    return value in since and since[value] <= pod.minor


def _check_seccomp_annotations(pod: CheckedPod) -> CheckFailure | None:
    keys = {SECCOMP_OF_POD, *(f"{SECCOMP}{name}" for name in _containers(pod.container_fields()))}
    forbidden = {
        key: f'{key}="{value}"'
        for key, value in sorted(pod.annotations.items())
        if key in keys and value not in ("runtime/default", "docker/default") and not value.startswith("localhost/")
    }
    detail = f"forbidden {_plural('annotation', forbidden)} {', '.join(forbidden.values())}"
    return CheckFailure("seccompProfile", detail, _annotation_fixes(forbidden)) if forbidden else None


def _check_baseline_seccomp(pod: CheckedPod) -> CheckFailure | None:
    if pod.minor < SECCOMP_FIELDS_SINCE:
        return _check_seccomp_annotations(pod)
    profiles = _unconfined(pod.security_context_fields("seccompProfile", "type"))
    requirement = f"must not set securityContext.seccompProfile.type to {_quoted(_values(profiles))}"
    return _failure("seccompProfile", profiles, requirement, "set it to RuntimeDefault")


def _check_sysctls(pod: CheckedPod) -> CheckFailure | None:
    steps = ("spec", "securityContext", "sysctls")
    names = enumerate(str(sysctl.get("name")) for sysctl in pod.at(*steps) or ())
    forbidden = {index: name for index, name in names if not _is_allowed(name, SYSCTLS, pod)}
    fixes = [FieldFix((*steps, index), f"remove {name}") for index, name in forbidden.items()]
    return CheckFailure("forbidden sysctls", ", ".join(forbidden.values()), fixes) if fixes else None


def _check_host_process(pod: CheckedPod) -> CheckFailure | None:
    settings = [setting for setting in pod.security_context_fields("windowsOptions", "hostProcess") if setting.value]
    requirement = "must not set securityContext.windowsOptions.hostProcess=true"
    return _failure("hostProcess", settings, requirement, "remove it")


# ---- restricted -----------------------------------------------------------------------------------------------------


def _check_privilege_escalation(pod: CheckedPod) -> CheckFailure | None:
    if pod.is_windows:
        return None
    settings = pod.container_fields("securityContext", "allowPrivilegeEscalation")
    allowing = [setting for setting in settings if setting.value is not False]
    requirement = "must set securityContext.allowPrivilegeEscalation=false"
    return _failure("allowPrivilegeEscalation != false", allowing, requirement, "set it to false")


def _check_restricted_capabilities(pod: CheckedPod) -> CheckFailure | None:
    if pod.is_windows:
        return None
    drops = pod.container_fields("securityContext", "capabilities", "drop")
    keeping = [setting for setting in drops if "ALL" not in (setting.value or ())]
    kept = f'{_setters(keeping)} must set securityContext.capabilities.drop=["ALL"]' if keeping else ""
    added, fixes = _find_added_capabilities(pod, ("NET_BIND_SERVICE",))
    fixes = [*_fixes(keeping, "set it to [ALL]"), *fixes]
    return CheckFailure("unrestricted capabilities", "; ".join(filter(None, (kept, added))), fixes) if fixes else None


def _check_volume_types(pod: CheckedPod) -> CheckFailure | None:
    volumes = list(_restricted_volumes(pod))
    if not volumes:
        return None
    names, sources, fixes = zip(*volumes, strict=True)
    detail = f"{_uses('volume', names)} {_named('restricted volume type', sorted(set(sources)))}"
    return CheckFailure("restricted volume types", detail, fixes)


def _require_field(reason: str, settings: Sequence[FieldSetting], requirement: str, advice: str) -> CheckFailure | None:
    """Return a failure if a container leaves a field unset and the pod does too, otherwise None.

    *settings* holds the pod's value of the field, followed by each container's.
    """
    pod_setting, *container_settings = settings
    unset = [setting for setting in container_settings if setting.value is None and pod_setting.value is None]
    if unset:
        return CheckFailure(reason, f"pod or {_setters(unset)} {requirement}", _fixes([pod_setting], advice))
    return None


def _check_run_as_non_root(pod: CheckedPod) -> CheckFailure | None:
    if pod.has_user_namespace:
        return None
    reason, settings = "runAsNonRoot != true", pod.security_context_fields("runAsNonRoot")
    as_root = [setting for setting in settings if setting.value is False]
    explicit_failure = _failure(reason, as_root, "must not set securityContext.runAsNonRoot=false", "set it to true")
    return explicit_failure or _require_field(
        reason, settings, "must set securityContext.runAsNonRoot=true", "set it to true"
    )


def _check_run_as_user(pod: CheckedPod) -> CheckFailure | None:
    if pod.has_user_namespace:
        return None
    as_root = [setting for setting in pod.security_context_fields("runAsUser") if setting.value == 0]
    return _failure("runAsUser=0", as_root, "must not set runAsUser=0", "use a non-zero user ID")


def _check_restricted_seccomp(pod: CheckedPod) -> CheckFailure | None:
    if pod.is_windows:
        return None
    requirement = 'must set securityContext.seccompProfile.type to "RuntimeDefault" or "Localhost"'
    settings = pod.security_context_fields("seccompProfile", "type")
    return _check_baseline_seccomp(pod) or _require_field(
        "seccompProfile", settings, requirement, "set it to RuntimeDefault"
    )


CHECKS = (  # In the order of the server's message: by level, then by name (registry.go).
    PodSecurityCheck("appArmorProfile", BASELINE, _check_app_armor),
    PodSecurityCheck("capabilities_baseline", BASELINE, _check_baseline_capabilities),
    PodSecurityCheck("hostNamespaces", BASELINE, _check_host_namespaces),
    PodSecurityCheck("hostPathVolumes", BASELINE, _check_host_paths),
    PodSecurityCheck("hostPorts", BASELINE, _check_host_ports),
    PodSecurityCheck("hostProbesAndHostLifecycle", BASELINE, _check_probe_hosts, since=34),
    PodSecurityCheck("privileged", BASELINE, _check_privileged),
    PodSecurityCheck("procMount", BASELINE, _check_baseline_proc_mount),
    PodSecurityCheck("seLinuxOptions", BASELINE, _check_se_linux),
    PodSecurityCheck("seccompProfile_baseline", BASELINE, _check_baseline_seccomp),
    PodSecurityCheck("sysctls", BASELINE, _check_sysctls),
    PodSecurityCheck("windowsHostProcess", BASELINE, _check_host_process),
    PodSecurityCheck("allowPrivilegeEscalation", RESTRICTED, _check_privilege_escalation, since=8),
    PodSecurityCheck(
        "capabilities_restricted",
        RESTRICTED,
        _check_restricted_capabilities,
        since=22,
        overrides="capabilities_baseline",
    ),
    PodSecurityCheck(
        "procMount_restricted", RESTRICTED, _check_proc_mount, since=USER_NAMESPACES_SINCE, overrides="procMount"
    ),
    PodSecurityCheck("restrictedVolumes", RESTRICTED, _check_volume_types, overrides="hostPathVolumes"),
    PodSecurityCheck("runAsNonRoot", RESTRICTED, _check_run_as_non_root),
    PodSecurityCheck("runAsUser", RESTRICTED, _check_run_as_user, since=23),
    PodSecurityCheck(
        "seccompProfile_restricted",
        RESTRICTED,
        _check_restricted_seccomp,
        since=SECCOMP_FIELDS_SINCE,
        overrides="seccompProfile_baseline",
    ),
)
