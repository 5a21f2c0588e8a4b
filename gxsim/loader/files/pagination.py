"""Lists that an API server gave page by page: whether all pages of each are in the input."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from gxsim.errors import ScenarioError
from gxsim.kube.apiserver.kinds import KINDS


@dataclass(frozen=True, slots=True)
class Page:
    """One page of a list; *rest* objects follow it, None where the server does not say how many."""

    kind: str
    resource_version: str
    source: str
    rest: int | None = None


class Pages:
    """The pages of one input.

    kubectl joins them itself; what curl and ``kubectl get --raw`` save may be one of many.
    """

    def __init__(self) -> None:
        self._pages: list[Page] = []  # those that others follow
        self._ended: set[tuple[str, str]] = set()  # kind and resourceVersion of lists whose last page is there
        self.seen = 0  # lists of one kind, which may be pages

    def see(self, kind: str, metadata: Any, source: str) -> None:
        """Take note of a list by its *metadata* (ListMeta in apimachinery pkg/apis/meta/v1/types.go)."""
        name = kind.removesuffix("List")
        if name not in KINDS or not isinstance(metadata, Mapping):
            return
        version, rest = str(metadata.get("resourceVersion") or ""), metadata.get("remainingItemCount")
        self.seen += 1
        if metadata.get("continue"):
            self._pages.append(Page(name, version, source, rest if isinstance(rest, int) else None))
        else:
            self._ended.add((name, version))

    def check(self) -> None:
        """Raise a ScenarioError for a list that ends before its last page: it would pass for the whole cluster."""
        for page in self._pages:
            if (page.kind, page.resource_version) not in self._ended:
                kind = KINDS[page.kind]
                command = f"kubectl get {kind.plural}{' -A' if kind.namespaced else ''} -o json"
                rest = "more remain" if page.rest is None else f"{page.rest} are missing"
                problem = f"contains only one page of {kind.plural}, and {rest} (metadata.continue)"
                raise ScenarioError(page.source, f"{problem}; save all pages with {command}")
