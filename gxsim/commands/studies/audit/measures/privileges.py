"""Measures of the RBAC permissions of ServiceAccounts, and of container security contexts."""

from collections import defaultdict
from collections.abc import Callable, Iterator
from fnmatch import fnmatchcase
from typing import Any

from gxsim.analysis.inputs.rbac.accounts import known_accounts
from gxsim.analysis.inputs.rbac.authorizer import Grant
from gxsim.analysis.inputs.rbac.privileges import makes_account_admin
from gxsim.commands.changes.review.base.inspection import Inspection
from gxsim.commands.studies.audit.measure import Measurement, MeasureTopic, not_measured
from gxsim.commands.studies.audit.quantities import NAMES, NUMBER, TEXT, TRUTH
from gxsim.commands.studies.audit.source_lines import SourceLines, container_lines
from gxsim.commands.studies.audit.subject import AuditSubject
from gxsim.kube.apiserver import pod_security_checks
from gxsim.loader.files.fields import suggest_name
from gxsim.model.k8s.rbac import ACCOUNT
from gxsim.util.units import counted, listed

MEASURES = MeasureTopic()


def _inspection(subject: AuditSubject) -> Inspection:
    return Inspection(subject.placed, subject.case.objects)


def _matches(key: str, patterns: str) -> bool:
    """Return True if one of *patterns* matches *key*. A pattern without a slash ignores the namespace."""
    return any(fnmatchcase(key if "/" in pattern else key.partition("/")[2], pattern) for pattern in patterns.split())


@MEASURES.declare("accounts(ACCOUNTS)", NUMBER, "ServiceAccounts that match NAME or NAMESPACE/NAME")
def _measure_accounts(subject: AuditSubject, patterns: str) -> Measurement:
    """Measure the number of ServiceAccounts that match *patterns*."""
    cluster = subject.case.cluster
    if cluster.lacks(ACCOUNT):
        return not_measured("The snapshot does not show the ServiceAccounts.", lacking="the ServiceAccounts")
    keys = sorted(account.key for account in known_accounts(cluster) if _matches(account.key, patterns))
    if not keys:
        nearest = suggest_name(patterns, [account.key for account in known_accounts(cluster)])
        unmatched = f"no account matches {patterns!r}; {nearest}"
        return Measurement(value=0, evidence=f"No account matches {patterns}.", unmatched=unmatched)
    evidence = f"The input has the account{'s' if len(keys) > 1 else ''} {listed(keys, 3)}."
    return Measurement(value=len(keys), evidence=evidence, command=subject.command("can-i", "--list", "--as", keys[0]))


def _is_cross_namespace(grant: Grant, namespace: str) -> bool:
    """Return True if *grant* reaches outside *namespace*. Built-in grants such as discovery do not count."""
    return grant.namespace != namespace and bool(grant.rule.resources) and not grant.is_built_in


@MEASURES.declare(
    "accounts_across_namespaces(ACCOUNTS)",
    NUMBER,
    "Matching accounts with permissions outside their namespace, beyond the defaults",
    predicate=_is_cross_namespace,
    action="use the API outside its namespace",
)
@MEASURES.declare(
    "cluster_admins(ACCOUNTS)",
    NUMBER,
    "Matching accounts with cluster-admin permissions; `gxsim check` lists escalation paths",
    predicate=lambda grant, _: makes_account_admin(grant),
    action="do everything in the cluster",
)
def _measure_accounts_with(
    subject: AuditSubject, patterns: str, *, predicate: Callable[[Grant, str], bool], action: str
) -> Measurement:
    """Measure how many matching accounts have a grant for which ``predicate(grant, namespace)`` is true.

    *action* describes what such a grant allows, for the evidence.
    """
    permissions, all_accounts = subject.cached(_inspection).permissions, _measure_accounts(subject, patterns)
    if all_accounts.value is None:
        return all_accounts
    if not all_accounts.value:
        raise ValueError(all_accounts.unmatched)
    if missing := permissions.missing:
        return not_measured(f"The snapshot lacks the kinds {listed(missing)}.", lacking="the roles and bindings")
    accounts = sorted(account for account in known_accounts(subject.case.cluster) if _matches(account.key, patterns))
    grants = {
        account: [grant for grant in permissions.grants(account) if predicate(grant, account.namespace)]
        for account in accounts
    }
    if not (holders := [account for account in accounts if grants[account]]):
        return Measurement(value=0, evidence=f"No binding lets {patterns} {action}.", command=all_accounts.command)
    evidence = f"{grants[holders[0]][0].binding} lets the account {holders[0].key} {action}."
    return Measurement(
        value=len(holders), evidence=evidence, command=subject.command("can-i", "--list", "--as", holders[0].key)
    )


