"""Add the built-in objects that operators generate from the manifests of their custom resources."""

from collections.abc import Sequence

from gxsim.kube.apiserver.admission_context import object_namespace
from gxsim.loader.custom_resources import cloudnative_pg, prometheus_operator
from gxsim.loader.custom_resources.argo_rollouts import with_rollouts_as_deployments
from gxsim.loader.custom_resources.keda import with_custom_hpas, with_keda_hpas
from gxsim.loader.custom_resources.managed_secrets import with_managed_secrets
from gxsim.loader.custom_resources.operator_workloads import (
    GENERATED_FOR,
    list_template_inputs,
    with_operator_workloads,
)
from gxsim.loader.custom_resources.read_fields import index_read_fields
from gxsim.loader.custom_resources.scaled_workloads import with_scaled_workloads
from gxsim.loader.files.documents import Document, value_at
from gxsim.loader.files.monitoring_files import is_generated
from gxsim.loader.operators.instance_managers import COMPONENT_LABEL, INSTANCE_MANAGER
from gxsim.loader.operators.longhorn_disks import find_manifests
from gxsim.model.base.notes import Note
from gxsim.model.k8s.cluster import RUNNING_KINDS, STAND_IN
from gxsim.util.nested_fields import find_differences, mapping_at

LONGHORN_MANAGER = "longhorn-manager"  # the DaemonSet in longhorn/longhorn: chart/templates/daemonset-sa.yaml
COPIED_FIELDS = ("nodeSelector", "tolerations", "priorityClassName")


def with_generated_objects(
    documents: Sequence[Document], added: Sequence[Document] | None = None, notes: list[Note] | None = None
) -> list[Document]:
    """Return *documents* with the generated objects. If some were just *added*, only theirs are generated again.

    Approximations are added to *notes*.
    """
    documents = with_custom_hpas(with_operator_workloads(documents, added))
    documents = with_managed_secrets(with_rollouts_as_deployments(documents, [] if notes is None else notes))
    documents = prometheus_operator.with_monitoring_servers(documents)
    documents = with_scaled_workloads(cloudnative_pg.with_postgres_clusters(documents, added), added)
    return with_keda_hpas(with_instance_manager_stand_in(documents))


def is_stand_in(document: Document) -> bool:
    """Return True for a workload that gxsim added for a custom resource's pods. No cluster has such an object."""
    return bool(value_at(document.value, ("metadata", "annotations", STAND_IN)))


def find_unread_edits(old: Document, new: Document) -> list[str]:
    """Return the fields that differ between two manifests of a custom resource, and that no generated object shows."""
    is_postgres = cloudnative_pg.is_postgres_cluster(new)
    if old.is_live != new.is_live or not (is_postgres or prometheus_operator.is_server_manifest(new)):
        return []
    before, after = mapping_at(old.value, "spec"), mapping_at(new.value, "spec")
    unread = {*before, *after} - (cloudnative_pg.READ_FIELDS if is_postgres else prometheus_operator.READ_FIELDS)
    return sorted(str(name) for name in unread if before.get(name) != after.get(name))


def find_unread_template_edits(old: Document, new: Document) -> list[str]:
    """Return the paths in the spec that differ between two versions of a resource, and that no template reads.

    Settings in a generated ConfigMap count as unread, because the restart that applies them is not simulated.
    """
    assert new.identity
    read = index_read_fields(with_config_maps=False)[new.identity[:2]]
    unread = []
    for path in find_differences(old.value.get("spec"), new.value.get("spec")):
        names = [step for step in path if isinstance(step, str)]
        if not read.is_read(".".join(("spec", *names))):
            unread.append(".".join(names))
    return sorted(set(unread))


def is_read_by_generator(resource: Document, field: str, documents: Sequence[Document]) -> bool:
    """Return True if the dotted *field* of the manifest *resource* shows in the generated objects among *documents*."""
    assert resource.identity
    section = field.removeprefix("spec.").partition(".")[0]
    if cloudnative_pg.is_postgres_cluster(resource):
        stand_ins = (document for document in documents if document.kind == "StatefulSet" and is_stand_in(document))
        is_generated_now = resource.identity[3] in map(cloudnative_pg.owning_cluster, stand_ins)
        return section in cloudnative_pg.READ_FIELDS and is_generated_now
    if prometheus_operator.is_server_manifest(resource):
        return section in prometheus_operator.READ_FIELDS and any(map(is_generated, documents))
    return resource in list_template_inputs(documents) and index_read_fields()[resource.identity[:2]].is_read(field)


def with_instance_manager_stand_in(documents: Sequence[Document]) -> list[Document]:
    """Return *documents* with a DaemonSet for the instance managers, if they install Longhorn and have no live pods.

    Its pods request no CPU, because their share depends on the size of each node.
    """
    managers = find_manifests(documents, "DaemonSet", LONGHORN_MANAGER)
    if not managers or find_manifests(documents, "DaemonSet", INSTANCE_MANAGER):
        return list(documents)
    if any(document.is_live and document.kind in RUNNING_KINDS for document in documents):
        return list(documents)
    manager, labels = managers[-1], {COMPONENT_LABEL: INSTANCE_MANAGER}
    manager_pod = mapping_at(manager.value, "spec", "template", "spec")
    pod = {field: manager_pod[field] for field in COPIED_FIELDS if field in manager_pod}
    pod["containers"] = [{"name": INSTANCE_MANAGER, "image": "longhornio/longhorn-instance-manager"}]
    namespace = object_namespace(manager.value)
    metadata = {
        "name": INSTANCE_MANAGER,
        "namespace": namespace,
        "labels": mapping_at(manager.value, "metadata", "labels"),  # so that it is part of the same application
        "annotations": {GENERATED_FOR: f"DaemonSet/{namespace}/{LONGHORN_MANAGER}"},
    }
    daemon_set = {
        "apiVersion": "apps/v1",
        "kind": "DaemonSet",
        "metadata": metadata,
        "spec": {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pod}},
    }
    return [*documents, manager.with_value(daemon_set)]
