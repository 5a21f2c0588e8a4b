"""What a user means by the name of an object: nodes, zones, regions, workloads, Services and pods."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from difflib import get_close_matches

import numpy as np

from gxsim.errors import Argument, ScenarioError
from gxsim.kube.apiserver.kinds import KINDS as API_KINDS
from gxsim.kube.state import NO_OWNER, ClusterState, Owner
from gxsim.kube.state.selection import selected
from gxsim.loader.files.fields import unknown_name
from gxsim.loader.files.problems import refuse_if_left_out
from gxsim.loader.scenario.failure_domains import domain_rows
from gxsim.model.k8s.names import NamespacedName
from gxsim.model.k8s.node import REGION_LABELS, ZONE_LABELS, Node
from gxsim.model.spec.model import FailureDomain

DOMAIN = "FailureDomain"  # of a Model
KINDS = {  # as the command line writes them, with kubectl's short forms
    "Node": ("node", "no", "nodes"),
    "Zone": ("zone", "zones"),
    "Region": ("region", "regions"),
    DOMAIN: ("domain", "domains", "failuredomain", "failuredomains"),
    "Deployment": ("deploy", "deployment", "deployments"),
    "StatefulSet": ("sts", "statefulset", "statefulsets"),
    "DaemonSet": ("ds", "daemonset", "daemonsets"),
    "ReplicaSet": ("rs", "replicaset", "replicasets"),
    "ReplicationController": ("rc", "replicationcontroller", "replicationcontrollers"),
    "Job": ("job", "jobs"),
    "CronJob": ("cj", "cronjob", "cronjobs"),
    "Service": ("svc", "service", "services"),
    "Pod": ("po", "pod", "pods"),
    "PersistentVolumeClaim": ("pvc", "persistentvolumeclaim", "persistentvolumeclaims"),
    "PersistentVolume": ("pv", "persistentvolume", "persistentvolumes"),
    "StorageClass": ("sc", "storageclass", "storageclasses"),
    "HorizontalPodAutoscaler": ("hpa", "horizontalpodautoscaler", "horizontalpodautoscalers"),
    "PodDisruptionBudget": ("pdb", "poddisruptionbudget", "poddisruptionbudgets"),
    "ResourceQuota": ("quota", "resourcequota", "resourcequotas"),
    "LimitRange": ("limits", "limitrange", "limitranges"),
    "PriorityClass": ("pc", "priorityclass", "priorityclasses"),
    "NetworkPolicy": ("netpol", "networkpolicy", "networkpolicies"),
    "Namespace": ("ns", "namespace", "namespaces"),
}
SHORT_NAMES = {  # of kinds that other APIs add, as these define them
    "CloneSet": "clone",  # github.com/openkruise/kruise: apis/apps/v1alpha1/cloneset_types.go
    "DeploymentConfig": "dc",  # docs.openshift.com: oc get dc
    "Rollout": "ro",  # github.com/argoproj/argo-rollouts: pkg/apis/rollouts/v1alpha1/types.go
}
LABELS = {"Zone": ZONE_LABELS, "Region": REGION_LABELS}
HASHES = {  # labels by which the pods of a ReplicaSet tell what made it; the value ends its name
    "pod-template-hash": "Deployment",
    "rollouts-pod-template-hash": "Rollout",
}


@dataclass(frozen=True, slots=True, kw_only=True)
class Target(NamespacedName):
    """One object of the cluster with the rows of the *nodes*, *owners* or *pods* that it stands for.

    ``like`` is the kind that gxsim takes it for, where that is another one: StatefulSet for a StrimziPodSet.
    """

    kind: str
    name: str
    namespace: str = ""
    like: str = ""
    nodes: tuple[int, ...] = ()
    owners: tuple[int, ...] = ()
    pods: tuple[int, ...] = ()

    @property
    def written(self) -> str:
        """How it is named without any doubt: ``shop/deploy/cart``, ``zone/a``."""
        kind = KINDS.get(self.kind, (self.kind.lower(),))[0]
        return "/".join(part for part in (self.namespace, kind, self.name) if part)


def find_target(
    state: ClusterState, text: str, namespace: str = "", *, domains: Sequence[FailureDomain] = ()
) -> Target:
    """The object that *text* means: ``worker-2``, ``deploy/cart``, ``shop/cart`` or ``shop/deploy/cart``.

    The kind may also stand first, or as ``kubectl get -o name`` writes it: ``deployment.apps/cart``. Only objects of
    *namespace*, where it is given, nodes and failure *domains*. Raises ScenarioError with the nearest name, or with all
    objects of this name.
    """
    known = [target for target in targets(state) if namespace in ("", target.namespace) or target.nodes]
    known += [Target(kind=DOMAIN, name=name) for name in dict.fromkeys(domain.name for domain in domains)]
    makers = [target for target in _makers(state) if namespace in ("", target.namespace)]
    target = choose(text, known) or choose(text, makers)
    if target is None:
        refuse_if_left_out(state.cluster.notes, text)
        if any(means(text, target) for target in _without_selector(state) if namespace in ("", target.namespace)):
            raise ScenarioError(text, "the Service has no selector and no known endpoint pods")
        raise ScenarioError(text, f"not found in the input; {_nearest(text, [*known, *makers])}")
    if target.kind == DOMAIN:
        return replace(target, nodes=tuple(domain_rows(target.name, domains, state.nodes, text)))
    if target.nodes:
        return target
    pods = _pods(state, target)
    if not pods:
        refuse_if_left_out(state.cluster.notes, text)
        raise ScenarioError(text, f"the {target.kind} has no pods")
    return replace(target, pods=pods)


def find_node(state: ClusterState, text: str) -> int:
    """The row of the node that *text* means: ``worker-2``, ``node/worker-2``. Raises ScenarioError."""
    target = choose(text, (target for target in targets(state) if target.kind == "Node"))
    if target is None:
        raise ScenarioError(text, f"node not found; {unknown_name(text, list(state.node_index))}")
    return target.nodes[0]


def find_pods(state: ClusterState, text: str) -> tuple[int, ...]:
    """Rows of the active pods that *text* means: one pod, or those of a workload. Raises ScenarioError."""
    known = [target for target in targets(state) if target.kind == "Pod" or target.owners]
    workloads = [target for target in known if target.owners and means(text, target)]
    having = [target for target in workloads if _pods(state, target)]
    target = choose(text, (target for target in known if not target.owners)) or choose(text, having)
    target = target or choose(text, _makers(state))
    if target is None and workloads:
        raise ScenarioError(text, f"the {workloads[0].kind} has no pods")
    if target is None:
        names = sorted({f"{target.namespace}/{target.name}" for target in known})
        raise ScenarioError(text, f"pod or workload not found; {unknown_name(text, names)}")
    return _pods(state, target)


def choose(text: str, known: Iterable[Target], where: Argument | None = None) -> Target | None:
    """The one of *known* that *text* means; None where there is none.

    Raises ScenarioError, about *where* or *text*, with what to write if there are several.
    """
    matches = [target for target in known if means(text, target)]
    if len(matches) > 1:
        spaces = len({target.namespace for target in matches}) > 1
        ways = [target.written if spaces else target.written.removeprefix(f"{target.namespace}/") for target in matches]
        raise ScenarioError(where or text, f"matches {len(matches)} objects; use {' or '.join(ways)}")
    return matches[0] if matches else None


def targets(state: ClusterState) -> Iterator[Target]:
    """Every object that can be named, nodes first, and without the pods of each."""
    for row, node in enumerate(state.nodes):
        yield Target(kind="Node", name=node.name, nodes=(row,))
    for kind in LABELS:
        places: dict[str, list[int]] = {}
        for row, node in enumerate(state.nodes):
            if place := place_of(node, kind):
                places.setdefault(place, []).append(row)
        yield from (Target(kind=kind, name=name, nodes=tuple(rows)) for name, rows in places.items())
    yield from _of_owners((index, _itself(owner)) for index, owner in enumerate(state.owners) if not owner.deleted)
    for service in state.cluster.services:
        if service.selector is not None or service.endpoints:
            yield Target(kind="Service", name=service.name, namespace=service.namespace)
    for pod in np.flatnonzero(state.pod_active).tolist():
        yield Target(
            kind="Pod", name=state.pod_names[pod], namespace=state.templates[state.pod_template[pod]].namespace
        )


def place_of(node: Node, kind: str) -> str:
    """The Zone or the Region of *node*, as *kind* says; empty without one."""
    return next((node.labels[label] for label in LABELS[kind] if label in node.labels), "")


def _of_owners(named: Iterable[tuple[int, Target]]) -> Iterator[Target]:
    """One Target for all owners of one name: pods with volumes of their own have an owner each."""
    rows: dict[Target, list[int]] = {}
    for index, target in named:
        rows.setdefault(target, []).append(index)
    return (replace(target, owners=tuple(owners)) for target, owners in rows.items())


def _itself(owner: Owner) -> Target:
    """The name of a workload; what gxsim assumed for the pods of another controller has that one's."""
    made_by = owner.workload.owner
    if made_by is None or owner.workload.selector is not None or made_by.kind == owner.kind:
        kind = owner.kind_in_cluster
        like = "" if kind == owner.kind else owner.kind
        return Target(kind=kind, name=owner.name, namespace=owner.namespace, like=like)
    return Target(kind=made_by.kind, name=made_by.name, namespace=owner.namespace, like=owner.kind)


