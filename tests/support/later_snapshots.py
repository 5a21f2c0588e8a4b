"""Snapshots from after something was done to a node, made by the documented rules: none of it is recorded.

kube-scheduler chooses the nodes of new pods, here gxsim's own: the last of the best by name, where gxsim itself takes
the first.
"""

import copy
from collections.abc import Iterable
from typing import Any

from gxsim.kube.scheduler import Framework
from gxsim.kube.state import NO_OWNER, PENDING, READY, ClusterState
from gxsim.loader.objects.objects import assemble_cluster
from gxsim.simulation.bootstrap.initial_state import initialize_state

Object = dict[str, Any]
CHANGED_AT, TAKEN_AT = "2026-12-17T17:30:00Z", "2026-12-17T17:35:00.000000Z"
LOST_AT, EVICTED_UNTIL = "2026-12-17T17:25:00Z", "2026-12-17T17:30:30Z"
UNCORDONED_AT = "2026-12-17T17:33:00Z"


def drained(items: list[Object], node: str) -> list[Object]:
    """The objects of *items* five minutes after ``kubectl drain`` emptied *node*.

    It is cordoned, and every pod on it evicted but static ones, those of DaemonSets and those that a budget protects.
    Source: https://kubernetes.io/docs/tasks/administer-cluster/safely-drain-node
    """
    state = started(items)
    state.cordon(state.node_index[node])
    items = copy.deepcopy(items)
    pods = [obj for obj in items if obj["kind"] == "Pod" and obj["spec"].get("nodeName") == node]
    pods = [pod for pod in pods if owner_kind(pod) != "DaemonSet" and not state.pod_static[row_of(state, pod)]]
    evicted = [pod for pod in pods if not is_protected(pod, items)]
    for pod in evicted:
        state.delete(row_of(state, pod))
    framework = Framework(state)
    for pod in evicted:
        items.remove(pod)
        if owner_kind(pod) in ("ReplicaSet", "ReplicationController", "StatefulSet"):
            items.append(successor(pod, state, framework))
    renew_leases(items)
    for obj in items:
        if obj["kind"] == "Node" and obj["metadata"]["name"] == node:
            taint = {"key": "node.kubernetes.io/unschedulable", "effect": "NoSchedule", "timeAdded": CHANGED_AT}
            obj["spec"] |= {"unschedulable": True, "taints": [taint]}
    return items


def uncordoned(items: list[Object], node: str) -> list[Object]:
    """The objects of *items*, in which *node* is drained, after it was rebooted and ``kubectl uncordon``.

    What is left on it started again. Pods that waited for the node, as their volumes are there, run on it.
    """
    items = copy.deepcopy(items)
    for obj in items:
        if obj["kind"] == "Node" and obj["metadata"]["name"] == node:
            for field in ("unschedulable", "taints"):
                del obj["spec"][field]
            obj["status"]["nodeInfo"]["bootID"] = "0c5ff6bd-4e3c-4a3e-9d0a-6b1d8b5d7c11"
            ready = next(c for c in obj["status"]["conditions"] if c["type"] == "Ready")
            ready["lastTransitionTime"] = UNCORDONED_AT
    state = started(items)
    framework = Framework(state)
    for pod in (obj for obj in items if obj["kind"] == "Pod" and obj["status"] == {"phase": "Pending"}):
        row = row_of(state, pod)
        if state.pod_node[row] == PENDING and (best := framework.explain(row).best):
            framework.bind(row, best[-1])
        if state.pod_node[row] != PENDING:
            pod["spec"]["nodeName"] = state.nodes[state.pod_node[row]].name
            ready = {"type": "Ready", "status": "True", "lastTransitionTime": UNCORDONED_AT}
            pod["status"] = {"phase": "Running", "startTime": UNCORDONED_AT, "conditions": [ready]}
    return items


