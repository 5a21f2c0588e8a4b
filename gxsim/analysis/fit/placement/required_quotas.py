"""Find the ResourceQuota limits that would admit all rejected pods. A denial tells only what the first one exceeds."""

import math
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from fractions import Fraction
from functools import cache, reduce

import numpy as np

from gxsim.kube.apiserver.pod_requests import Quantities, add_quantities
from gxsim.kube.apiserver.quota import add_usage, subtract_usage, usage_increase
from gxsim.kube.controllers.admission.admission import Admission, QuotaUsage
from gxsim.kube.controllers.workloads.missing_pods import missing_pods
from gxsim.kube.state import ClusterState, pod_top_owners, top_owner
from gxsim.util.units import Quantity

RequiredQuotas = Mapping[str, Quantities]  # new values for ``spec.hard``, by the namespace and name of the quota


def find_required_quotas(state: ClusterState, extra_pods: Sequence[tuple[int, int]] = ()) -> RequiredQuotas:
    """Return the limits that must rise for all the pods that quotas reject in the initial *state*, and their PVCs.

    They then also admit any one of *extra_pods*: so many more pods of the owner in a row.
    """
    if not (find_rejected_owners(state) or (extra_pods and state.cluster.quotas)):
        return {}
    admission = Admission(state)
    rejected = sum_rejected_usage(state, admission)
    requests = list(rejected.items())
    for index, pods in extra_pods:
        owner = state.owners[index]
        usage = admission.pod_demands(admission.mutate(state, owner.template, index))
        requests.append((owner.namespace, reduce(add_usage, [usage] * pods, rejected.get(owner.namespace, {}))))

    required: RequiredQuotas = {}
    for namespace, request in requests:
        for name, resource, total in _list_exceeded(state, admission, namespace, request):
            required = join_quotas(required, {f"{namespace}/{name}": {resource: total}})
    return required


def join_quotas(first: RequiredQuotas, second: RequiredQuotas) -> RequiredQuotas:
    """Return the higher of each limit in *first* and *second*."""
    joined = {quota: dict(limits) for quota, limits in first.items()}
    for quota, limits in second.items():
        amounts = joined.setdefault(quota, {})
        for resource, limit in limits.items():
            amounts[resource] = max(limit, amounts.get(resource, limit), key=lambda amount: amount.value)
    return joined


def sum_rejected_usage(state: ClusterState, admission: Admission) -> dict[str, QuotaUsage]:
    """Return what the pods that quotas reject in the initial *state* would add with their PVCs, by namespace."""
    requested = dict[str, QuotaUsage]()
    for index in find_rejected_owners(state):
        namespace = state.owners[index].namespace
        for usage in _list_added_usage(state, admission, index):
            requested[namespace] = add_usage(requested.get(namespace, {}), usage)
    return requested


def find_rejected_workloads(state: ClusterState) -> set[int]:
    """Return the rows of the top-level workloads whose pods a full quota rejects in the initial *state*."""
    return {top_owner(state, row) for row in find_rejected_owners(state)}


def find_rejected_owners(state: ClusterState) -> list[int]:
    """Return the rows of the controllers whose pods a full quota rejects in the initial *state*."""
    rejected = {(event.kind, event.name) for event in state.events if event.denial and event.denial.exceeded_quota}
    return [row for row, owner in enumerate(state.owners) if (owner.kind, owner.key) in rejected]


def find_quota_shortage(state: ClusterState, owner: int, pods: int) -> RequiredQuotas:
    """Return by how much each limit must rise to admit so many more *pods* of *owner*."""
    admission, namespace = Admission(state), state.owners[owner].namespace
    usage = admission.pod_demands(admission.mutate(state, state.owners[owner].template, owner))
    shortage = defaultdict[str, Quantities](dict)
    for name, resource, total in _list_exceeded(state, admission, namespace, reduce(add_usage, [usage] * pods)):
        hard = admission.quotas[namespace][name].hard[resource]
        shortage[f"{namespace}/{name}"][resource] = Quantity(total.value - hard.value, total.family)
    return dict(shortage)