def _security_settings(subject: AuditSubject, patterns: str, *steps: str) -> Iterator[tuple[str, Any]]:
    """Yield (workload, value) for the securityContext field at *steps* of each container, or else of its pod."""
    groups = subject.cached(_inspection).groups
    for pattern in patterns.split() or [""]:
        if not any(_matches(group.name, pattern) for group in groups):
            raise ValueError(
                f"no workload matches {pattern!r}; {suggest_name(pattern, [group.name for group in groups])}"
            )
    for group in (group for group in groups if _matches(group.name, patterns)):
        pod = pod_security_checks.CheckedPod(group.template.manifest, subject.cached(_inspection).minor)
        pod_setting, *container_settings = pod.security_context_fields(*steps)
        yield from (
            (group.name, pod_setting.value if setting.value is None else setting.value)
            for setting in container_settings
        )


def _summarize_setting(subject: AuditSubject, patterns: str, *steps: str) -> tuple[list[Any], str, SourceLines]:
    """Return the distinct values of a securityContext field, a sentence on them, and their source lines.

    None stands for containers that do not set the field.
    """
    workloads = defaultdict[Any, list[str]](list)
    for name, value in _security_settings(subject, patterns, *steps):
        workloads[tuple(value) if isinstance(value, list) else value].append(name)
    rarest_first = sorted(workloads, key=lambda value: len(workloads[value]))
    parts = [f"{_format_setting(value)} in {_describe_containers(workloads[value])}" for value in rarest_first]
    names = (name for value in rarest_first for name in workloads[value])
    lines = container_lines(subject, names, "securityContext", *steps)
    return [*workloads], f"{'.'.join(steps)} is {listed(parts, 3)}.", lines


def _describe_containers(workloads: list[str]) -> str:
    """Count containers in words, given the name of each one's workload in *workloads*."""
    names = sorted(set(workloads))
    return f"{counted(len(workloads), 'container')} of {counted(len(names), 'workload') if names[1:] else names[0]}"


def _format_setting(value: Any) -> str:
    """Format a field value as in YAML, or as ``not set``."""
    if isinstance(value, tuple):
        return f"[{', '.join(value)}]"
    if value is None:
        return "not set"
    return str(value).lower() if isinstance(value, bool) else str(value)


@MEASURES.declare("runs_as_non_root(WORKLOADS)", TRUTH, "Whether every container has runAsNonRoot")
def _measure_run_as_non_root(subject: AuditSubject, patterns: str) -> Measurement:
    values, evidence, lines = _summarize_setting(subject, patterns, "runAsNonRoot")
    return Measurement(value=all(values), evidence=evidence, read_from=lines)


@MEASURES.declare("runs_as_user(WORKLOADS)", NUMBER, "The runAsUser of each container")
def _measure_run_as_user(subject: AuditSubject, patterns: str) -> Measurement:
    values, evidence, lines = _summarize_setting(subject, patterns, "runAsUser")
    if None in values:
        return not_measured(evidence, lacking="the users of the images")
    return Measurement(value=(min(values), max(values)), is_per_object=True, evidence=evidence, read_from=lines)


@MEASURES.declare(
    "allows_privilege_escalation(WORKLOADS)", TRUTH, "Whether any container lacks `allowPrivilegeEscalation: false`"
)
def _measure_privilege_escalation(subject: AuditSubject, patterns: str) -> Measurement:
    values, evidence, lines = _summarize_setting(subject, patterns, "allowPrivilegeEscalation")
    return Measurement(value=values != [False], evidence=evidence, read_from=lines)


@MEASURES.declare("dropped_capabilities(WORKLOADS)", NAMES, "Capabilities that every container drops")
def _measure_dropped_capabilities(subject: AuditSubject, patterns: str) -> Measurement:
    """Measure the capabilities that every matching container drops."""
    values, evidence, lines = _summarize_setting(subject, patterns, "capabilities", "drop")
    return Measurement(
        value=frozenset.intersection(*(frozenset(dropped or ()) for dropped in values)),
        evidence=evidence,
        read_from=lines,
    )


@MEASURES.declare("seccomp_profile(WORKLOADS)", TEXT, "Seccomp profile types of the containers")
def _measure_seccomp_profile(subject: AuditSubject, patterns: str) -> Measurement:
    values, evidence, lines = _summarize_setting(subject, patterns, "seccompProfile", "type")
    return Measurement(value=", ".join(sorted(map(_format_setting, values))), evidence=evidence, read_from=lines)
