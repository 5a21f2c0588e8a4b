"""Validate Deployments, ReplicaSets, StatefulSets and DaemonSets."""

from gxsim.kube.apiserver.field_errors import (
    FieldErrors,
    Object,
    forbidden,
    invalid,
    invalid_choice,
    not_negative,
    not_supported,
    one_of,
    required,
    well_formed,
)
from gxsim.kube.apiserver.syntax import dns_label, percent
from gxsim.kube.apiserver.validation.int_or_percent import count_or_percent_violations, max_percent_violations
from gxsim.kube.apiserver.validation.metadata import matches, selector_violations
from gxsim.kube.apiserver.validation.pods import template_violations
from gxsim.kube.apiserver.validation.storage import claim_spec_violations


def deployment_violations(obj: Object) -> FieldErrors:
    """Yield the validation errors of a Deployment."""
    spec = obj.get("spec") or {}
    yield from not_negative("spec.replicas", spec.get("replicas"))
    yield from _replica_violations(spec, "deployment")
    yield from _deployment_strategy_violations("spec.strategy", spec.get("strategy") or {})
    yield from not_negative("spec.minReadySeconds", spec.get("minReadySeconds"))
    yield from not_negative("spec.revisionHistoryLimit", spec.get("revisionHistoryLimit"))
    deadline = spec.get("progressDeadlineSeconds")
    yield from not_negative("spec.progressDeadlineSeconds", deadline)
    if deadline is not None and deadline <= (spec.get("minReadySeconds") or 0):
        yield invalid("spec.progressDeadlineSeconds", deadline, "must be greater than minReadySeconds")


def replica_set_violations(obj: Object) -> FieldErrors:
    """Yield the validation errors of a ReplicaSet."""
    spec = obj.get("spec") or {}
    yield from not_negative("spec.replicas", spec.get("replicas"))
    yield from not_negative("spec.minReadySeconds", spec.get("minReadySeconds"))
    yield from _replica_violations(spec, "deployment")


def stateful_set_violations(obj: Object) -> FieldErrors:
    """Yield the validation errors of a StatefulSet."""
    spec = obj.get("spec") or {}
    policy = spec.get("podManagementPolicy")
    if policy not in ("OrderedReady", "Parallel"):
        yield invalid_choice("spec.podManagementPolicy", policy, "must be 'OrderedReady' or 'Parallel'")
    strategy = spec.get("updateStrategy") or {}
    partition = (strategy.get("rollingUpdate") or {}).get("partition")
    if strategy.get("type") not in ("RollingUpdate", "OnDelete", "Recreate"):
        detail = "must be 'RollingUpdate', 'OnDelete', or 'Recreate'"
        yield invalid_choice("spec.updateStrategy", dict(strategy), detail)
    elif strategy["type"] != "RollingUpdate" and strategy.get("rollingUpdate") is not None:
        detail = "only allowed for updateStrategy 'RollingUpdate'"
        yield invalid("spec.updateStrategy.rollingUpdate", dict(strategy["rollingUpdate"]), detail)
    yield from not_negative("spec.updateStrategy.rollingUpdate.partition", partition)
    unavailable = (strategy.get("rollingUpdate") or {}).get("maxUnavailable")
    yield from count_or_percent_violations("spec.updateStrategy.rollingUpdate.maxUnavailable", unavailable)
    retention = spec.get("persistentVolumeClaimRetentionPolicy") or {}
    for field in ("whenDeleted", "whenScaled"):
        field_path = f"spec.persistentVolumeClaimRetentionPolicy.{field}"
        yield from one_of(field_path, retention.get(field), ("Retain", "Delete"))
    for field in ("replicas", "minReadySeconds", "revisionHistoryLimit"):
        yield from not_negative(f"spec.{field}", spec.get(field))
    yield from not_negative("spec.ordinals.start", (spec.get("ordinals") or {}).get("start"))
    yield from well_formed("spec.serviceName", spec.get("serviceName"), dns_label)
    for index, claim in enumerate(spec.get("volumeClaimTemplates") or ()):
        yield from claim_spec_violations(f"spec.volumeClaimTemplates[{index}].spec", claim.get("spec") or {})
    yield from _replica_violations(_with_claims(spec), "statefulset")


def daemon_set_violations(obj: Object) -> FieldErrors:
    """Yield the validation errors of a DaemonSet."""
    spec = obj.get("spec") or {}
    problems = list(selector_violations("spec.selector", spec.get("selector")))
    yield from problems
    if not problems:
        yield from _mismatch_violations(spec)
    yield from _empty_selector_violations(spec.get("selector"), "daemonset")
    yield from template_violations("spec.template", spec.get("template") or {})
    yield from _long_running_violations(spec, "DaemonSet")
    yield from not_negative("spec.minReadySeconds", spec.get("minReadySeconds"))
    strategy = spec.get("updateStrategy") or {}
    path = "spec.updateStrategy"
    if strategy.get("type") == "RollingUpdate":
        update = strategy.get("rollingUpdate") or {}
        yield from _daemon_rolling_violations(f"{path}.rollingUpdate", update)
    elif strategy.get("type") != "OnDelete":
        yield not_supported(path, dict(strategy), ("RollingUpdate", "OnDelete"))
    yield from not_negative("spec.revisionHistoryLimit", spec.get("revisionHistoryLimit"))