def lost(items: list[Object], node: str) -> list[Object]:
    """The objects of *items* after *node* was marked NotReady at ``LOST_AT``, and its pods evicted 300 s later.

    They stay Terminating, as no kubelet confirms that they ended. Those of ReplicaSets are replaced.
    Source: https://kubernetes.io/docs/concepts/scheduling-eviction/taint-and-toleration/#taint-based-evictions
    """
    state = started(items)
    row, items = state.node_index[node], copy.deepcopy(items)
    state.remove_node(row)
    pods = [obj for obj in items if obj["kind"] == "Pod" and obj["spec"].get("nodeName") == node]
    evicted = [pod for pod in pods if owner_kind(pod) != "DaemonSet" and not state.pod_static[row_of(state, pod)]]
    for pod in evicted:
        state.terminate(row_of(state, pod), 0.0)
    framework = Framework(state)
    for pod in evicted:
        if owner_kind(pod) == "ReplicaSet":
            items.append(successor(pod, state, framework))
        pod["metadata"] |= {"deletionTimestamp": EVICTED_UNTIL, "deletionGracePeriodSeconds": 30}
    for pod in pods:
        for condition in pod["status"].get("conditions", ()):
            condition |= {"status": "False"} if condition["type"] == "Ready" else {}
    renew_leases(items, node)
    for obj in items:
        if obj["kind"] == "Node" and obj["metadata"]["name"] == node:
            ready = next(c for c in obj["status"]["conditions"] if c["type"] == "Ready")
            ready |= {"status": "Unknown", "lastTransitionTime": LOST_AT}
            taint = {"key": "node.kubernetes.io/unreachable", "timeAdded": LOST_AT}
            obj["spec"]["taints"] = [taint | {"effect": effect} for effect in ("NoSchedule", "NoExecute")]
    return items


def returned(items: list[Object], node: str) -> list[Object]:
    """The objects of *items* five minutes after *node*, which was lost for long, was there again.

    Its kubelet confirms that evicted pods ended, so that StatefulSets make theirs anew. That frees the quotas that kept
    back pods of Deployments. Pods that were not evicted run on.
    Source: https://kubernetes.io/docs/concepts/architecture/nodes/#condition
    """
    state = started(items)
    row = state.node_index[node]
    state.mark_ready(row, READY)
    for taint in state.taints[row]:
        state.untaint(row, taint.key, taint.effect)
    items = without_evicted(items, node, state)
    for obj in items:
        if obj["kind"] == "Node" and obj["metadata"]["name"] == node:
            del obj["spec"]["taints"]
            set_ready(obj)
        elif obj["kind"] == "Pod" and obj["spec"].get("nodeName") == node:
            set_ready(obj)
    return items


def reported_not_ready(items: list[Object], node: str, *, ends_pods: bool) -> list[Object]:
    """The objects of *items*, in which *node* is lost, as if its kubelet had reported NotReady all the time.

    Pods are evicted as from a lost node. The kubelet *ends_pods* if only its network plugin fails, and cannot without
    its container runtime.
    Source: https://kubernetes.io/docs/concepts/scheduling-eviction/taint-and-toleration/#taint-based-evictions
    """
    items = without_evicted(items, node, started(items)) if ends_pods else copy.deepcopy(items)
    for obj in items:
        if obj["kind"] == "Node" and obj["metadata"]["name"] == node:
            next(c for c in obj["status"]["conditions"] if c["type"] == "Ready")["status"] = "False"
            for taint in obj["spec"]["taints"]:
                taint["key"] = "node.kubernetes.io/not-ready"
        elif ends_pods and obj["kind"] == "Pod" and obj["spec"].get("nodeName") == node:
            set_ready(obj)
    return items


def out_of_service(items: list[Object], node: str) -> list[Object]:
    """The objects of *items* five minutes after *node*, which is lost, was tainted as out of service.

    All pods that do not tolerate that are gone, and StatefulSets make theirs anew.
    Source: https://kubernetes.io/docs/concepts/cluster-administration/node-shutdown/#non-graceful-node-shutdown
    """
    items = without_evicted(items, node, started(items))
    for obj in list(items):
        if obj["kind"] == "Node" and obj["metadata"]["name"] == node:
            taint = {"key": "node.kubernetes.io/out-of-service", "value": "nodeshutdown", "effect": "NoExecute"}
            obj["spec"]["taints"].append(taint)
        elif obj["kind"] == "Pod" and obj["spec"].get("nodeName") == node:
            items.remove(obj)  # of a DaemonSet
    return items


