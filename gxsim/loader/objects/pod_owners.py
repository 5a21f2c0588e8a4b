"""Resolve the owner reference of a pod to its workload."""

from collections.abc import Mapping

Key = tuple[str, str, str]  # kind, namespace, name


def workload_key(owner: Key, template_hash: str, parents: Mapping[Key, Key | None]) -> Key:
    """Return the key of a pod's workload: its *owner*, or the Deployment of an owning ReplicaSet.

    The Deployment is looked up in *parents*. Otherwise its name is the ReplicaSet's without *template_hash*, the pod's
    ``pod-template-hash`` label.
    """
    kind, namespace, name = owner
    if kind != "ReplicaSet":
        return owner
    return parents.get(owner) or ("Deployment", namespace, name.removesuffix(f"-{template_hash}"))
