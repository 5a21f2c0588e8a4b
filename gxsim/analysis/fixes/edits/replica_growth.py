"""Decide which workloads ``--grow`` copies, how many replicas each gets, and which HPAs cap that."""

import math
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from fractions import Fraction
from functools import cached_property
from typing import NamedTuple

from gxsim.errors import Argument, ScenarioError
from gxsim.kube.demand.workloads import CpuDemand
from gxsim.kube.state import NO_OWNER, ClusterState
from gxsim.kube.state.ownership import pods_by_top_owner
from gxsim.loader.files.documents import Document
from gxsim.loader.scenario.targets import ObjectTarget, match_one
from gxsim.model.base.notes import NO_EFFECT, Note
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.hpa import HorizontalPodAutoscaler
from gxsim.model.k8s.metrics import LoadFactors
from gxsim.util.units import listed
lazy from gxsim.analysis.fixes.remediation.fixes import Objection
lazy from gxsim.analysis.fixes.remediation.safety import check_growth

Key = tuple[str, str, str]  # kind, namespace, name
REPLICATED = ("Deployment", "StatefulSet", "ReplicaSet", "ReplicationController")
SYSTEM_NAMESPACE = "kube-system"
RESOURCES = ("cpu", "memory")
_GROWTH = re.compile(r"([+-]?\d{1,9}(?:\.\d{1,20})?) ?([%x])")


def parse_growth(text: str, argument: str) -> tuple[str, Fraction]:
    """Parse ``20%`` or ``shop=1.5x`` into the name, if any, and the factor. Raises ScenarioError for *argument*."""
    where, (name, _, amount) = Argument(argument, text), (part.strip() for part in text.rpartition("="))
    if not (match := _GROWTH.fullmatch(amount)):
        raise ScenarioError(where, "expected a growth such as 20%, 1.5x or shop=20%")
    factor = 1 + Fraction(match[1]) / 100 if match[2] == "%" else Fraction(match[1])
    if factor <= 0:
        raise ScenarioError(where, "this leaves no replicas; expected more than -100%")
    return name, factor


class GrowthBasis:
    """The cluster *state* from which replicas grow."""

    def __init__(self, state: ClusterState):
        self.state, self.cluster = state, state.cluster

    @cached_property
    def uncopyable(self) -> dict[Key, Objection]:
        """The Deployments that must not get more replicas, with the reason."""
        state, objections = self.state, {}
        for row, pods in pods_by_top_owner(state).items():
            is_deployment = row != NO_OWNER and state.owners[row].kind == "Deployment"
            if is_deployment and (objection := check_growth(state, pods[-1])):
                objections[state.owners[row].full_key] = objection
        return objections


class ReplicaCap(NamedTuple):
    """An ``hpa`` whose maxReplicas is below the replicas that are ``wanted``."""

    hpa: HorizontalPodAutoscaler
    wanted: int

    @property
    def workload(self) -> ObjectRef:
        return ObjectRef(*self.hpa.target)


def describe_raising_maximum(hpa: HorizontalPodAutoscaler) -> str:
    """Say where to allow more replicas: in *hpa*, or in the object that owns it and would revert an edit."""
    if hpa.owner:
        return f"Raise the maximum replicas of {hpa.owner.kind} {hpa.target[1]}/{hpa.owner.name}"
    return f"Raise maxReplicas of HPA {hpa.key}"


def grown_replicas(before: Sequence[Document], after: Sequence[Document]) -> dict[Key, int]:
    """Return the new replicas of each workload that growth changes, given the documents *before* and *after* it."""
    grown = (new for old, new in zip(before, after, strict=True) if new is not old)
    return {document.identity[1:]: document.value["spec"]["replicas"] for document in grown if document.identity}


def find_replica_caps(replicas: Mapping[Key, int], hpas: Iterable[HorizontalPodAutoscaler]) -> list[ReplicaCap]:
    """List the *hpas* that allow fewer than the *replicas* of their workload."""
    return [ReplicaCap(hpa, replicas[hpa.target]) for hpa in hpas if replicas.get(hpa.target, 0) > hpa.max_replicas]


def load_of_growth(replicas: Mapping[Key, int], demand: CpuDemand) -> LoadFactors:
    """Return the load factors at which each of the new *replicas* is as busy as the present pods are."""
    sharing = (entry.workload for entry in demand.entries if entry.shares_work and entry.workload.replicas)
    factors = {w.key: replicas[w.full_key] / w.replicas for w in sharing if w.full_key in replicas}
    return LoadFactors(workloads={key: factor for key, factor in factors.items() if factor != 1})


