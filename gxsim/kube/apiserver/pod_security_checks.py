"""The individual Pod Security Standards checks, with the API server's messages and the offending fields.

Each check returns None if the pod passes. Versions are minor versions of Kubernetes 1. Source: check_*.go in
k8s.io/pod-security-admission/policy.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

Object = Mapping[str, Any]
Steps = tuple[str | int, ...]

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
class Fix:
    """An offending field, located by ``steps`` from the pod's root, with ``advice`` on what to set."""

    steps: Steps
    advice: str

    @property
    def path(self) -> str:
        """The field path in API notation, such as ``spec.containers[0].securityContext.privileged``."""
        keys = (f"[{step}]" if isinstance(step, int) or not step.isalnum() else f".{step}" for step in self.steps)
        return "".join(keys).removeprefix(".")

    def value_in(self, pod: Object) -> Any:
        """Return the field's value in *pod*, or None if it is not set."""
        return _value(pod, self.steps)

    def __str__(self) -> str:
        return f"{self.path}: {self.advice}"


@dataclass(frozen=True, slots=True)
class Failure:
    """A failed check: the API server's ``reason`` and ``detail``, and the fields to change."""

    reason: str
    detail: str
    fixes: Sequence[Fix]


@dataclass(frozen=True, slots=True)
class Setting:
    """A field's ``value``, or None if unset. ``container`` is None for a pod-level field."""

    container: str | None
    steps: Steps
    value: Any


@dataclass(frozen=True, slots=True)
class Subject:
    """A pod or pod template being checked against the rules of Kubernetes 1.``minor``."""

    pod: Object
    minor: int

    def at(self, *steps: str) -> Any:
        """Return the value of the pod's field at *steps*, or None if it is not set."""
        return _value(self.pod, steps)

    def of_containers(self, *steps: str) -> list[Setting]:
        """Return the field at *steps* for every container."""
        return [
            Setting(container.get("name") or "", ("spec", group, index, *steps), _value(container, steps))
            for group in GROUPS
            for index, container in enumerate(self.at("spec", group) or ())
        ]

    def of_contexts(self, *steps: str) -> list[Setting]:
        """Return the field at *steps* in the pod's securityContext, followed by that in each container's."""
        pod_steps = ("spec", "securityContext", *steps)
        return [Setting(None, pod_steps, self.at(*pod_steps)), *self.of_containers("securityContext", *steps)]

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


@dataclass(frozen=True, slots=True)
class Check:
    """A check that applies at ``level`` from the version ``since`` on, replacing the check it ``overrides``."""

    name: str
    level: str
    judge: Callable[[Subject], Failure | None]
    since: int = 0
    overrides: str = ""


def _value(obj: Any, steps: Steps) -> Any:
    for step in steps:
        if obj is None:
            break
        if isinstance(step, int):
            obj = obj[step]
        else:
            obj = obj.get(step) if isinstance(obj, dict) else None
    return obj


# ---- message formatting ---------------------------------------------------------------------------------------------


def _plural(noun: str, items: Collection[object]) -> str:
    return noun if len(items) == 1 else f"{noun}s"


def _quoted(values: Iterable[object]) -> str:
    return ", ".join(f'"{value}"' for value in values)


def _named(noun: str, names: Collection[object]) -> str:
    return f"{_plural(noun, names)} {_quoted(names)}"


def _uses(noun: str, names: Collection[object]) -> str:
    return f"{_named(noun, names)} {'uses' if len(names) == 1 else 'use'}"


def _containers(settings: Iterable[Setting]) -> list[str]:
    return list(dict.fromkeys(setting.container for setting in settings if setting.container is not None))


def _setters(settings: Sequence[Setting]) -> str:
    """List the pod and containers that have *settings*, as in ``pod and containers "a", "b"``."""
    containers = _containers(settings)
    pod = ["pod"] if any(setting.container is None for setting in settings) else []
    return " and ".join([*pod, _named("container", containers)] if containers else pod)


def _values(settings: Iterable[Setting]) -> list[str]:
    return sorted({str(setting.value) for setting in settings})


def _fixes(settings: Iterable[Setting], advice: str) -> list[Fix]:
    return [Fix(setting.steps, advice) for setting in settings]


def _failure(reason: str, settings: Sequence[Setting], requirement: str, advice: str) -> Failure | None:
    """Build a failure that names the owners of *settings* followed by *requirement*, or None if there are none."""
    return Failure(reason, f"{_setters(settings)} {requirement}", _fixes(settings, advice)) if settings else None


