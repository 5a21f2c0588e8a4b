"""Which namespaces each kind of a snapshot covers, where its files hold different ones."""

from collections import defaultdict
from collections.abc import Iterable

from gxsim.api.context import namespace_of
from gxsim.loader.documents import Document
from gxsim.model.export_command import BESIDE_PODS
from gxsim.model.origin import UNKNOWN_KIND


def partial_kinds(documents: Iterable[Document]) -> dict[str, frozenset[str]]:
    """The kinds that the snapshots among *documents* have for some namespaces only, and with pods in which they do not.

    A file of ``gxsim snapshot`` says what it covers. Any other that has pods covers the namespaces of its objects, as
    ``kubectl get -n`` writes it; one without pods covers all, as what it was limited to cannot be known.
    """
    files: dict[str, dict[str, set[str]]] = defaultdict(lambda: defaultdict(set))
    origins = {}
    for document in documents:
        if document.is_live and document.kind in BESIDE_PODS:
            files[document.file][document.kind].add(namespace_of(document.value))
            origins[document.file] = document.origin
    with_pods = {namespace for kinds in files.values() for namespace in kinds.get("Pod", ())}
    lacking: dict[str, frozenset[str]] = {}
    for file, kinds in files.items():
        origin, names = origins[file], {*kinds}
        covered = set().union(*kinds.values()) if "Pod" in kinds else with_pods
        if origin is not None:
            names |= {*origin.kinds, *(kind for kind, why in origin.not_listed.items() if why == UNKNOWN_KIND)}
            covered = {origin.namespace} if origin.namespace else with_pods
        for name in BESIDE_PODS & names:
            lacking[name] = lacking.get(name, frozenset(with_pods)) - covered
    return {name: namespaces for name, namespaces in lacking.items() if namespaces}