def grow_replicas(replicas: Sequence[int], requests: Sequence[Mapping[str, int]], factor: Fraction) -> list[int]:
    """Multiply each workload's replicas by *factor*, rounding some up and the others down.

    *requests* are those of one pod of each workload. A pod weighs its share of the total CPU plus its share of the
    total memory. Pods without requests are apportioned separately, by number. No workload shrinks to zero.
    """
    weights = [Fraction(0)] * len(replicas)
    for resource in RESOURCES:
        amounts = [pod.get(resource, 0) for pod in requests]
        if total := sum(count * amount for count, amount in zip(replicas, amounts, strict=True)):
            weights = [weight + Fraction(amount, total) for weight, amount in zip(weights, amounts, strict=True)]

    exact = {index: factor * count for index, count in enumerate(replicas) if count}
    with_requests = {index: weights[index] for index in exact if weights[index]}
    best_effort = {index: Fraction(1) for index in exact if not weights[index]}
    grown = _apportion(exact, with_requests) | _apportion(exact, best_effort)
    return [grown.get(index, 0) for index in range(len(replicas))]


def _apportion(exact: Mapping[int, Fraction], weights: Mapping[int, Fraction]) -> dict[int, int]:
    """Round the *exact* replica counts to at least 1, so that their sum weighted by *weights* stays close.

    This is the largest remainder method. With equal weights the total is rounded up.
    """
    counts = {index: max(1, math.floor(exact[index])) for index in weights}
    deficit = sum((exact[index] - counts[index]) * weight for index, weight in weights.items())
    lightest = min(weights.values(), default=0)
    too_heavy = []
    for index in sorted(weights, key=lambda index: counts[index] - exact[index]):
        if counts[index] >= exact[index]:
            break
        if weights[index] < deficit + lightest:
            counts[index] += 1
            deficit -= weights[index]
        else:
            too_heavy.append(index)
    closest = min(too_heavy, key=weights.__getitem__, default=None)
    if closest is not None and weights[closest] - deficit < deficit:
        counts[closest] += 1
    return counts


def notes_on_growth(texts: Sequence[str], basis: GrowthBasis) -> Iterator[Note]:
    """Yield notes on the replicated workloads that the growth options *texts* leave unchanged."""
    amounts = {name.strip(): amount.strip() for name, _, amount in (text.rpartition("=") for text in texts)}
    targets = [
        ObjectTarget(kind=workload.kind, name=workload.name, namespace=workload.namespace)
        for workload in basis.cluster.workloads
        if workload.kind in REPLICATED
        and workload.replicas
        and (workload.owner is None or workload.kind == "Deployment")
    ]
    namespaces = {target.namespace for target in targets if target.kind == "Deployment"} & amounts.keys()
    named = {match_one(name, targets, Argument("grow", name)) for name in amounts.keys() - namespaces - {""}}
    targets.sort(key=lambda target: (target.namespace == SYSTEM_NAMESPACE, target.namespace, target.name))
    not_selected, not_copied = [], {}
    for target in targets:
        if target in named or not ("" in amounts or target.namespace in namespaces):
            continue
        if target.kind != "Deployment" or target.namespace in {SYSTEM_NAMESPACE} - namespaces:
            not_selected.append(target)
        elif objection := basis.uncopyable.get((target.kind, target.namespace, target.name)):
            not_copied[target.key] = objection
    if not_copied:
        subject = f"growth skips {listed([*not_copied, *(target.key for target in not_selected)], 2)}"
        yield Note(category=NO_EFFECT, subject=subject, reason="they grow only if they are named", first=True)
    for key, objection in not_copied.items():
        yield Note(category=NO_EFFECT, subject=f"growth skips {key}", reason=str(objection))
    if not_selected:
        first, names = not_selected[0], [f"{target.kind} {target.key}" for target in not_selected]
        example = f"{first.key}={amounts.get(first.namespace) or amounts['']}"
        reason = f"only Deployments outside {SYSTEM_NAMESPACE} grow; name another workload, as in {example}"
        yield Note(category=NO_EFFECT, subject=f"growth skips {listed(names, 3)}", reason=reason, first=not not_copied)
