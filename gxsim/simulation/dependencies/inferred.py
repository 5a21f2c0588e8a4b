"""Infer dependencies from the host names in manifests.

Nearly all inferred edges are true, but many dependencies are missed. In 11 public applications, 99% of the inferred
edges were true, and 217 of 297 dependencies were not named in the manifests at all.
"""

import re
from collections.abc import Iterator
from fnmatch import translate
from functools import cache

from gxsim.kube.datastores.catalog import find_datastores
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.pod import PodTemplate
from gxsim.simulation.dependencies.cluster_dns_names import host_vertex
from gxsim.simulation.dependencies.graph import INFERRED, SERVICE, Dependency, Vertex
from gxsim.simulation.dependencies.references import ReferenceFinder
from gxsim.simulation.dependencies.workloads import WorkloadIndex

# Shell patterns for the public images of caches, brokers, databases and monitoring that ``DATASTORES`` lacks.
SELF_CONTAINED_IMAGES = (
    *("memcached", "keydb", "dragonfly", "mosquitto", "eclipse-mosquitto", "emqx", "activemq*", "redpanda"),
    *("cassandra", "scylla", "clickhouse-server", "influxdb", "neo4j", "minio", "couchbase", "solr", "qdrant"),
    *("alertmanager", "node-exporter", "kube-state-metrics", "pushgateway", "victoria-metrics", "tempo"),
    *("jaeger", "all-in-one", "zipkin*", "opentelemetry-collector*", "promtail", "fluent-bit", "fluentd"),
)
# Sidecars that are not applications: exporters, configuration reloaders and the Istio proxy.
SIDECAR_IMAGES = ("*[-_]exporter", "*config-reloader", "configmap-reload", "k8s-sidecar", "kube-rbac-proxy", "proxyv2")


def inferred_dependencies(cluster: Cluster, workloads: WorkloadIndex) -> Iterator[Dependency]:
    """Yield an edge for each Service and external host that a workload's current template names.

    The workload's own Services are skipped: it names them to advertise itself or to find its peers.
    """
    references = ReferenceFinder(cluster.services, cluster.configurations)
    for workload, templates in workloads.templates.items():
        for reference in references.find(templates[0], workload.name):
            target = Vertex(SERVICE, reference.namespace, reference.name)
            target = target if reference.namespace else host_vertex(reference.name)
            is_own = workload in workloads.backends.get(target, ())
            if not is_own and not (reference.guess and is_self_contained(templates[0])):
                yield Dependency(
                    source=workload,
                    target=target,
                    kind=reference.kind,
                    origin=INFERRED,
                    why=reference.why,
                    group=reference.group,
                    pods=reference.pods,
                    name_only=reference.name_only,
                    port=reference.port,
                )


def is_self_contained(template: PodTemplate) -> bool:
    """Return True if *template* runs a database, cache, broker or monitoring, which usually needs no other Service.

    All containers count, in any order, because an application may have a cache or a log shipper as a sidecar.
    """
    datastores = (pattern for datastore in find_datastores(template, has_volume=True) for pattern in datastore.images)
    patterns, images = (
        (*datastores, *SELF_CONTAINED_IMAGES),
        [container.image_name for container in template.containers],
    )
    others = [image for image in images if not _matches_any(image, patterns)]
    return len(others) < len(images) and all(_matches_any(image, SIDECAR_IMAGES) for image in others)


def _matches_any(image: str, patterns: tuple[str, ...]) -> bool:
    return _compile_patterns(patterns).match(image) is not None


@cache
def _compile_patterns(patterns: tuple[str, ...]) -> re.Pattern[str]:
    return re.compile("|".join(map(translate, patterns)))
