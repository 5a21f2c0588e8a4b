"""Find the Pod Security Standards checks that each workload fails, and which of them reject new pods."""

from collections.abc import Iterable
from typing import NamedTuple

from gxsim.analysis.inputs.rbac.pod_groups import WorkloadPods
from gxsim.kube.apiserver.pod_security import PodSecurityStandard, PodViolation
from gxsim.kube.apiserver.pod_security_checks import BASELINE, RESTRICTED
from gxsim.kube.apiserver.pod_security_enforcement import NO_OBSERVATIONS, enforced_standard, remaining_violations
from gxsim.loader.apply.pod_security import template_path
from gxsim.loader.source_locations import ObjectField
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.rbac import Key


class FailedCheck(NamedTuple):
    """A *violation* by the pods of *group*. It *is_rejected* if their namespace enforces the check."""

    group: WorkloadPods
    violation: PodViolation
    is_rejected: bool

    @property
    def place(self) -> ObjectField:
        source = self.group.source
        return ObjectField(source, (*template_path(source[0]), *self.violation.fixes[0].steps))


def failures_by_workload(
    cluster: Cluster, groups: Iterable[WorkloadPods], server_minor: int
) -> list[list[FailedCheck]]:
    """List the distinct failed Pod Security checks, with one list for each workload that has any.

    Only a workload's first pod group is checked for rejection. Baseline is evaluated separately, because restricted
    replaces some of its checks with stricter ones.
    """
    workloads: dict[Key, dict[str, FailedCheck]] = {}
    for group in groups:
        is_first, failures = group.workload not in workloads, workloads.setdefault(group.workload, {})
        if is_first and group.account:  # static pods bypass admission
            shown = cluster.pod_security.get(group.namespace, NO_OBSERVATIONS)
            enforced = remaining_violations(
                group.template, enforced_standard(cluster, group.namespace), shown, group.workload
            )
            failures |= {violation.reason: FailedCheck(group, violation, True) for violation in enforced}
        for level in (BASELINE, RESTRICTED):
            for violation in PodSecurityStandard(level).violations(group.template.manifest, server_minor):
                failures.setdefault(violation.reason, FailedCheck(group, violation, False))
    return [[*failures.values()] for failures in workloads.values() if failures]
