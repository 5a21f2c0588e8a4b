"""Pod Security admission: read a namespace's level from its labels, and check pods against it."""

import re
from collections.abc import Iterable, Mapping
from functools import cache

from msgspec import Struct

from gxsim.kube.apiserver.field_errors import FieldErrors, invalid
from gxsim.kube.apiserver.pod_security_checks import (
    BASELINE,
    CHECKS,
    RESTRICTED,
    CheckedPod,
    FieldFix,
    Object,
    PodSecurityCheck,
)
from gxsim.model.k8s.denial import POD_SECURITY, Denial

# Labels, modes and levels: k8s.io/pod-security-admission api/constants.go.
PREFIX = "pod-security.kubernetes.io/"
ENFORCE, WARN, AUDIT = MODES = ("enforce", "warn", "audit")
PRIVILEGED, LATEST = "privileged", "latest"
LEVELS = (PRIVILEGED, BASELINE, RESTRICTED)  # From least to most restrictive.
VERSION = re.compile(r"v1\.(0|[1-9][0-9]*)")
NEWEST_MINOR = 37  # The last version in which a check changed.


class PodViolation(Struct, frozen=True):
    """A failed Pod Security ``check`` and the ``level`` that it belongs to.

    ``reason`` and ``detail`` use the API server's wording. ``fixes`` lists the offending fields with advice.
    """

    check: str
    level: str
    reason: str
    detail: str
    fixes: tuple[FieldFix, ...]

    @property
    def path(self) -> str:
        """The path of the first offending field, such as ``spec.containers[0].securityContext.privileged``."""
        return self.fixes[0].path

    def __str__(self) -> str:
        return f"{self.reason} ({self.detail})"


class PodSecurityStandard(Struct, frozen=True):
    """A Pod Security Standards ``level`` as defined in a ``version``, such as ``v1.33``."""

    level: str = PRIVILEGED
    version: str = LATEST

    def __str__(self) -> str:
        return f"{self.level}:{self.version}"

    @property
    def rank(self) -> int:
        """The strictness of the level, from 0 for privileged to 2 for restricted."""
        return LEVELS.index(self.level)

    def violations(self, pod: Object, server_minor: int | None = None) -> list[PodViolation]:
        """Return the checks that *pod* fails. The version is capped at the server's, 1.*server_minor*."""
        minor = min(_minor(self.version), server_minor or NEWEST_MINOR)
        subject = CheckedPod(pod, minor)
        return [
            PodViolation(check.name, check.level, failure.reason, failure.detail, tuple(failure.fixes))
            for check in _checks(self.level, minor)
            if (failure := check.evaluate(subject))
        ]

    def format_violations(self, violations: Iterable[PodViolation]) -> str:
        """Format *violations* as the API server does after ``violates`` or ``would violate``."""
        return f'PodSecurity "{self}": {", ".join(map(str, violations))}'

    def denial(self, violations: Iterable[PodViolation], advice: str = "") -> Denial:
        """Build the admission denial for a pod with these *violations*."""
        problem = f"violates {self.format_violations(violations)}"
        return Denial(problem=problem, rule=POD_SECURITY, rule_name=str(self), advice=advice)


def standard_from_labels(labels: Mapping[str, str], mode: str = ENFORCE) -> PodSecurityStandard:
    """Return the standard that a namespace's *labels* set for *mode*, assuming no cluster-wide defaults.

    An invalid level is enforced as restricted. The warn level defaults to the enforced one (PolicyToEvaluate in
    k8s.io/pod-security-admission api/helpers.go).
    """
    level, version = labels.get(f"{PREFIX}{mode}"), labels.get(f"{PREFIX}{mode}-version")
    if mode == WARN and level is None and labels.get(f"{PREFIX}{ENFORCE}") in LEVELS:
        level = labels[f"{PREFIX}{ENFORCE}"]
        version = version or labels.get(f"{PREFIX}{ENFORCE}-version")
    if level not in LEVELS:
        level = RESTRICTED if level is not None and mode == ENFORCE else PRIVILEGED
    return PodSecurityStandard(level, version if version and VERSION.fullmatch(version) else LATEST)


def validate_pod_security_labels(namespace: Object) -> FieldErrors:
    """Yield an error for each invalid Pod Security label on a Namespace."""
    metadata = namespace.get("metadata")
    labels = metadata.get("labels") if isinstance(metadata, dict) else None
    if not isinstance(labels, dict):
        return
    for key in (f"{PREFIX}{mode}" for mode in MODES):
        level, version = labels.get(key, PRIVILEGED), labels.get(f"{key}-version", LATEST)
        if level not in LEVELS:
            yield invalid(f"metadata.labels[{key}]", level, f"must be one of {', '.join(LEVELS)}")
        if version != LATEST and not VERSION.fullmatch(str(version)):
            yield invalid(f"metadata.labels[{key}-version]", version, 'must be "latest" or "v1.x"')


def _minor(version: str) -> int:
    """Return the minor number of a version such as ``v1.33``, or the newest known one for any other text."""
    match = VERSION.fullmatch(version)
    return int(match[1]) if match else NEWEST_MINOR


@cache
def _checks(level: str, minor: int) -> tuple[PodSecurityCheck, ...]:
    """Return the checks that apply at *level* in Kubernetes 1.*minor*, including those of lower levels."""
    levels = LEVELS[: LEVELS.index(level) + 1]
    checks = [check for check in CHECKS if check.level in levels and check.since <= minor]
    overridden = {check.overrides for check in checks}
    return tuple(check for check in checks if check.name not in overridden)