def find_quota_limits(requests: Iterable[tuple[ClusterState, int, int]]) -> RequiredQuotas:
    """Return the limits that admit each of *requests* alone: in a state, so many more pods of the owner in a row.

    The limits also cover what the state uses already of the resources that those pods request.
    """
    limits, get_admission = defaultdict[str, Quantities](dict), cache(Admission)
    for state, owner, pods in requests:
        admission, namespace = get_admission(state), state.owners[owner].namespace
        usage = admission.pod_demands(admission.mutate(state, state.owners[owner].template, owner))
        request = reduce(add_usage, [usage] * pods, subtract_usage(usage, usage))
        if state.owners[owner].workload.claim_templates:  # Requesting 0 of a resource tests its present usage.
            for claim in state.storage.claims.values():
                of_claim = admission.claim_demands(claim) if claim.namespace == namespace else {}
                request = add_usage(request, subtract_usage(of_claim, of_claim))
        for name, resource, total in _list_exceeded(state, admission, namespace, request):
            amounts = limits[f"{namespace}/{name}"]
            amounts[resource] = max(total, amounts.get(resource, total), key=lambda amount: amount.value)
    return dict(limits)


def find_failover_quotas(state: ClusterState, namespace: str, failures: Iterable[Collection[int]]) -> RequiredQuotas:
    """Return the limits under which *namespace* can replace its pods on the nodes of any one of *failures*.

    The old pods still count, because those of an unreachable node stay Terminating.
    """
    admission = Admission(state)
    limits: RequiredQuotas = {}
    rows = [row for row, owner in enumerate(state.owners) if owner.namespace == namespace and owner.kind != "DaemonSet"]
    pods = np.flatnonzero(state.pod_active & np.isin(state.pod_owner, rows))
    for nodes in failures:
        request: QuotaUsage = {}
        for pod in pods[np.isin(state.pod_node[pods], list(nodes))].tolist():
            request = add_usage(request, admission.pod_demands(state.template_of(pod)))
        for name, resource, total in _list_exceeded(state, admission, namespace, request):
            limits = join_quotas(limits, {f"{namespace}/{name}": {resource: round_quota(resource, total)}})
    return limits


def _list_exceeded(
    state: ClusterState, admission: Admission, namespace: str, request: QuotaUsage
) -> Iterator[tuple[str, str, Quantity]]:
    """Yield the quota, resource and total usage for each limit in *namespace* that *request* would exceed."""
    totals = add_usage(admission.quota_usage(state, namespace, 0.0), request)
    for name, quota in admission.quotas[namespace].items():
        for resource in request.get(name, {}):
            if totals[name][resource].value > quota.hard[resource].value:
                yield name, resource, totals[name][resource]


def _list_added_usage(state: ClusterState, admission: Admission, owner: int) -> Iterator[QuotaUsage]:
    """Yield the usage of each pod that *owner* lacks, and the growth of those that its rollout has yet to replace."""
    existing = np.flatnonzero(state.pod_exists & (state.pod_owner == owner)).tolist()
    usage = admission.pod_demands(admission.mutate(state, state.owners[owner].template, owner))
    for missing in missing_pods(state, owner, existing):
        yield usage
        yield from map(admission.claim_demands, missing.claims)
    for pod in np.flatnonzero(state.pod_active & (pod_top_owners(state) == top_owner(state, owner))).tolist():
        yield usage_increase(admission.pod_demands(state.template_of(pod)), usage)


def sum_quotas(state: ClusterState, added: Mapping[str, Quantities], admission: Admission) -> dict[str, Quantities]:
    """Add the usage of *state* to the amounts that are *added* to each quota. Other resources are left out."""
    totals = {}
    for key, amounts in added.items():
        namespace, _, name = key.partition("/")
        used = admission.quota_usage(state, namespace, 0.0).get(name, {})
        totals[key] = add_quantities({resource: used[resource] for resource in amounts if resource in used}, amounts)
    return totals


def round_quota(resource: str, amount: Quantity) -> Quantity:
    """Round a quota's *amount* of *resource* up to whole CPUs, GiB or objects, or to tenths and MiB below 2 of them."""
    if resource.endswith(("memory", "storage")) or "hugepages-" in resource:
        unit = 2**30 if amount.value >= 2 * 2**30 else 2**20
        return Quantity(Fraction(math.ceil(amount.value / unit) * unit), "binary")
    step = Fraction(1, 10) if resource.endswith("cpu") and amount.value < 2 else Fraction(1)
    return Quantity(math.ceil(amount.value / step) * step)