def top_controller(owner: Owner) -> Target:
    """What decides about a workload without a parent: the object that made it, in the input or not, else itself."""
    return _maker(owner) or _itself(owner)


def workload_target(owner: Owner) -> Target:
    """The name of a workload without a parent; ReplicaSets that the input has alone bear that of what made them."""
    return top_controller(owner) if owner.kind == "ReplicaSet" else _itself(owner)


def _makers(state: ClusterState) -> Iterator[Target]:
    """What made workloads of the input and is not in it itself, such as the Rollout of ReplicaSets."""
    tops = ((index, owner) for index, owner in enumerate(state.owners) if owner.parent == NO_OWNER)
    named = ((index, _maker(owner)) for index, owner in tops if not owner.deleted)
    return _of_owners((index, target) for index, target in named if target is not None)


def _maker(owner: Owner) -> Target | None:
    """What a workload's owner reference names, or the hash that ends the name of a ReplicaSet."""
    made_by, labels = owner.workload.owner, owner.template.labels
    if made_by is not None and (made_by.kind, made_by.name) != (owner.kind, owner.name):
        return Target(kind=made_by.kind, name=made_by.name, namespace=owner.namespace)
    for label, kind in HASHES.items():
        if owner.kind == "ReplicaSet" and label in labels and owner.name.endswith(f"-{labels[label]}"):
            name = owner.name.removesuffix(f"-{labels[label]}")
            return Target(kind=kind, name=name, namespace=owner.namespace)
    return None


