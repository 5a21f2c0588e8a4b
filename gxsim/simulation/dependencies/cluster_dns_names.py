"""Map cluster DNS names to Services, and detect names that point to the wrong namespace.

Source: kubernetes/dns docs/specification.md.
"""

import re
from collections.abc import Container, Iterable, Iterator, Sequence
from dataclasses import replace

from gxsim.loader.files.fields import nearest_name
from gxsim.model.k8s.cluster import Service
from gxsim.simulation.dependencies.graph import (
    EXTERNAL,
    INFERRED,
    SERVICE,
    UNRESOLVED,
    WRONG_ADDRESS,
    Dependency,
    Vertex,
)

CLUSTER_DOMAIN = "cluster.local"  # kubeadm's default; under another domain, the label ``svc`` identifies a cluster name
# Assumed to end a domain or a file name, and not to be a namespace. The full list of top-level domains would not do,
# because it has words such as data, prod and storage.
_OUTSIDE_SUFFIX = re.compile(
    r"(?!db|mq|ml|ns|qa)[a-z]{2}|com|org|net|edu|gov|mil|int|info|biz|pro|app|dev|cloud|tech|xyz|online|site|page|social"
    r"|aws|goog|google"
    r"|local|localhost|localdomain|internal|intranet|lan|home|corp|arpa|consul|example|invalid|test"
    r"|conf|html|json|php|sock|sqlite|toml|txt|xml|ya?ml"
)
# What the loader puts in place of a missing Helm value, or of a Flux variable such as ${SECRET_DOMAIN}.
_PLACEHOLDER = re.compile(r"stand-in|(.+-)?(domain|domain-name|host|hostname|addr|address|ip|url|endpoint)")
_POD_NAME = re.compile(r"(.+)-\d+")  # of a StatefulSet


def host_vertex(host: str) -> Vertex:
    """Return the vertex for a *host* that matches no Service: unresolved for a cluster DNS name, else external."""
    name = host.lower().rstrip(".")
    labels = name.split(".")
    is_inside = "svc" in labels[2:4] or labels[-1] == "svc" or name.endswith(f".{CLUSTER_DOMAIN}")
    return Vertex(UNRESOLVED if is_inside else EXTERNAL, "", host)


def parse_service_host(host: str) -> tuple[Vertex | None, tuple[str, ...]]:
    """Parse a name such as ``db.shop.svc`` or ``db-0.db.shop.svc`` into its Service and pod names.

    Return ``(None, ())`` if *host* is not such a name.
    """
    labels = host.lower().split(".")
    if "svc" not in labels[2:4]:
        return None, ()
    *pods, name, namespace = labels[: labels.index("svc", 2)]
    return Vertex(SERVICE, namespace, name), tuple(pods)


def find_intended_services(host: str, services: Sequence[Service]) -> tuple[str, ...]:
    """Return the keys of the *services* that the unmatched cluster DNS name *host* may mean.

    They have the same name in another namespace, or a similar name in the same.
    """
    target = parse_service_host(host)[0]
    if target is None:
        return ()
    near = nearest_name(target.name, [service.name for service in services if service.namespace == target.namespace])
    near_key = f"{target.namespace}/{near}"
    return tuple(service.key for service in services if service.name == target.name or service.key == near_key)


def guess_service(host: str, caller_namespace: str, namespaces: Container[str]) -> Vertex | None:
    """Return the Service that *host* would be, also for a short name such as ``nats.pubsub``. None if it is outside.

    *namespaces* are those that are known to exist.
    """
    service, _ = parse_service_host(host)
    if service:
        return service
    labels = host.lower().split(".")
    if _PLACEHOLDER.fullmatch(labels[-1]):
        return None
    pod = _POD_NAME.fullmatch(labels[0])
    if pod and (len(labels) == 3 or (len(labels) == 2 and labels[1].startswith(pod[1]))):
        labels = labels[1:]
    if len(labels) == 1:
        return Vertex(SERVICE, caller_namespace, labels[0])
    if len(labels) == 2 and (labels[1] in namespaces or not _OUTSIDE_SUFFIX.fullmatch(labels[1])):
        return Vertex(SERVICE, labels[1], labels[0])
    return None


def redirect_to_wrong_addresses(
    dependencies: Iterable[Dependency], inferred: Sequence[Dependency]
) -> Iterator[Dependency]:
    """Yield *dependencies*, redirecting to a failing address those that the manifests misconfigure.

    This applies if the Model declares a dependency on a Service, and the source's settings name that Service only in a
    namespace that does not have it. Any other unresolved name is merely unknown, because the input may be partial.
    """
    correct = {(hint.source, hint.target) for hint in inferred}
    wrong = {
        (hint.source, service.name): hint
        for hint in inferred
        if hint.target.kind == UNRESOLVED and (service := parse_service_host(hint.target.name)[0])
    }
    for dependency in dependencies:
        hint = wrong.get((dependency.source, dependency.target.name))
        is_declared = dependency.target.kind == SERVICE and dependency.origin != INFERRED
        if hint and is_declared and (dependency.source, dependency.target) not in correct:
            why = f"{hint.why} instead of {dependency.target.title}"
            yield replace(dependency, target=Vertex(WRONG_ADDRESS, "", hint.target.name), why=why, pods=(), port=0)
        else:
            yield dependency
