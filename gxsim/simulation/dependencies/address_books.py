"""Recognise address books: files that list the Services of an application, and that those Services mount themselves.

Such a file says where each Service is, but not who calls it.

Traces therefore remove its edges, and no others. Stores named after the caller and shared untraced Services stay,
because database clients are often not traced.
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence

from gxsim.model.catalogue.lookup import find_software
from gxsim.model.catalogue.software import Category
from gxsim.model.spec.dependencies import TELEMETRY
from gxsim.simulation.dependencies.graph import Dependency, ListingFile, Vertex
from gxsim.simulation.dependencies.inferred import is_self_contained
from gxsim.simulation.dependencies.references import application_name, store_owner_name
from gxsim.simulation.dependencies.workloads import BATCH_KINDS, WorkloadIndex

MIN_LISTED_READERS = 2  # a file that lists only one of its readers is that program's own configuration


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