def _annotation_fixes(keys: Iterable[str]) -> list[Fix]:
    return [Fix(("metadata", "annotations", key), "set it to runtime/default, or remove it") for key in keys]


# ---- baseline -------------------------------------------------------------------------------------------------------


def _app_armor(pod: Subject) -> Failure | None:
    annotations = {
        key: value
        for key, value in sorted(pod.annotations.items())
        if key.startswith(APP_ARMOR) and value not in ("", "runtime/default") and not value.startswith("localhost/")
    }
    profiles = pod.of_contexts("appArmorProfile", "type")
    explicit = [profile for profile in profiles if profile.value not in (None, *CONFINED)]
    if not (explicit or annotations):
        return None
    stored = [profile for profile in _with_annotated(pod, profiles) if profile.value not in (None, *CONFINED)]
    # check_appArmorProfile.go sorts whole pairs and quotes each again without escaping.
    values = [*_values(stored), *sorted(f'{key}="{value}"' for key, value in annotations.items())]
    setters = " and ".join(filter(None, (_setters(stored), _plural("annotation", annotations) if annotations else "")))
    return Failure(
        _plural("forbidden AppArmor profile", values),
        f"{setters} must not set AppArmor profile type to {_quoted(values)}",
        [*_fixes(explicit, "set it to RuntimeDefault, or remove it"), *_annotation_fixes(annotations)],
    )


def _with_annotated(pod: Subject, profiles: Sequence[Setting]) -> Iterator[Setting]:
    """Yield *profiles* after copying AppArmor annotations into fields, as the server does for Pods only.

    Source: applyAppArmorVersionSkew in kubernetes pkg/registry/core/pod/strategy.go.
    """
    copies = pod.at("kind") == "Pod" and profiles[0].value != "Unconfined" and not pod.is_windows
    for profile in profiles:
        is_unconfined = pod.annotations.get(f"{APP_ARMOR}{profile.container}") == "unconfined"
        is_copied = copies and is_unconfined and profile.value is None
        yield Setting(profile.container, profile.steps, "Unconfined") if is_copied else profile


def _adding(pod: Subject, allowed: Collection[str]) -> tuple[str, list[Fix]]:
    """Return the message and fixes for the containers that add capabilities other than the *allowed* ones."""
    added = [
        Setting(setting.container, setting.steps, others)
        for setting in pod.of_containers("securityContext", "capabilities", "add")
        if (others := [str(name) for name in setting.value or () if name not in allowed])
    ]
    names = _quoted(sorted({name for setting in added for name in setting.value}))
    detail = f"{_setters(added)} must not include {names} in securityContext.capabilities.add" if added else ""
    return detail, [Fix(setting.steps, f"remove {', '.join(setting.value)}") for setting in added]


def _default_capabilities(pod: Subject) -> Failure | None:
    detail, fixes = _adding(pod, DEFAULT_CAPABILITIES)
    return Failure("non-default capabilities", detail, fixes) if fixes else None


def _host_namespaces(pod: Subject) -> Failure | None:
    shared = [field for field in ("hostNetwork", "hostPID", "hostIPC") if pod.at("spec", field)]
    fixes = [Fix(("spec", field), "remove it") for field in shared]
    return Failure("host namespaces", ", ".join(f"{field}=true" for field in shared), fixes) if shared else None


def _volumes(pod: Subject) -> Iterator[tuple[str, str, Fix]]:
    """Yield (name, volume type, fix) for each volume that the restricted level forbids."""
    for index, volume in enumerate(pod.at("spec", "volumes") or ()):
        sources = [key for key, value in volume.items() if key != "name" and value is not None]
        if sources and ALLOWED_VOLUMES.isdisjoint(sources):
            fix = Fix(("spec", "volumes", index, sources[0]), "use a persistentVolumeClaim or an emptyDir")
            yield volume.get("name") or "", sources[0], fix


def _host_paths(pod: Subject) -> Failure | None:
    fixes = {name: fix for name, source, fix in _volumes(pod) if source == "hostPath"}
    return Failure("hostPath volumes", _named("volume", fixes), list(fixes.values())) if fixes else None


def _host_ports(pod: Subject) -> Failure | None:
    ports = [
        Setting(setting.container, (*setting.steps, index, "hostPort"), port["hostPort"])
        for setting in pod.of_containers("ports")
        for index, port in enumerate(setting.value or ())
        if port.get("hostPort")
    ]
    if not ports:
        return None
    numbers = _values(ports)
    detail = f"{_uses('container', _containers(ports))} {_plural('hostPort', numbers)} {', '.join(numbers)}"
    advice = "remove both it and hostNetwork, which implies it" if pod.at("spec", "hostNetwork") else "remove it"
    return Failure("hostPort", detail, _fixes(ports, advice))


