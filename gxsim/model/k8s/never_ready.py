"""Find mistakes in a pod spec that keep all of its pods from becoming Ready."""

import re
from collections.abc import Iterator, Mapping
from typing import Any

Object = Mapping[str, Any]
_PLACEHOLDER = re.compile(r"[${<]|^[A-Z_]+(:.*)?$")  # replaced by a tool before the manifest is applied


def why_never_ready(spec: Object) -> str:
    """Return why no pod with this *spec* can become Ready, or "" if the spec shows no reason."""
    return next((message for _, message in _reasons(spec)), "")


def waiting_reason(spec: Object) -> str:
    """Return the kubelet's reason for not creating a container of *spec*; empty if there is none."""
    return next((reason for reason, _ in _reasons(spec)), "")


def _reasons(spec: Object) -> Iterator[tuple[str, str]]:
    """Yield the container's waiting reason and a message for each defect."""
    for container in (*(spec.get("containers") or ()), *(spec.get("initContainers") or ())):
        # verifyRunAsNonRoot in kubernetes pkg/kubelet/kuberuntime/security_context_others.go
        context = {**(spec.get("securityContext") or {}), **(container.get("securityContext") or {})}
        if context.get("runAsNonRoot") and context.get("runAsUser") == 0:
            yield "CreateContainerConfigError", "runAsUser: 0 violates runAsNonRoot"
        if _is_malformed(image := str(container.get("image") or "")):
            yield "InvalidImageName", f"InvalidImageName: {image}"
        for message in _probes_without_port(container, "startupProbe", "readinessProbe"):
            yield "", message


def find_broken_liveness_probes(spec: Object) -> list[str]:
    """Describe each liveness probe in *spec* that names an undeclared port. Such a probe never restarts anything."""
    return [
        why for container in spec.get("containers") or () for why in _probes_without_port(container, "livenessProbe")
    ]


def lacks_probe_port(spec: Object) -> bool:
    """Return True if ``why_never_ready`` blames a probe that names an undeclared port."""
    return bool(why_never_ready(spec)) and not waiting_reason(spec)


def _probes_without_port(container: Object, *kinds: str) -> Iterator[str]:
    """Describe each probe of *kinds* that names an undeclared port (ResolveContainerPort in pkg/probe/util.go)."""
    names = {port.get("name") for port in container.get("ports") or ()}
    for kind in kinds:
        probe = container.get(kind) or {}
        port = (probe.get("httpGet") or probe.get("tcpSocket") or {}).get("port")
        if isinstance(port, str) and not port.isdecimal() and port not in names:
            yield f"its {kind} uses port {port}, which container {container.get('name')} does not declare"


def _is_malformed(image: str) -> bool:
    """Return True if *image* has an empty tag or an upper-case repository (normalize.go in distribution/reference)."""
    if _PLACEHOLDER.search(image):
        return False
    first, slash, rest = image.partition("@")[0].partition("/")
    has_domain = slash and ("." in first or ":" in first or first == "localhost" or first != first.lower())
    repository, colon, tag = (rest if has_domain else first + slash + rest).partition(":")
    return repository != repository.lower() or bool(colon and not tag)
