"""Stand-in pods, which take the capacity of more workloads like one that must not be copied.

A stand-in has the requests, priority and tolerations of its original, and selects the same kinds of nodes. It has no
labels, volumes, host ports or rules about other pods, and is tied to no particular node. Stand-ins have a namespace of
their own, so that no Service, PDB or admission policy applies to them.
"""

import math
from collections.abc import Mapping
from dataclasses import replace

from gxsim.model.k8s.cluster import Workload
from gxsim.model.k8s.node import HOSTNAME
from gxsim.model.k8s.pod import Container, PodTemplate
from gxsim.model.k8s.selectors import NodeSelector, NodeSelectorTerm

STAND_IN_NAMESPACE = "stand-ins"


def is_stand_in(key: str) -> bool:
    """Return True if the ``namespace/name`` *key* is that of a stand-in pod or its workload."""
    return key.startswith(f"{STAND_IN_NAMESPACE}/")


def name_stand_in(workload: str, number: int) -> str:
    """Return the name of the controller whose pods stand in for the group *number*, which belongs to *workload*."""
    return f"{workload.replace('/', '.')}.{number}"


def find_original(key: str) -> str:
    """Return the workload that the one with this *key* stands in for, or "" if it is no stand-in."""
    if not is_stand_in(key):
        return ""
    return key.partition("/")[2].rpartition(".")[0].replace(".", "/", 1)  # A namespace has no dots.


def build_stand_in(
    original: PodTemplate, name: str, share: float = 1.0, devices: Mapping[str, int] | None = None
) -> Workload:
    """Build a ReplicaSet without replicas whose pods each stand in for a *share* of a pod of *original*.

    *devices* replace its share of those resources.
    """
    requests = _scale(original.requests, share) | dict(devices or {})
    limits = _scale(original.limits, share) | dict(devices or {})
    cpu_milli, memory_bytes = original.scored_requests
    template = PodTemplate(
        namespace=STAND_IN_NAMESPACE,
        containers=(Container(name="stand-in", requests=requests, limits=limits),),
        requests=requests,
        limits=limits,
        scored_requests=(math.ceil(cpu_milli * share), math.ceil(memory_bytes * share)),
        node_selector={key: value for key, value in original.node_selector.items() if key != HOSTNAME},
        node_affinity=_without_node_names(original.node_affinity),
        tolerations=original.tolerations,
        priority=original.priority,
        preemption_policy=original.preemption_policy,
        host_network=original.host_network,
    )
    return Workload(kind="ReplicaSet", namespace=STAND_IN_NAMESPACE, name=name, template=template, replicas=0)


def _scale(amounts: Mapping[str, int], share: float) -> dict[str, int]:
    return {resource: math.ceil(round(amount * share, 6)) for resource, amount in amounts.items()}


def _without_node_names(affinity: NodeSelector | None) -> NodeSelector | None:
    """Drop the requirements on single nodes. A term that has no others then allows every node."""
    if affinity is None:
        return None
    terms = []
    for term in affinity.terms:
        expressions = tuple(rule for rule in term.expressions if rule.key != HOSTNAME)
        if not expressions:
            return None
        terms.append(NodeSelectorTerm(expressions, ()))
    return replace(affinity, terms=tuple(terms))