def _handler_hosts(pod: Subject) -> Failure | None:
    hosts = [
        setting
        for handler in HANDLERS
        for action in ("httpGet", "tcpSocket")
        for setting in pod.of_containers(*handler, action, "host")
        if setting.value
    ]
    if not hosts:
        return None
    reason = "probe or lifecycle host"
    detail = f"{_uses('container', sorted(_containers(hosts)))} {_named(reason, _values(hosts))}"
    return Failure(reason, detail, _fixes(hosts, "remove it"))


def _privileged(pod: Subject) -> Failure | None:
    privileged = [setting for setting in pod.of_containers("securityContext", "privileged") if setting.value]
    return _failure("privileged", privileged, "must not set securityContext.privileged=true", "remove it")


def _proc_mount(pod: Subject) -> Failure | None:
    mounts = [
        setting
        for setting in pod.of_containers("securityContext", "procMount")
        if setting.value not in (None, "Default")
    ]
    requirement = f"must not set securityContext.procMount to {_quoted(_values(mounts))}"
    return _failure("procMount", mounts, requirement, "remove it")


def _proc_mount_of_host(pod: Subject) -> Failure | None:
    return None if pod.has_user_namespace else _proc_mount(pod)


def _se_linux(pod: Subject) -> Failure | None:
    types, users, roles = (
        [setting for setting in pod.of_contexts("seLinuxOptions", field) if setting.value]
        for field in ("type", "user", "role")
    )
    types = [setting for setting in types if not _is_allowed(setting.value, SELINUX_TYPES, pod)]
    options = [_named("type", _values(types))] if types else []
    options += (f"{field} may not be set" for field, settings in (("user", users), ("role", roles)) if settings)
    order = [setting.container for setting in pod.of_contexts()]
    settings = sorted((*types, *users, *roles), key=lambda setting: order.index(setting.container))
    requirement = f"set forbidden securityContext.seLinuxOptions: {'; '.join(options)}"
    return _failure("seLinuxOptions", settings, requirement, "remove it")


def _is_allowed(value: str, since: Mapping[str, int], pod: Subject) -> bool:
    """Return True if *value* is allowed in the pod's version. *since* maps values to their first version."""
    return value in since and since[value] <= pod.minor


def _seccomp_annotations(pod: Subject) -> Failure | None:
    keys = {SECCOMP_OF_POD, *(f"{SECCOMP}{name}" for name in _containers(pod.of_containers()))}
    forbidden = {
        key: f'{key}="{value}"'
        for key, value in sorted(pod.annotations.items())
        if key in keys and value not in ("runtime/default", "docker/default") and not value.startswith("localhost/")
    }
    detail = f"forbidden {_plural('annotation', forbidden)} {', '.join(forbidden.values())}"
    return Failure("seccompProfile", detail, _annotation_fixes(forbidden)) if forbidden else None


def _unconfined_seccomp(pod: Subject) -> Failure | None:
    if pod.minor < SECCOMP_FIELDS_SINCE:
        return _seccomp_annotations(pod)
    profiles = [
        setting for setting in pod.of_contexts("seccompProfile", "type") if setting.value not in (None, *CONFINED)
    ]
    requirement = f"must not set securityContext.seccompProfile.type to {_quoted(_values(profiles))}"
    return _failure("seccompProfile", profiles, requirement, "set it to RuntimeDefault")


def _sysctls(pod: Subject) -> Failure | None:
    steps = ("spec", "securityContext", "sysctls")
    names = enumerate(str(sysctl.get("name")) for sysctl in pod.at(*steps) or ())
    forbidden = {index: name for index, name in names if not _is_allowed(name, SYSCTLS, pod)}
    fixes = [Fix((*steps, index), f"remove {name}") for index, name in forbidden.items()]
    return Failure("forbidden sysctls", ", ".join(forbidden.values()), fixes) if fixes else None


def _host_process(pod: Subject) -> Failure | None:
    settings = [setting for setting in pod.of_contexts("windowsOptions", "hostProcess") if setting.value]
    requirement = "must not set securityContext.windowsOptions.hostProcess=true"
    return _failure("hostProcess", settings, requirement, "remove it")


# ---- restricted -----------------------------------------------------------------------------------------------------


