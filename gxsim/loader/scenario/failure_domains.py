"""The nodes of a Model's failure domains, looked up where a fault or a command names one."""

from collections.abc import Mapping, Sequence

from gxsim.errors import ScenarioError
from gxsim.loader.files.fields import unknown_name
from gxsim.model.k8s.node import Node
from gxsim.model.spec.model import FailureDomain


def domain_rows(name: str, domains: Sequence[FailureDomain], nodes: Sequence[Node], path: str) -> list[int]:
    """Rows of the *nodes* of the failure domain that is given its *name* at *path*.

    Raises ScenarioError unless *domains* has that name once, and the cluster has what the domain names.
    """
    indices = [index for index, domain in enumerate(domains) if domain.name == name]
    if not indices:
        hint = unknown_name(name, [d.name for d in domains]) if domains else "define it under failureDomains in a Model"
        raise ScenarioError(path, f"failure domain {name!r} not found; {hint}")
    domain, place = domains[indices[0]], f"failureDomains[{indices[0]}]"
    if len(indices) > 1:
        raise ScenarioError(f"failureDomains[{indices[1]}].name", f"{name!r} is already the name of {place}")
    names = [node.name for node in nodes]
    for index, node in enumerate(domain.nodes):
        others = [other for other in names if other not in domain.nodes] or names
        if node not in names:
            raise ScenarioError(f"{place}.nodes[{index}]", f"node {node!r} not found; {unknown_name(node, others)}")
    check_node_labels(domain.node_selector, nodes, f"{place}.nodeSelector")
    rows = [row for row, node in enumerate(nodes) if domain.has(node)]
    if not rows:
        raise ScenarioError(f"{place}.nodeSelector", "no node has all these labels")
    return rows


def check_node_labels(labels: Mapping[str, str], nodes: Sequence[Node], path: str) -> None:
    """Raise ScenarioError for a key or a value of *labels* that none of *nodes* has."""
    for key, value in labels.items():
        values = sorted({node.labels[key] for node in nodes if key in node.labels})
        if not values:
            keys = sorted({key for node in nodes for key in node.labels})
            raise ScenarioError(path, f"node label {key!r} not found; {unknown_name(key, keys)}")
        if value not in values:
            raise ScenarioError(f"{path}.{key}", f"no node has {key} set to {value!r}; {unknown_name(value, values)}")
