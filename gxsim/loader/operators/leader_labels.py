"""Let a Service follow a label that the members of a store move by themselves, such as ``vault-active``.

Whichever member leads is behind such a Service, so it is given all members. It then fails with their quorum, and pauses
for their failover, as every other Service of the store does.
"""

from dataclasses import replace

from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.catalogue.datastores import LEADER_LABELS
from gxsim.model.catalogue.lookup import list_software
from gxsim.model.catalogue.software import Datastore
from gxsim.model.k8s.cluster import Cluster, Service
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.selectors import LabelSelector


def with_leader_labels_followed(cluster: Cluster) -> Cluster:
    """Return *cluster* without the leader labels in the selectors of its stores' Services."""
    services, notes = [], []
    for service in cluster.services:
        if label := _find_moving_label(cluster, service):
            subject, reason = f"Service {service.key}", f"it follows the failover, as the members update {label}"
            notes.append(Note(category=ASSUMED, subject=subject, reason=reason))
            service = _without_label(service, label)
        services.append(service)
    if not notes:
        return cluster
    return replace(cluster, services=tuple(services), notes=(*cluster.notes, *notes))


def _find_moving_label(cluster: Cluster, service: Service) -> str:
    """Return the key in the selector of *service* that its pods set at each failover, or ""."""
    requirements = service.selector.requirements if service.selector else ()
    label = next((requirement.key for requirement in requirements if requirement.key in LEADER_LABELS), "")
    if not label:
        return ""
    widened = _without_label(service, label)
    workloads = [workload for workload in cluster.workloads if widened.selects(workload.template)]
    templates = [workload.template for workload in workloads]
    if any(label in template.labels for template in templates):
        return ""
    pods = [pod for pod in cluster.pods if widened.selects(pod.template)]
    running = [pod.template for pod in pods]
    # Running members that the Service does not select are not configured to register, or have no leader. But if one
    # is missing, as after the removal of its node, it may have been the leader, and a majority elects a new one.
    registered = sum(label in template.labels for template in running)
    unsealed = sum(label in pod.template.labels and bool(pod.ready) for pod in pods)
    replicas = sum(workload.replicas for workload in workloads)
    can_elect = registered < replicas < 2 * unsealed
    if running and not (can_elect or any(map(service.selects, running))):
        return ""
    members = [*templates, *running]
    return label if members and all(_sets_label(template, label) for template in members) else ""


def _sets_label(template: PodTemplate, label: str) -> bool:
    return any(isinstance(entry, Datastore) and label in entry.leader_labels for entry in list_software(template))


def _without_label(service: Service, label: str) -> Service:
    if service.selector is None:
        return service
    others = tuple(requirement for requirement in service.selector.requirements if requirement.key != label)
    live = _without_label(service.live, label) if service.live else None
    of_label = tuple(requirement for requirement in service.selector.requirements if requirement.key == label)
    selects_leader = not LabelSelector(of_label).matches({label: "false"})
    return replace(service, selector=LabelSelector(others), live=live, selects_leader=selects_leader)
