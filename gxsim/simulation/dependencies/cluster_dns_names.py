"""Map cluster DNS names to Services, and detect names that point to the wrong namespace.

Source: kubernetes/dns docs/specification.md.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace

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
        if (
            hint
            and dependency.target.kind == SERVICE
            and dependency.origin != INFERRED
            and (dependency.source, dependency.target) not in correct
        ):
            target = Vertex(WRONG_ADDRESS, "", hint.target.name)
            yield replace(
                dependency, target=target, why=f"{hint.why} instead of {dependency.target.title}", pods=(), port=0
            )
        else:
            yield dependency