def _replica_violations(spec: Object, owner: str) -> FieldErrors:
    """Yield the errors of a workload's selector and, if the selector is valid, of its pod template.

    *owner* is the workload's kind as the messages spell it, such as ``statefulset``.
    """
    selector = spec.get("selector")
    problems = list(selector_violations("spec.selector", selector))
    if selector is None:
        yield required("spec.selector")
    yield from problems
    yield from _empty_selector_violations(selector, owner)
    if problems:
        yield invalid("spec.selector", selector, "" if owner == "statefulset" else "invalid label selector")
        return
    yield from _mismatch_violations(spec)
    yield from template_violations("spec.template", spec.get("template") or {})
    yield from _long_running_violations(spec, "StatefulSet" if owner == "statefulset" else "ReplicaSet")


def _empty_selector_violations(selector: Object | None, owner: str) -> FieldErrors:
    if selector is not None and not (selector.get("matchLabels") or selector.get("matchExpressions")):
        yield invalid("spec.selector", selector, f"empty selector is invalid for {owner}")


def _mismatch_violations(spec: Object) -> FieldErrors:
    """Yield an error if the selector is missing or does not match the template's labels."""
    selector = spec.get("selector")
    labels = ((spec.get("template") or {}).get("metadata") or {}).get("labels")
    if selector is None or not matches(selector, labels or {}):
        detail = "`selector` does not match template `labels`"
        yield invalid("spec.template.metadata.labels", labels, detail)


def _long_running_violations(spec: Object, owner: str) -> FieldErrors:
    """Yield an error for a restart policy or deadline that a long-running workload may not have."""
    pod_spec = (spec.get("template") or {}).get("spec") or {}
    if pod_spec.get("restartPolicy") != "Always":
        yield not_supported("spec.template.spec.restartPolicy", pod_spec.get("restartPolicy"), ("Always",))
    if pod_spec.get("activeDeadlineSeconds") is not None:
        detail = f"activeDeadlineSeconds in {owner} is not Supported"
        yield forbidden("spec.template.spec.activeDeadlineSeconds", detail)


def _with_claims(spec: Object) -> Object:
    """Return a StatefulSet's spec with a pod volume added for each volume claim template."""
    template = spec.get("template") or {}
    pod_spec = template.get("spec") or {}
    names = [(claim.get("metadata") or {}).get("name") for claim in spec.get("volumeClaimTemplates") or ()]
    other_volumes = [volume for volume in pod_spec.get("volumes") or () if volume.get("name") not in names]
    claim_volumes = [{"name": name, "persistentVolumeClaim": {"claimName": name}} for name in names]
    return {**spec, "template": {**template, "spec": {**pod_spec, "volumes": [*other_volumes, *claim_volumes]}}}


def _deployment_strategy_violations(path: str, strategy: Object) -> FieldErrors:
    kind, update = strategy.get("type"), strategy.get("rollingUpdate")
    if kind == "Recreate":
        if update is not None:
            detail = "may not be specified when strategy `type` is 'Recreate'"
            yield forbidden(f"{path}.rollingUpdate", detail)
        return
    if kind != "RollingUpdate":
        yield not_supported(path, dict(strategy), ("Recreate", "RollingUpdate"))
        return
    unavailable, surge = (update or {}).get("maxUnavailable"), (update or {}).get("maxSurge")
    field_path = f"{path}.rollingUpdate"
    yield from count_or_percent_violations(f"{field_path}.maxUnavailable", unavailable)
    yield from count_or_percent_violations(f"{field_path}.maxSurge", surge)
    if not _amount(unavailable) and not _amount(surge):
        yield invalid(f"{field_path}.maxUnavailable", unavailable, "may not be 0 when `maxSurge` is 0")
    yield from max_percent_violations(f"{field_path}.maxUnavailable", unavailable)


def _daemon_rolling_violations(path: str, update: Object) -> FieldErrors:
    unavailable, surge = update.get("maxUnavailable"), update.get("maxSurge")
    if _amount(unavailable) and _amount(surge):
        yield invalid(f"{path}.maxSurge", surge, "may not be set when maxUnavailable is non-zero")
    if not _amount(unavailable) and not _amount(surge):
        yield required(f"{path}.maxUnavailable", "cannot be 0 when maxSurge is 0")
    for field, value in (("maxUnavailable", unavailable), ("maxSurge", surge)):
        yield from count_or_percent_violations(f"{path}.{field}", value)
        yield from max_percent_violations(f"{path}.{field}", value)


def _amount(value: int | str | None) -> int:
    """Return the number in an integer or percentage, or 0 if it is invalid."""
    if isinstance(value, str):
        return 0 if percent(value) else int(value[:-1])
    return value or 0
