"""Report cluster DNS names in environment variables, commands and files that match no Service.

Both ``check`` and ``diff`` use these rules.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from gxsim.analysis.state.operator_services import is_operator_service
from gxsim.commands.changes.review.base.change import ClusterView, ReviewedChange
from gxsim.commands.changes.review.base.inspection import Inspection
from gxsim.commands.changes.review.findings import ERROR, NO_ENDPOINT, WARNING, Finding, Key, qualified_name
from gxsim.model.k8s.pod import PodTemplate
from gxsim.simulation.dependencies.build import get_graph
from gxsim.simulation.dependencies.cluster_dns_names import find_intended_services, parse_service_host
from gxsim.simulation.dependencies.graph import SERVICE, Vertex
from gxsim.simulation.dependencies.references import TELEMETRY, Reference, ReferenceFinder

CONFIG_KINDS = ("ConfigMap", "Secret")


def dns_name_findings(inspection: Inspection) -> Iterator[Finding]:
    """Warn of each DNS name that matches no Service but resembles the name of one."""
    references = _references(inspection.side)
    for key, owner in inspection.active_workloads.items():
        for reference, service in _unresolved(references, owner.workload.template):
            yield from map(
                inspection.with_cause_location, _unknown_host_findings(inspection.side, key, reference, service)
            )


def new_dns_name_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Report unresolvable DNS names that the change introduces. Removed Services have their own rule."""
    configured = {key[1] for key in change.edits if key[0] in CONFIG_KINDS}
    keys = [key for key in change.new.workloads if key in change.edits or key[1] in configured]
    if not keys:
        return
    old, new = (_references(side) for side in (change.old, change.new))
    old_services = {service.key for service in change.old.state.cluster.services}
    for key in keys:
        hosts = list(_unresolved(new, change.new.workloads[key].workload.template))
        earlier = change.old.workloads.get(change.old_key(key))
        known = {reference.name for reference in old.find(earlier.workload.template)} if earlier and hosts else set()
        for reference, service in hosts:
            if reference.name in known or service.key in old_services:
                continue
            graph = get_graph(change.old.state, change.old.placed.case.model)
            dependencies = graph.direct_dependencies(Vertex(*change.old_key(key)))
            needed = [dependency.target.key for dependency in dependencies if dependency.target.kind == SERVICE]
            settings = [edited for edited in change.edits if edited[0] in CONFIG_KINDS and edited[1] == key[1]]
            for finding in _unknown_host_findings(change.new, key, reference, service, needed):
                yield replace(finding, cause=change.edits.first((key, *settings)))


def _references(side: ClusterView) -> ReferenceFinder:
    return ReferenceFinder(side.state.cluster.services, side.state.cluster.configurations)


def _unresolved(references: ReferenceFinder, template: PodTemplate) -> Iterator[tuple[Reference, Vertex]]:
    """Yield each cluster DNS name in *template* that matches no Service, with the Service that it would name."""
    for reference in references.find(template):
        is_unresolved = not reference.namespace and reference.kind != TELEMETRY
        if is_unresolved and (service := parse_service_host(reference.name)[0]):
            yield reference, service


def _unknown_host_findings(
    side: ClusterView, key: Key, reference: Reference, target: Vertex, needed: Sequence[str] = ()
) -> Iterator[Finding]:
    """Yield a finding if the workload *key* calls the missing Service *target* and a likely intended one exists.

    The input may be a part of the cluster, so it is an error only if the intended Service is among the workload's
    *needed* ones.
    """
    candidates = reference.resembles or find_intended_services(reference.name, side.state.cluster.services)
    similar = [name for name in candidates if name in needed or not is_operator_service(side.state.cluster, name)]
    if not similar:
        return
    replaced = next((name for name in needed if name in similar), "")
    what = f"{target.name}.{target.namespace}, which {'does not exist' if replaced else 'is not in the input'}"
    instead = f"it depends on Service {replaced}" if replaced else f"did you mean Service {similar[0]}?"
    yield Finding.on_workload(
        key,
        NO_ENDPOINT,
        ERROR if replaced else WARNING,
        f"calls {what} ({reference.why}; {instead})",
        problem=f"calls unknown {target.name}.{target.namespace}",
        fix=f"Point {qualified_name(key)} at Service {replaced or similar[0]}",
        before=replaced,
        after=f"no Service {target.key}",
        summary=f"{qualified_name(key)} calls {what}",
        root_cause=target,
    )
