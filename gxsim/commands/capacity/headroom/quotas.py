"""Find the ResourceQuotas that leave little capacity for more replicas, however much is free on the nodes."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from math import inf
from typing import Annotated

from gxsim.analysis.fit.placement.increments import find_pod_creators
from gxsim.kube.controllers.admission.admission import Admission
from gxsim.kube.state import NO_OWNER, ClusterState
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.k8s.cluster import SCALABLE_KINDS

TIGHT_PERCENT = 75  # chosen: above this, a third more replicas would be rejected; TightQuotaRow names it too


class TightQuotaRow(Row, frozen=True):
    """Beside `load_limits`: the ResourceQuotas on pods that are at least 75% used, fullest first."""

    namespace: Annotated[str, "Namespace of the ResourceQuota", "Namespace"]
    quota: Annotated[str, "Its name", "Quota"]
    resource: Annotated[str, "The resource that runs out, such as limits.cpu", "Resource"]
    used_percent: Annotated[float, "Share of that resource in use", "Used percent"]
    more_pods: Annotated[int, "Further pods that it admits, as the median over the namespace's workloads", "More pods"]


TIGHT_QUOTAS = TableSchema.of(TightQuotaRow, "tight_quotas", given_by=("gxsim headroom",))


def find_tight_quotas(state: ClusterState, namespace: str = "") -> Table[TightQuotaRow] | None:
    """Build the table ``tight_quotas`` for *namespace* or the whole cluster. Return None if no quota is tight."""
    if not state.cluster.quotas:
        return None
    state = state.copy()
    admission, creators = Admission(state), find_pod_creators(state)
    by_namespace = defaultdict[str, list[int]](list)
    for row, owner in enumerate(state.owners):
        is_scalable = owner.parent == NO_OWNER and not owner.deleted and owner.kind in SCALABLE_KINDS
        if is_scalable and owner.replicas and namespace in ("", owner.namespace):
            by_namespace[owner.namespace].append(creators[row])
    tight = []
    for name, owners in by_namespace.items():
        limits = sorted(_find_limits(state, admission, name, owners), key=lambda limit: limit.more_pods)
        if limits:
            median = limits[(len(limits) - 1) // 2]
            if median.used_percent >= TIGHT_PERCENT:
                tight.append(median)
    return TIGHT_QUOTAS.build(sorted(tight, key=lambda limit: -limit.used_percent)) if tight else None


def _find_limits(
    state: ClusterState, admission: Admission, namespace: str, owners: Sequence[int]
) -> Iterator[TightQuotaRow]:
    """Yield a row for each of *owners* whose pods a quota limits."""
    for owner in owners if admission.quotas.get(namespace) else ():
        more_pods, denial = admission.quota_headroom(state, owner, now=inf)
        quota = admission.quotas[namespace].get(denial.exceeded_quota) if denial else None
        if denial is None or quota is None:
            continue
        used = admission.used[namespace].get(quota.name, {})
        shares = {
            resource: float(used[resource].value / hard.value) if hard.value else 1.0
            for resource, hard in quota.hard.items()
            if resource in denial.resources and resource in used
        }
        if shares:
            fullest = max(shares, key=shares.__getitem__)
            yield TightQuotaRow(
                namespace=namespace,
                quota=quota.name,
                resource=fullest,
                used_percent=100 * shares[fullest],
                more_pods=more_pods,
            )