def started(items: list[Object]) -> ClusterState:
    state = ClusterState(assemble_cluster(items))
    initialize_state(state, Framework(state))
    return state


def without_evicted(items: list[Object], node: str, state: ClusterState) -> list[Object]:
    """*items* without the pods of *node* that were being deleted, and with those that take their places."""
    items = copy.deepcopy(items)
    pods = [obj for obj in items if obj["kind"] == "Pod" and obj["spec"].get("nodeName") == node]
    evicted = [pod for pod in pods if "deletionTimestamp" in pod["metadata"]]
    for pod in evicted:
        items.remove(pod)
        state.delete(row_of(state, pod))
    framework = Framework(state)
    for pod in evicted:
        owner = int(state.pod_owner[row_of(state, pod)])
        if owner != NO_OWNER and (state.pod_active & (state.pod_owner == owner)).sum() < state.owners[owner].replicas:
            items.append(successor(pod, state, framework))
    renew_leases(items, node)
    return items


def renew_leases(items: list[Object], lost: str = "") -> None:
    """Let all nodes but *lost* have renewed their Leases when the snapshot is taken."""
    for obj in items:
        if obj["kind"] == "Lease" and obj["metadata"]["name"] != lost:
            obj["spec"]["renewTime"] = TAKEN_AT


def set_ready(obj: Object) -> None:
    """Let the Node or Pod *obj* be ready, since the change."""
    for condition in obj["status"].get("conditions", ()):
        if condition["type"] in ("Ready", "ContainersReady") and condition["status"] != "True":
            condition |= {"status": "True", "lastTransitionTime": CHANGED_AT}


def owner_kind(pod: Object) -> str:
    return next((str(owner["kind"]) for owner in pod["metadata"].get("ownerReferences", ())), "")


def is_protected(pod: Object, items: Iterable[Object]) -> bool:
    """Whether a PodDisruptionBudget with ``minAvailable`` allows no eviction of *pod*."""
    labels, namespace = pod["metadata"].get("labels", {}), pod["metadata"]["namespace"]
    budgets = (
        obj for obj in items if obj["kind"] == "PodDisruptionBudget" and obj["metadata"]["namespace"] == namespace
    )
    return any(
        budget["status"]["disruptionsAllowed"] == 0
        and budget["spec"]["selector"]["matchLabels"].items() <= labels.items()
        for budget in budgets
    )


def row_of(state: ClusterState, pod: Object) -> int:
    return next(row for row, known in enumerate(state.cluster.pods) if known.uid == pod["metadata"]["uid"])


def successor(pod: Object, state: ClusterState, framework: Framework) -> Object:
    """What the controller of *pod* makes in its place; a StatefulSet gives it the same name."""
    new, row = copy.deepcopy(pod), row_of(state, pod)
    name = pod["metadata"]["name"]
    name = name if owner_kind(pod) == "StatefulSet" else f"{name[:-5]}{pod['metadata']['uid'][:5]}"
    new["metadata"].pop("deletionTimestamp", None)
    new["metadata"] |= {"name": name, "uid": f"{pod['metadata']['uid']}-again", "creationTimestamp": CHANGED_AT}
    created = state.create(name, state.templates[state.pod_template[row]], owner=int(state.pod_owner[row]))
    best = framework.explain(created).best
    if best:
        framework.bind(created, best[-1])
        new["spec"]["nodeName"] = state.nodes[best[-1]].name
    else:
        assert state.pod_node[created] == PENDING
        del new["spec"]["nodeName"]
        new["status"] = {"phase": "Pending"}
    return new