def _without_selector(state: ClusterState) -> Iterator[Target]:
    """Services without a selector of which no pod is known, or that are another name (ExternalName)."""
    for service in state.cluster.services:
        if service.selector is None and not service.endpoints:
            yield Target(kind="Service", name=service.name, namespace=service.namespace)


def _pods(state: ClusterState, target: Target) -> tuple[int, ...]:
    """Rows of the active pods that a workload owns or a Service selects, or of the pod itself."""
    active = np.flatnonzero(state.pod_active).tolist()
    if target.owners:
        meant = set(target.owners)
        for index, owner in enumerate(state.owners):  # a ReplicaSet comes after its Deployment
            if owner.parent in meant:
                meant.add(index)
        return tuple(pod for pod in active if int(state.pod_owner[pod]) in meant)
    if target.kind == "Pod":
        return tuple(pod for pod in active if state.pod_key(pod) == f"{target.namespace}/{target.name}")
    service = next(s for s in state.cluster.services if (s.namespace, s.name) == (target.namespace, target.name))
    return tuple(np.flatnonzero(selected(state, service) & state.pod_active).tolist())


def means(text: str, target: Target) -> bool:
    """Whether *text* names *target*, in any of the ways of ``find_target``."""
    *before, name = text.split("/")
    if name != target.name or len(before) > 2:
        return False
    kinds = (target.kind, target.like) if target.like else (target.kind,)
    if len(before) == 2:
        ways = ((target.namespace, before[1], before[0]), (target.namespace, before[0], before[1]))
        return any(space == written and any(is_kind(word, kind) for kind in kinds) for space, word, written in ways)
    return not before or before[0] == target.namespace or any(is_kind(before[0], kind) for kind in kinds)


