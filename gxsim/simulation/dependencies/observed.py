"""Turn the calls that tracing or a service mesh has observed into edges.

A call does not prove that the caller fails without its target, so these edges count as inferred.

An address book is a file that lists the Services of an application, and that those Services mount themselves. It says
where each Service is, but not who calls it. Traces therefore remove its edges, and no others. Stores named after the
caller and shared untraced Services stay, because database clients are often not traced.
"""

import json
import re
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import replace
from difflib import get_close_matches

from gxsim.model.base.notes import NO_EFFECT, Note, NoteCode
from gxsim.model.catalogue.lookup import find_software
from gxsim.model.catalogue.proxies import is_ingress_proxy
from gxsim.model.catalogue.software import Category
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.metrics import ObservedCall
from gxsim.model.k8s.traces import Peer, TelemetryResource, Traces
from gxsim.model.spec.dependencies import ANSWER, ASYNCHRONOUS, START, TELEMETRY
from gxsim.model.spec.model import Model
from gxsim.simulation.dependencies.graph import INFERRED, Dependency, ListingFile, Vertex, service_vertex
from gxsim.simulation.dependencies.inferred import is_self_contained
from gxsim.simulation.dependencies.name_matcher import Match, NameMatcher
from gxsim.simulation.dependencies.references import TELEMETRY_PORTS, application_name, store_owner_name
from gxsim.simulation.dependencies.workloads import BATCH_KINDS, WorkloadIndex
from gxsim.util.units import listed

MAX_LISTED_NAMES = 10
API_HOST, API_SERVICE = "kubernetes.default", service_vertex("default/kubernetes")  # no edge, as for manifests
_PLAIN_YAML = re.compile(r"[A-Za-z][\w./-]*")
MIN_LISTED_READERS = 2  # a file that lists only one of its readers is that program's own configuration


