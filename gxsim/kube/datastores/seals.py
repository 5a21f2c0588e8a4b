"""Decide whether the members of a store, such as Vault, restart sealed and then serve nothing until a person acts."""

from enum import Enum, auto

from gxsim.kube.datastores.catalog import command_line
from gxsim.kube.datastores.resolution import find_stores
from gxsim.kube.datastores.settings import Origin
from gxsim.kube.datastores.store import ResolvedStore
from gxsim.kube.state import ClusterState, pod_top_owner, pod_top_owners
from gxsim.model.catalogue.store_settings import DEV_MODE_FLAG, HEALTH_PATH, SEALED_STATUS_OK, UNSEALER_WORDS
from gxsim.model.k8s.pod import PodTemplate
from gxsim.util.nested_fields import field_at, list_at


class Unsealing(Enum):
    """How a member of a store gets to serve after a restart."""

    AUTOMATIC = auto()  # also if the store has no seal
    UNKNOWN = auto()  # its configuration cannot be read, or a program may enter the keys
    MANUAL = auto()


def classify_unsealing(state: ClusterState, store: ResolvedStore) -> Unsealing:
    """Return how the members of *store* are unsealed. Its annotation overrides what the manifests suggest."""
    setting = store.rules.replication.auto_unseal
    if setting is None or not store.rules.restarts_sealed:
        return Unsealing.AUTOMATIC
    origin, template = store.rules.values[setting.name].origin, state.owners[store.members[0]].template
    if origin is Origin.DECLARED:
        return Unsealing.MANUAL
    if DEV_MODE_FLAG in command_line(template).split():
        return Unsealing.AUTOMATIC
    return Unsealing.UNKNOWN if origin is Origin.UNREADABLE or _has_unsealer(state, template) else Unsealing.MANUAL


def needs_manual_unsealing(state: ClusterState, pod: int) -> bool:
    """Return True if *pod* is a member of a store that certainly restarts sealed."""
    owner = pod_top_owner(state, pod)
    stores = (store for store in find_stores(state) if owner in store.members)
    return any(classify_unsealing(state, store) is Unsealing.MANUAL for store in stores)


def is_restarted_member(state: ClusterState, pod: int) -> bool:
    """Return True if the containers of *pod* have restarted, or it replaces a pod. Whoever adds a member unseals it."""
    if state.pod_restarts[pod]:
        return True
    has_same_owner = pod_top_owners(state) == pod_top_owner(state, pod)
    is_same_member = has_same_owner & (state.pod_ordinal == state.pod_ordinal[pod])
    return bool((state.pod_created_s[is_same_member] < state.pod_created_s[pod]).any())


def is_sealed(state: ClusterState, pod: int) -> bool:
    """Return True if *pod* runs, and waits for a person to unseal it."""
    is_silent = state.pod_running[pod] and not state.pod_answering[pod]
    return bool(is_silent) and needs_manual_unsealing(state, pod) and is_restarted_member(state, pod)


def is_unready_while_sealed(template: PodTemplate) -> bool:
    """Return True if a readiness probe of *template* fails on a sealed member. One on a TCP port passes."""
    for container in list_at(template.manifest, "spec", "containers"):
        path = str(field_at(container, "readinessProbe", "httpGet", "path") or "")
        command = " ".join(map(str, list_at(container, "readinessProbe", "exec", "command")))
        if "status" in command.split() or (HEALTH_PATH in path and SEALED_STATUS_OK not in path):
            return True
    return False


def _has_unsealer(state: ClusterState, template: PodTemplate) -> bool:
    """Return True if a sidecar or hook in *template*, or a workload of the cluster, seems to enter the unseal keys."""
    texts = [command_line(template)]
    for container in list_at(template.manifest, "spec", "containers"):
        texts += map(str, list_at(container, "lifecycle", "postStart", "exec", "command"))
    for owner in state.owners:
        texts += [owner.name, *(f"{container.name} {container.image_name}" for container in owner.template.containers)]
    return any(word in text for text in texts for word in UNSEALER_WORDS)