def names_workload(text: str, owner: Owner) -> bool:
    """Whether *text* names the workload *owner*, or what made it, in any of the ways of ``find_target``."""
    as_kept = Target(kind=owner.kind, name=owner.name, namespace=owner.namespace)
    return any(means(text, target) for target in (as_kept, _itself(owner), _maker(owner)) if target is not None)


def is_kind(word: str, kind: str) -> bool:
    """Whether *word* is a name of *kind*, with or without its group: ``deploy``, ``deployments.apps``.

    The group of a custom kind is not known, so any is taken.
    """
    name, _, group = word.lower().partition(".")
    own = kind.lower()
    if name not in KINDS.get(kind, (own, f"{own}s", SHORT_NAMES.get(kind, own))):
        return False
    known = API_KINDS.get(kind)
    return not group or known is None or group in (known.group, *(f"{v}.{known.group}" for v in known.versions))


def is_of_cluster(text: str) -> bool:
    """Whether *text* begins with a kind whose objects have no namespace: ``node/worker-2``."""
    word, slash, _ = text.partition("/")
    return bool(slash) and any(is_kind(word, kind.name) for kind in API_KINDS.values() if not kind.namespaced)


def _nearest(text: str, known: Sequence[Target]) -> str:
    """The nearest name, written as *text* is, or in full where that alone says which object is meant."""
    if "=" in text and (meant := _by_label(text, known)):
        return f"did you mean {meant!r}?"
    nodes = [target.name for target in known if target.kind == "Node"]
    near = [name for name in nodes if name.startswith(f"{text}.")][:1] or get_close_matches(text, nodes, n=1)
    if not near:
        spelt: dict[str, list[Target]] = {}
        for target in known:
            for name in _spellings(target) if "/" in text else [target.name] * (target.kind != "Pod"):
                spelt.setdefault(name, []).append(target)
        near = get_close_matches(text, list(spelt), n=1)
        if near and len(spelt[near[0]]) > 1:
            near = get_close_matches(text, [target.written for target in spelt[near[0]]], n=1, cutoff=0.0)
    if near:
        return f"did you mean {near[0]!r}?"
    return (
        f"available nodes: {', '.join(nodes[:6])}{' …' if len(nodes) > 6 else ''}"
        if nodes
        else "the input has no nodes"
    )


def _by_label(text: str, known: Sequence[Target]) -> str:
    """``zone/b`` for ``topology.kubernetes.io/zone=b`` or ``zone=b``, or the nearest of its kind; else nothing."""
    key, _, value = text.partition("=")
    word = key.rpartition("/")[2].replace("hostname", "node")
    of_kind = {target.name: target.written for target in known if is_kind(word, target.kind)}
    return next((of_kind[name] for name in get_close_matches(value, of_kind, n=1, cutoff=0.0)), "")


def _spellings(target: Target) -> list[str]:
    """How a name with a ``/`` may be written."""
    if not target.namespace:
        return [target.written]
    return [target.written, target.written.partition("/")[2], f"{target.namespace}/{target.name}"]
