"""The PVCs of generic ephemeral volumes, which are created and deleted with their pod.

Source: handleVolume in kubernetes pkg/controller/volume/ephemeral/controller.go.
"""

from dataclasses import replace

from msgspec import Struct

from gxsim.kube.controllers.volume.immediate_claims import bind_immediately
from gxsim.kube.state import NO_OWNER, ClusterState
from gxsim.model.k8s.cluster import Claim
from gxsim.model.k8s.pod import ClaimTemplate, PodTemplate


class AwaitedClaims(Struct):
    """State record of the pods that are waiting because an ephemeral PVC was rejected."""

    pods: list[int] = []


def claim_from_template(state: ClusterState, template: ClaimTemplate, namespace: str, name: str) -> Claim:
    """Build a PVC from *template*, using the default StorageClass if it names none."""
    storage_class, spec = template.storage_class, template.manifest.get("spec") or {}
    if storage_class is None:
        storage_class = next((known.name for known in state.cluster.storage_classes if known.default), None)
        spec = {**spec, "storageClassName": storage_class} if storage_class else spec
    return Claim(
        namespace=namespace,
        name=name,
        storage_class=storage_class,
        size_bytes=template.size_bytes,
        access_modes=template.access_modes,
        selector=template.selector,
        volume_mode=template.volume_mode,
        manifest={**template.manifest, "spec": spec},
    )


def missing_ephemeral_claims(state: ClusterState, pod: int) -> list[Claim]:
    """Return the PVCs of the pod's ephemeral volumes that do not exist yet."""
    template = state.template_of(pod)
    return [
        replace(claim_from_template(state, volume, template.namespace, name), pod=state.pod_names[pod], pod_row=pod)
        for volume, name in zip(template.ephemeral_volumes, template.ephemeral_claims, strict=True)
        if f"{template.namespace}/{name}" not in state.storage.claims
    ]


def create_trial_pod(
    state: ClusterState, name: str, template: PodTemplate, *, owner: int = NO_OWNER, ordinal: int = -1
) -> int:
    """Create a pod and its ephemeral PVCs for a scheduling trial, bypassing admission, and return its row."""
    pod = state.create(name, template, owner=owner, ordinal=ordinal)
    if template.ephemeral_volumes:
        for claim in missing_ephemeral_claims(state, pod):
            state.storage.put_claim(claim)
        bind_immediately(state)
    return pod


def delete_ownerless_claims(state: ClusterState) -> None:
    """Delete the ephemeral PVCs of pods that are no longer in the input."""
    for claim in state.cluster.claims:
        if claim.pod and (claim.namespace, claim.pod) not in state.names_of_input:
            state.storage.release_claim(claim.key)
