"""Findings of ``check`` on quotas that are smaller than the replicas, a rollout or an autoscaler need."""

from collections.abc import Iterator, Sequence
from math import inf

from gxsim.controllers.admission import Admission
from gxsim.controllers.missing_pods import missing_pods, next_pod
from gxsim.gate.findings import ERROR, WARNING, Finding, Key, name_of
from gxsim.gate.inspection import Inspection
from gxsim.gate.policy_rules import EFFECTS, FINE, NO_SURGE, STUCK, rollout_effect
from gxsim.gate.workload_rules import rollout_bounds
from gxsim.model.cluster import WITH_REPLICAS, Claim
from gxsim.model.denial import QUOTA_UNSTATED, Denial
from gxsim.plan.increments import pod_makers
from gxsim.plan.refusals import who_refuses
from gxsim.security.pod_groups import Place
from gxsim.state import NO_OWNER, ClusterState
from gxsim.state.names import pods_by_root
from gxsim.units import counted, listed

RULE, QUOTA = "quota", "ResourceQuota"


def quota_findings(inspection: Inspection) -> Iterator[Finding]:
    """What quotas keep from each workload once terminating pods are gone, while all others stay as they are."""
    if not inspection.cluster.quotas:
        return
    state = inspection.state.copy()
    admission, makers, of_root = Admission(state), pod_makers(state), pods_by_root(state)
    for row, owner in enumerate(state.owners):
        if owner.parent != NO_OWNER or owner.deleted or not admission.quotas.get(owner.namespace):
            continue
        pods = [pod for pod in of_root[row] if state.pod_active[pod]]
        if not (wanted := _wanted(state, row, pods)):
            continue
        room, denial = admission.room(state, makers[row], now=inf, claims=_next_claims(state, row, len(pods)))
        # That the pods which run could not be created again is said by the rule on restarts.
        if denial and (denial.exceeded_quota or (denial.rule == QUOTA_UNSTATED and len(pods) < wanted)):
            yield from _too_small(inspection, owner.full_key, denial, wanted=wanted, most=len(pods) + room)


def _wanted(state: ClusterState, row: int, pods: Sequence[int]) -> int:
    """How many lasting pods the workload in *row*, which has *pods*, is to have."""
    owner = state.owners[row]
    if owner.kind == "DaemonSet":
        return len(pods) + sum(1 for _ in missing_pods(state, row, pods))
    return owner.replicas if owner.kind in WITH_REPLICAS else 0


def _next_claims(state: ClusterState, row: int, pods: int) -> tuple[Claim, ...]:
    """The claims that come with one more pod of the workload in *row*, which has so many *pods*."""
    workload = state.owners[row].workload
    return tuple(next_pod(state, row, workload.first_ordinal + pods).claims) if workload.claim_templates else ()


def _too_small(inspection: Inspection, key: Key, denial: Denial, *, wanted: int, most: int) -> Iterator[Finding]:
    """The findings on a workload that is to have *wanted* pods, and may have *most* as *denial* says."""

    def finding(severity: str, text: str, needed: int) -> Finding:
        quota, resources = (QUOTA, key[1], denial.rule_name), listed(denial.resources)
        why = f"quota {denial.rule_name} admits {most} of {counted(needed, 'pod')}, limited by {resources}"
        unlocated = Finding(
            object=name_of(key),
            rule=RULE,
            severity=severity,
            before="",
            after=f"{most} of {counted(needed, 'pod')}",
            message=f"{text} ({why if denial.exceeded_quota else who_refuses(denial)})",
            summary=f"{name_of(key)}: {text.partition(',')[0]} under quota {denial.rule_name}",
            cause=quota,
            workloads=(key,),
            weight=needed - most,
        )
        return inspection.located(unlocated, [Place(quota, ("spec", "hard", *denial.resources[:1])), Place(key)])

    if most < wanted:
        yield finding(ERROR, "it cannot have all its replicas", wanted)
        return
    surge, unavailable = rollout_bounds(inspection.side, key, wanted)
    if (effect := rollout_effect(most - wanted, surge, unavailable)) != FINE:
        slower = ", so that it takes pods down first" if effect == NO_SURGE else ", so that it is slower"
        text = EFFECTS[effect] + (", as no pod may be unavailable" if effect == STUCK else slower)
        yield finding(ERROR if effect == STUCK else WARNING, text, wanted + surge)
    if (autoscaler := inspection.autoscalers.get(key)) and most < autoscaler.most:
        yield finding(WARNING, f"autoscaler {autoscaler.name} cannot reach its maximum", autoscaler.most)