class ObservedDependencies:
    """Combines the observed calls of a cluster with the edges that were *inferred* from its manifests.

    Attributes
    ----------
    edges
        The edges of both sources. One that both have keeps the details of the manifest.
    partly_known
        The workloads whose dependencies only tracing has determined. It misses untraced routes and clients, whereas a
        mesh sees every connection.
    """

    def __init__(
        self, cluster: Cluster, workloads: WorkloadIndex, model: Model, inferred: Sequence[Dependency]
    ) -> None:
        self._workloads = workloads
        self._observed: dict[tuple[Vertex, Vertex], Dependency] = {}
        self._traced: set[Vertex] = set()
        self._meshed: set[Vertex] = set()
        self._unmatched: dict[str, Match] = {}
        self._without_service: set[str] = set()
        if cluster.measured.calls or cluster.measured.traces:
            self._matcher = NameMatcher(cluster, workloads, model)
            self._ports = {service_vertex(service.key): service.ports for service in cluster.services}
            self._named_services = self._index_named_services(inferred)
            for call in cluster.measured.calls:
                self._add_counter(call)
            if cluster.measured.traces:
                self._add_traces(cluster.measured.traces)
        impossible, unobserved = self._check_address_books(inferred)
        dropped = impossible | unobserved
        self.edges = self._merge([edge for edge in inferred if edge not in dropped] if dropped else inferred)
        configured = {edge.source for edge in inferred if edge.kind != TELEMETRY and edge.target in workloads.backends}
        configured -= {edge.source for edge in unobserved}
        self.partly_known = self._traced - self._meshed - configured

    def notes(self) -> Iterator[Note]:
        """Yield notes that list the names which match no object, or several, with the Model's entry for the first."""
        for is_ambiguous, problem in ((False, "no object matches"), (True, "several objects match")):
            names = sorted(name for name, match in self._unmatched.items() if bool(match.candidates) == is_ambiguous)
            if names:
                subject = f"observed calls of {listed(names, MAX_LISTED_NAMES)}"
                reason = f"{problem}; in a Model, set observedNames: [{self._propose_entry(names[0])}]"
                yield Note(
                    category=NO_EFFECT, subject=subject, reason=reason, first=True, code=NoteCode.UNMATCHED_NAMES
                )
        if self._without_service:
            subject = f"observed calls of {listed(sorted(self._without_service), MAX_LISTED_NAMES)}"
            yield Note(category=NO_EFFECT, subject=subject, reason="no Service selects their pods", first=True)

    def _propose_entry(self, name: str) -> str:
        """Return an entry of ``observedNames`` with the likeliest object for *name*, or with a placeholder."""
        match = self._unmatched[name]
        untraced = {workload.name: workload for workload in self._workloads.templates if workload not in self._traced}
        word = match.name.rpartition("/")[2].lower()
        similar = sorted(other for other in untraced if word in other) or get_close_matches(word, untraced, cutoff=0.8)
        candidates = match.candidates or [untraced[similar_name] for similar_name in similar]
        target = candidates[0].qualified_name if candidates else "Deployment/NAME"
        return f"{{name: {name if _PLAIN_YAML.fullmatch(name) else json.dumps(name)}, object: {target}}}"

    def _index_named_services(self, inferred: Sequence[Dependency]) -> dict[tuple[Vertex, Vertex], Vertex]:
        """Map (caller, workload) to the Service by which the caller's manifest addresses that workload."""
        services: dict[tuple[Vertex, Vertex], Vertex] = {}
        for edge in inferred:
            for backend in self._workloads.backends.get(edge.target, ()) if edge.kind != START else ():
                services.setdefault((edge.source, backend), edge.target)
        return services

    def _add_counter(self, call: ObservedCall) -> None:
        workload = call.caller if call.names_service else ""
        caller = TelemetryResource(call.caller, call.caller_namespace, workload)
        if call.names_service:
            target = self._matcher.match_service(call.target, call.target_namespace)
            self._meshed.update(self._find_workloads(caller))
        else:
            target = self._matcher.match_resource(TelemetryResource(call.target, call.target_namespace))
            if not (target.is_found or target.candidates or call.target_namespace):  # an untraced peer
                target = self._matcher.match_peer(caller, Peer(call.target, call.target if "." in call.target else ""))
        self._record_if_unmatched(target, call.target_namespace)
        self._add_edges(caller, target, ANSWER, f"{call.system} observed calls", names_service=call.names_service)

    def _add_traces(self, traces: Traces) -> None:
        for resource in traces.resources:
            self._find_workloads(resource)
        for caller, callee, is_asynchronous in traces.calls:
            kind = ASYNCHRONOUS if is_asynchronous else ANSWER
            if isinstance(callee, TelemetryResource):
                target, has_host = self._matcher.match_resource(callee), False
            elif callee.port in TELEMETRY_PORTS or callee.host.startswith(API_HOST):
                continue
            else:
                target, has_host = self._matcher.match_peer(caller, callee), bool(callee.host)
                if self._matcher.match_resource(caller).is_found:  # otherwise, matching the caller may settle both
                    self._record_if_unmatched(target)
            self._add_edges(caller, target, kind, "traces show calls", names_service=has_host)

    def _find_workloads(self, resource: TelemetryResource) -> Sequence[Vertex]:
        """Return the workloads of *resource*, and record that they report their calls."""
        match = self._matcher.match_resource(resource)
        self._record_if_unmatched(match, resource.namespace)
        workloads = self._matcher.list_workloads(match)
        self._traced.update(workloads)
        return workloads

    def _record_if_unmatched(self, match: Match, namespace: str = "") -> None:
        if not match.is_found:
            self._unmatched[f"{namespace}/{match.name}" if namespace else match.name] = match

    def _add_edges(self, caller: TelemetryResource, target: Match, kind: str, why: str, *, names_service: bool) -> None:
        """Add an edge from each workload of *caller*. Unless the record *names_service*, the manifest chooses one."""
        for source in self._find_workloads(caller):
            service = target.service
            if target.workload and not names_service:
                service = self._named_services.get((source, target.workload), service)
            if service is None and target.workload not in (None, source):
                self._without_service.add(target.name)
            if service is None or service == API_SERVICE or source in self._workloads.backends.get(service, ()):
                continue
            template = self._workloads.templates[source][0]
            if is_ingress_proxy(template):  # it serves its other routes without this backend
                continue
            software = find_software(template)
            is_telemetry = bool(software and software.is_scraper) or self._receives_telemetry(service)
            edge_kind = TELEMETRY if is_telemetry else kind
            edge = Dependency(source=source, target=service, kind=edge_kind, origin=INFERRED, why=why, is_observed=True)
            if self._observed.setdefault((source, service), edge).kind == ASYNCHRONOUS:
                self._observed[source, service] = edge

    def _receives_telemetry(self, service: Vertex) -> bool:
        return any(port.port in TELEMETRY_PORTS for port in self._ports.get(service, ()))

    def _check_address_books(self, inferred: Sequence[Dependency]) -> tuple[set[Dependency], set[Dependency]]:
        """Return the edges from address books that cannot exist, and those that would have been observed."""
        impossible, unobserved = set(), set()
        for book in find_address_books(inferred, self._workloads):
            for edge in book.edges:
                if book.is_datastore(edge.source):  # a stock image does not read the file
                    impossible.add(edge)
                elif book.needs_evidence(edge, self._traced) and (edge.source, edge.target) not in self._observed:
                    unobserved.add(edge)
        return impossible, unobserved

    def _merge(self, inferred: Sequence[Dependency]) -> list[Dependency]:
        merged, new_edges = [], dict(self._observed)
        for dependency in inferred:
            pair = dependency.source, dependency.target
            if pair in self._observed and dependency.kind != START:
                new_edges.pop(pair, None)
                dependency = replace(dependency, is_observed=True)
            merged.append(dependency)
        return [*merged, *new_edges.values()]