def _privilege_escalation(pod: Subject) -> Failure | None:
    if pod.is_windows:
        return None
    allowing = [
        setting
        for setting in pod.of_containers("securityContext", "allowPrivilegeEscalation")
        if setting.value is not False
    ]
    requirement = "must set securityContext.allowPrivilegeEscalation=false"
    return _failure("allowPrivilegeEscalation != false", allowing, requirement, "set it to false")


def _no_capabilities(pod: Subject) -> Failure | None:
    if pod.is_windows:
        return None
    keeping = [
        setting
        for setting in pod.of_containers("securityContext", "capabilities", "drop")
        if "ALL" not in (setting.value or ())
    ]
    kept = f'{_setters(keeping)} must set securityContext.capabilities.drop=["ALL"]' if keeping else ""
    added, fixes = _adding(pod, ("NET_BIND_SERVICE",))
    fixes = [*_fixes(keeping, "set it to [ALL]"), *fixes]
    return Failure("unrestricted capabilities", "; ".join(filter(None, (kept, added))), fixes) if fixes else None


def _volume_types(pod: Subject) -> Failure | None:
    volumes = list(_volumes(pod))
    if not volumes:
        return None
    names, sources, fixes = zip(*volumes, strict=True)
    detail = f"{_uses('volume', names)} {_named('restricted volume type', sorted(set(sources)))}"
    return Failure("restricted volume types", detail, fixes)


def _unset(reason: str, settings: Sequence[Setting], requirement: str, advice: str) -> Failure | None:
    """Fail if a field is set neither on a container nor on the pod, which comes first in *settings*."""
    pod_setting, *container_settings = settings
    unset = [setting for setting in container_settings if setting.value is None and pod_setting.value is None]
    return Failure(reason, f"pod or {_setters(unset)} {requirement}", _fixes([pod_setting], advice)) if unset else None


def _non_root(pod: Subject) -> Failure | None:
    if pod.has_user_namespace:
        return None
    reason, settings = "runAsNonRoot != true", pod.of_contexts("runAsNonRoot")
    as_root = [setting for setting in settings if setting.value is False]
    explicit_failure = _failure(reason, as_root, "must not set securityContext.runAsNonRoot=false", "set it to true")
    return explicit_failure or _unset(reason, settings, "must set securityContext.runAsNonRoot=true", "set it to true")


def _root_user(pod: Subject) -> Failure | None:
    if pod.has_user_namespace:
        return None
    as_root = [setting for setting in pod.of_contexts("runAsUser") if setting.value == 0]
    return _failure("runAsUser=0", as_root, "must not set runAsUser=0", "use a non-zero user ID")


def _confined_seccomp(pod: Subject) -> Failure | None:
    if pod.is_windows:
        return None
    requirement = 'must set securityContext.seccompProfile.type to "RuntimeDefault" or "Localhost"'
    settings = pod.of_contexts("seccompProfile", "type")
    return _unconfined_seccomp(pod) or _unset("seccompProfile", settings, requirement, "set it to RuntimeDefault")


CHECKS = (  # In the order of the server's message: by level, then by name (registry.go).
    Check("appArmorProfile", BASELINE, _app_armor),
    Check("capabilities_baseline", BASELINE, _default_capabilities),
    Check("hostNamespaces", BASELINE, _host_namespaces),
    Check("hostPathVolumes", BASELINE, _host_paths),
    Check("hostPorts", BASELINE, _host_ports),
    Check("hostProbesAndHostLifecycle", BASELINE, _handler_hosts, since=34),
    Check("privileged", BASELINE, _privileged),
    Check("procMount", BASELINE, _proc_mount_of_host),
    Check("seLinuxOptions", BASELINE, _se_linux),
    Check("seccompProfile_baseline", BASELINE, _unconfined_seccomp),
    Check("sysctls", BASELINE, _sysctls),
    Check("windowsHostProcess", BASELINE, _host_process),
    Check("allowPrivilegeEscalation", RESTRICTED, _privilege_escalation, since=8),
    Check("capabilities_restricted", RESTRICTED, _no_capabilities, since=22, overrides="capabilities_baseline"),
    Check("procMount_restricted", RESTRICTED, _proc_mount, since=USER_NAMESPACES_SINCE, overrides="procMount"),
    Check("restrictedVolumes", RESTRICTED, _volume_types, overrides="hostPathVolumes"),
    Check("runAsNonRoot", RESTRICTED, _non_root),
    Check("runAsUser", RESTRICTED, _root_user, since=23),
    Check(
        "seccompProfile_restricted",
        RESTRICTED,
        _confined_seccomp,
        since=SECCOMP_FIELDS_SINCE,
        overrides="seccompProfile_baseline",
    ),
)
