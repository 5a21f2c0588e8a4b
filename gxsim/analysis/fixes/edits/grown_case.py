"""Apply ``--growth`` to a Case, for ``size`` and ``headroom``.

Running pods keep their nodes, and the added ones are left to the scheduler. Quotas and HPAs that would reject them are
raised, so that the answer shows all the capacity that they need.
"""

import math
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import replace
from fractions import Fraction
from typing import Any

from gxsim.analysis.fit.placement.place import place_case
from gxsim.analysis.fit.placement.required_quotas import RequiredQuotas, round_quota, sum_quotas
from gxsim.analysis.fixes.edits.demand_growth import AddedDemand, DemandGrowth, Floats
from gxsim.analysis.fixes.edits.replica_growth import Key, find_replica_caps, load_of_growth, parse_growth
from gxsim.analysis.fixes.edits.stand_ins import STAND_IN_NAMESPACE
from gxsim.analysis.fixes.overlay.state_overlay import as_snapshot_case
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.apiserver.admission_context import object_name, object_namespace
from gxsim.kube.apiserver.pod_requests import Quantities
from gxsim.kube.apiserver.quota import parse_quota
from gxsim.kube.controllers.admission.admission import Admission
from gxsim.kube.controllers.admission.pod_control import NewPod
from gxsim.kube.demand.workloads import build_demand
from gxsim.kube.state import ClusterState
from gxsim.loader.case import Case
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.k8s.cluster import Cluster, Workload
from gxsim.model.k8s.pod import OwnerReference, Pod
from gxsim.util.units import Quantity

IDLE_STAND_INS = Note(category=ASSUMED, subject="placeholder pods", reason="they have requests, but no usage")


def grow_case(case: Case, texts: Sequence[str]) -> tuple[Case, AddedDemand]:
    """Return *case* after the growth *texts*, such as ``20%`` or ``shop=1.5x``. Raises ScenarioError."""
    parsed = [parse_growth(text, "growth") for text in texts]
    for text, (_, factor) in zip(texts, parsed, strict=True):
        if factor < 1:
            raise ScenarioError(Argument("growth", text), "growth removes no pods; use ", Argument("grow", text))
    placed = place_case(case)
    growth = DemandGrowth(placed.state, [name for name, _ in parsed])
    copies = growth.count_copies([float(factor) for _, factor in parsed])
    growth.check_size(copies)
    pods = [*growth.list_whole_pods(copies), *growth.list_partial_pods(copies)]
    case = as_snapshot_case(placed)
    cluster = case.cluster

    more = growth.count_replicas(copies)
    replicas = {w.full_key: w.replicas + more[w.full_key] for w in cluster.workloads if w.full_key in more}
    caps = find_replica_caps(replicas, cluster.autoscalers)
    maxima = {cap.hpa.key: cap.wanted for cap in caps}
    admission = Admission(growth.state)
    totals = sum_quotas(growth.state, growth.sum_quota_usage(copies, admission), admission)
    required, quotas = _make_room_in_quotas(growth, copies, totals, cluster.quotas)
    cluster = replace(
        _with_pods(cluster, growth.state, pods, more),
        autoscalers=tuple(
            replace(hpa, max_replicas=maxima.get(hpa.key, hpa.max_replicas)) for hpa in cluster.autoscalers
        ),
        quotas=quotas,
        load=cluster.load.times(load_of_growth(replicas, build_demand(cluster, case.model.usage))),
    )
    added = AddedDemand(
        replicas=more.total(), stand_ins=len(pods) - more.total(), caps=tuple(caps), quotas=required, quota_usage=totals
    )
    notes = (*case.notes, *growth.notes, *([IDLE_STAND_INS] if added.stand_ins else []))
    return replace(case, cluster=cluster, notes=notes), added


def _with_pods(cluster: Cluster, state: ClusterState, pods: Sequence[NewPod], more: Counter[Key]) -> Cluster:
    """Return *cluster* with the Pending *pods*, their PVCs and controllers that want them.

    *more* counts them by top-level workload, and *state* has their owners.
    """
    new_pods, stand_ins, by_owner = [], dict[str, Workload](), Counter[Key]()
    for pod in pods:
        owner = state.owners[pod.owner]
        name = owner.name
        if owner.namespace == STAND_IN_NAMESPACE:
            name = name if pod.template is owner.template else pod.name  # a partial one needs its own controller
            stand_ins.setdefault(name, replace(owner.workload, name=name, template=pod.template))
        by_owner[owner.kind_in_cluster, owner.namespace, name] += 1
        new_pods.append(
            Pod(name=pod.name, template=pod.template, owner=OwnerReference(kind=owner.kind_in_cluster, name=name))
        )
    added = more | by_owner
    workloads = [
        replace(workload, replicas=workload.replicas + added[workload.full_key])
        if workload.full_key in added
        else workload
        for workload in (*cluster.workloads, *stand_ins.values())
    ]
    claims = [claim for pod in pods for claim in pod.claims]
    return replace(
        cluster, workloads=tuple(workloads), pods=(*cluster.pods, *new_pods), claims=(*cluster.claims, *claims)
    )


def _make_room_in_quotas(
    growth: DemandGrowth, copies: Floats, totals: Mapping[str, Quantities], manifests: Sequence[Mapping[str, Any]]
) -> tuple[RequiredQuotas, tuple[Mapping[str, Any], ...]]:
    """Return the limits that the *totals* require, and the quota *manifests* that leave as much free as is left then.

    Admission does not charge stand-ins to the quotas of their originals, so their usage is taken off the limits.
    """
    replicas = copies.astype(int) * [bool(group.scaled) for group in growth.groups]
    uncharged = growth.sum_quota_usage((copies - replicas).round(6), Admission(growth.state))
    required, quotas = {}, []
    for manifest in manifests:
        key = f"{object_namespace(manifest)}/{object_name(manifest)}"
        if key in totals:
            hard = dict(parse_quota(dict(manifest)).hard)
            exceeded = [resource for resource, total in totals[key].items() if total.value > hard[resource].value]
            if exceeded:
                required[key] = {resource: round_quota(resource, totals[key][resource]) for resource in exceeded}
                hard |= required[key]
            for resource, amount in uncharged.get(key, {}).items():
                hard[resource] -= Quantity(Fraction(math.floor(amount.value * 1000), 1000))
            limits = {resource: str(amount) for resource, amount in hard.items()}
            manifest = {**manifest, "spec": {**manifest["spec"], "hard": limits}}
        quotas.append(manifest)
    return required, tuple(quotas)