class AddressBook:
    """The ``edges`` that come from one file, and the workloads that mount it as ``readers``."""

    def __init__(self, edges: Sequence[Dependency], workloads: WorkloadIndex) -> None:
        self.edges = edges
        self.readers = {edge.source for edge in edges}
        self._workloads = workloads
        self._applications = {application_name(reader.name) for reader in self.readers}

    def find_listed_readers(self) -> set[Vertex]:
        """Return the readers that are also targets."""
        return self.readers.intersection(backend for edge in self.edges for backend in self._backends(edge))

    def needs_evidence(self, edge: Dependency, traced: set[Vertex]) -> bool:
        """Return True if *edge* counts only if it was observed. The *traced* workloads report their calls.

        Calls of a database are often not traced. So an edge stays if its target is named after the caller, or is
        outside the application, like a database that all readers share.
        """
        if edge.source not in traced or edge.kind == TELEMETRY:
            return False
        owner = store_owner_name(edge.target.name)
        if owner in self._applications:
            return owner != application_name(edge.source.name)
        return any(backend in self.readers or backend in traced for backend in self._backends(edge))

    def is_datastore(self, workload: Vertex) -> bool:
        """Return True if *workload* runs a catalogued datastore and no application. A Job runs only its client."""
        template = self._workloads.templates[workload][0]
        software = find_software(template)
        is_store = software is not None and software.category is Category.DATASTORE
        return is_store and workload.kind not in BATCH_KINDS and is_self_contained(template)

    def _backends(self, edge: Dependency) -> Sequence[Vertex]:
        return self._workloads.backends.get(edge.target, ())


def find_address_books(inferred: Sequence[Dependency], workloads: WorkloadIndex) -> Iterator[AddressBook]:
    """Yield the address books among the files that edges were *inferred* from."""
    by_file = defaultdict[tuple[str, ListingFile], list[Dependency]](list)
    for edge in inferred:
        if edge.listed_in:
            by_file[edge.source.namespace, edge.listed_in].append(edge)
    for (_, file), edges in by_file.items():
        is_same_list = len({edge.target for edge in edges}) <= file.service_count
        book = AddressBook(edges, workloads)
        listed_readers = book.find_listed_readers()
        has_application = not all(map(book.is_datastore, book.readers))
        if is_same_list and has_application and len(listed_readers) >= MIN_LISTED_READERS:
            yield book
