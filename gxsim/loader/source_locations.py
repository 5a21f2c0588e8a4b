"""Find the file and line of an object's field in the input."""

from pathlib import Path
from typing import NamedTuple

from gxsim.kube.apiserver.default_values import DEFAULT_PROTOCOL
from gxsim.loader.case import Case
from gxsim.loader.files.documents import Document, split_path
from gxsim.loader.files.file_names import portable_source
from gxsim.model.k8s.network_policy import NetworkPolicy, PolicyRule
from gxsim.model.k8s.rbac import Key

FieldPath = tuple[str | int, ...]


class ObjectField(NamedTuple):
    """A field, identified by the *key* of its object and its *path* in it."""

    key: Key
    path: FieldPath = ()


class SourceLocations:
    """Finds the documents and source lines of the objects in a *case*."""

    def __init__(self, case: Case):
        self._documents = {document.identity[1:]: document for document in case.objects if document.identity}
        self._file_names = case.file_names

    def document(self, kind: str, namespace: str, name: str) -> Document | None:
        """Return the document of an object, or None. A manifest may omit its namespace."""
        return self._documents.get((kind, namespace, name)) or self._documents.get((kind, "", name))

    def policy_location(self, policy: NetworkPolicy, rule: PolicyRule | None = None) -> str:
        """Return ``file:line`` of *policy*, or of its *rule*."""
        document = self.document(policy.kind, policy.namespace, policy.name)
        place = document.at(("spec", *split_path(rule.path))) if document and rule else policy.source
        return portable_source(place, self._file_names) if Path(place).is_absolute() else place

    def field_location(self, key: Key, path: FieldPath) -> str:
        """Return ``file:line`` of a field of the object *key*; empty if the input lacks the object."""
        document = self.document(*key)
        return portable_source(document.at(path), self._file_names) if document else ""

    def node_ports(self, namespace: str, name: str) -> dict[tuple[int, str], int]:
        """Return the explicit nodePorts of a Service, by (port, protocol)."""
        document = self.document("Service", namespace, name)
        ports = ((document.value.get("spec") or {}).get("ports") or ()) if document else ()
        return {
            (port["port"], port.get("protocol") or DEFAULT_PROTOCOL): port["nodePort"]
            for port in ports
            if port.get("nodePort")
        }
