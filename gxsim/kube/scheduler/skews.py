"""Measure the current skew of each topology spread constraint."""

from collections.abc import Iterator
from typing import NamedTuple

import numpy as np

from gxsim.kube.scheduler.framework import Framework
from gxsim.kube.scheduler.plugins.pod_topology_spread import PodTopologySpread, SpreadState
from gxsim.kube.state import ClusterState
from gxsim.model.k8s.pod import TopologySpreadConstraint


class Skew(NamedTuple):
    """The current ``skew`` of a ``constraint``, with one ``pod`` that has it."""

    pod: int
    constraint: TopologySpreadConstraint
    skew: int


def measure_skews(state: ClusterState) -> Iterator[Skew]:
    """Yield the skew of each distinct topology spread constraint among the bound pods.

    Domains and pods are counted as the scheduler does, honoring nodeTaintsPolicy, nodeAffinityPolicy, minDomains and
    matchLabelKeys.
    """
    bound = state.bound_pods()
    pods = bound[np.unique(state.pod_template[bound], return_index=True)[1]].tolist()
    pods = [pod for pod in pods if state.template_of(pod).topology_spread_constraints]
    if not pods:
        return
    framework, seen = Framework(state), set[tuple[str, TopologySpreadConstraint]]()
    for pod in pods:
        namespace = state.template_of(pod).namespace
        spread: SpreadState | None = framework.prepared(pod, PodTopologySpread.name)
        for constraint in (*spread.hard, *spread.soft) if spread else ():
            rule = constraint.resolved
            if (namespace, rule) not in seen and rule.selector is not None and constraint.layout.domains.any():
                seen.add((namespace, rule))
                yield Skew(pod, rule, constraint.skew)
