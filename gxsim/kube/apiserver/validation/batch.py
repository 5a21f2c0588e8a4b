"""Validate Jobs and CronJobs."""

from gxsim.kube.apiserver.cron import schedule_problem, time_zone_problem
from gxsim.kube.apiserver.field_errors import (
    FieldErrors,
    Object,
    invalid,
    not_negative,
    not_supported,
    one_of,
    required,
    required_one_of,
)
from gxsim.kube.apiserver.kind_defaults import JOB_LABELS
from gxsim.kube.apiserver.validation.metadata import matches
from gxsim.kube.apiserver.validation.pods import template_violations

_COUNTS = (
    "parallelism",
    "completions",
    "activeDeadlineSeconds",
    "backoffLimit",
    "ttlSecondsAfterFinished",
    "backoffLimitPerIndex",
    "maxFailedIndexes",
)
_MAX_INDEXED_PARALLELISM = 100_000
_ACTIONS = ("Count", "FailIndex", "FailJob", "Ignore")


def job_violations(obj: Object) -> FieldErrors:
    """Yield the validation errors of a Job."""
    spec = obj.get("spec") or {}
    labels = ((spec.get("template") or {}).get("metadata") or {}).get("labels") or {}
    if spec.get("manualSelector"):
        if spec.get("selector") is None:
            yield required("spec.selector")
    elif spec.get("selector") and not matches(spec["selector"], _generated_labels(labels)):
        yield invalid("spec.selector", spec["selector"], "`selector` not auto-generated")
    yield from _job_spec_violations("spec", spec)


def _generated_labels(labels: Object) -> Object:
    """Return those of a Job's pod *labels* that the API server generates: the Job's name and UID."""
    return {key: value for key, value in labels.items() if key in JOB_LABELS}


def cron_job_violations(obj: Object) -> FieldErrors:
    """Yield the validation errors of a CronJob."""
    spec = obj.get("spec") or {}
    schedule, zone = spec.get("schedule") or "", spec.get("timeZone")
    problem = schedule_problem(schedule)
    if not schedule:
        yield required("spec.schedule")
    elif "TZ" in schedule:
        detail = "cannot use TZ or CRON_TZ in schedule, use timeZone field instead"
        yield invalid("spec.schedule", schedule, detail)
    elif problem:
        yield invalid("spec.schedule", schedule, problem)
    if zone is not None and (problem := time_zone_problem(zone)):
        yield invalid("spec.timeZone", zone, problem)
    yield from not_negative("spec.startingDeadlineSeconds", spec.get("startingDeadlineSeconds"))
    yield from required_one_of("spec.concurrencyPolicy", spec.get("concurrencyPolicy"), ("Allow", "Forbid", "Replace"))
    for field in ("successfulJobsHistoryLimit", "failedJobsHistoryLimit"):
        yield from not_negative(f"spec.{field}", spec.get(field))
    job_spec = (spec.get("jobTemplate") or {}).get("spec") or {}
    if job_spec.get("manualSelector"):
        yield not_supported("spec.jobTemplate.spec.manualSelector", True, ("nil", "false"))
    yield from _job_spec_violations("spec.jobTemplate.spec", job_spec)


def _job_spec_violations(path: str, spec: Object) -> FieldErrors:
    for field in _COUNTS:
        yield from not_negative(f"{path}.{field}", spec.get(field))
    yield from _index_violations(path, spec)
    policy = spec.get("podFailurePolicy")
    if policy is not None:
        for index, rule in enumerate(policy.get("rules") or ()):
            yield from _failure_rule_violations(f"{path}.podFailurePolicy.rules[{index}]", rule)
    replacements = ("Failed", "TerminatingOrFailed") if policy is None else ("Failed",)
    yield from one_of(f"{path}.podReplacementPolicy", spec.get("podReplacementPolicy"), replacements)
    template = spec.get("template") or {}
    yield from template_violations(f"{path}.template", template)
    restart, field_path = (template.get("spec") or {}).get("restartPolicy"), f"{path}.template.spec.restartPolicy"
    if restart == "Always":
        yield required(field_path, 'valid values: "OnFailure", "Never"')
    elif restart not in ("OnFailure", "Never"):
        yield not_supported(field_path, restart, ("OnFailure", "Never"))
    if policy is not None and restart != "Never":
        yield invalid(field_path, restart, 'only "Never" is supported when podFailurePolicy is specified')


def _index_violations(path: str, spec: Object) -> FieldErrors:
    """Yield the errors of a Job's ``completionMode`` and of the fields that require Indexed mode."""
    mode = spec.get("completionMode")
    yield from one_of(f"{path}.completionMode", mode, ("NonIndexed", "Indexed"))
    if mode == "Indexed":
        if spec.get("completions") is None:
            yield required(f"{path}.completions", "when completion mode is Indexed")
        if (spec.get("parallelism") or 0) > _MAX_INDEXED_PARALLELISM:
            detail = f"must be less than or equal to {_MAX_INDEXED_PARALLELISM} when completion mode is Indexed"
            yield invalid(f"{path}.parallelism", spec["parallelism"], detail)
    elif mode == "NonIndexed":
        for field in ("backoffLimitPerIndex", "maxFailedIndexes"):
            if spec.get(field) is not None:
                yield invalid(f"{path}.{field}", spec[field], "requires indexed completion mode")
    if mode != "Indexed" and spec.get("successPolicy") is not None:
        yield invalid(f"{path}.successPolicy", spec["successPolicy"], "requires indexed completion mode")
    if spec.get("maxFailedIndexes") is not None and spec.get("backoffLimitPerIndex") is None:
        yield required(f"{path}.backoffLimitPerIndex", "when maxFailedIndexes is specified")


def _failure_rule_violations(path: str, rule: Object) -> FieldErrors:
    """Yield the errors of one *rule* of a Job's ``podFailurePolicy``."""
    yield from required_one_of(f"{path}.action", rule.get("action"), _ACTIONS)
    codes, conditions = rule.get("onExitCodes"), rule.get("onPodConditions")
    if codes is not None:
        yield from required_one_of(f"{path}.onExitCodes.operator", codes.get("operator"), ("In", "NotIn"))
        if not codes.get("values"):
            yield invalid(f"{path}.onExitCodes.values", codes.get("values"), "at least one value is required")
        if codes.get("operator") == "In" and 0 in (codes.get("values") or ()):
            detail = "must not be 0 for the In operator"
            yield invalid(f"{path}.onExitCodes.values[{codes['values'].index(0)}]", 0, detail)
    if codes is not None and conditions:
        yield invalid(path, "", "specifying both OnExitCodes and OnPodConditions is not supported")
    elif codes is None and not conditions:
        yield invalid(path, "", "specifying one of OnExitCodes and OnPodConditions is required")
