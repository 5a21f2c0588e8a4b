"""The ``Edit`` that a ``Change`` stands for, and the ``Patch`` that ``--out`` writes."""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, NamedTuple

from gxsim.analysis.base.change import Change
from gxsim.analysis.base.patch import Patch
from gxsim.loader.case import Case
from gxsim.loader.files.documents import Document
from gxsim.loader.node_pools.node_sets import NodeSet
from gxsim.loader.scenario.patches import patch_objects
from gxsim.model.base.notes import Note
from gxsim.model.spec.model import Model

if TYPE_CHECKING:
    from gxsim.analysis.base.runs.runner import SimulationStart

Documents = list[Document]
WITH_SOURCE = "--with"  # the ``file`` of the documents and patches that its values stand for


class ReadFiles(NamedTuple):
    """The *documents* of one ``--apply``, and those of them that are gxsim's *patches*."""

    documents: Documents
    patches: set[Document]


@dataclass(frozen=True, slots=True, kw_only=True)
class Edit:
    """A named change. ``apply`` returns the changed documents or raises ScenarioError.

    ``assignment`` is the text of an edit that sets a field. An edit of ``growth`` also receives a
    GrowthBasis, because the documents may not show default requests or the replica counts that HPAs have set.

    A shorthand has only ``expand``, which returns the edits that it stands for in the cluster that it meets. It
    also gets the names of the nodes that later edits remove.
    ``edit_model`` changes the Model before the rollout. ``amend`` changes what no document holds, such as a running
    pod, after the rollout. An edit that ``is_in_place`` has no rollout, so ``amend`` alone gives it an effect.
    """

    name: str
    apply: Callable[..., Documents] = list
    read: Callable[[Documents], ReadFiles] | None = None  # what it applies, so that a batch is merged only once
    expand: Callable[[SimulationStart, Sequence[str]], Sequence[Edit]] | None = None
    edit_model: Callable[[Model], Model] | None = None
    amend: Callable[[Case], Case] | None = None
    is_in_place: bool = False
    recreated: frozenset[tuple[str, str, str]] = frozenset()  # the workloads without a rollout, whose pods are deleted
    notes: tuple[Note, ...] = ()  # on what a shorthand assumes
    option: str = ""  # the argument of ``whatif`` that asks for it, if any
    changes: tuple[Change, ...] = ()  # that it carries out
    batch: tuple[int, str] | None = None  # neighbours in the same batch of a plan share a rollout
    assignment: str = ""
    growth: str | None = None  # the text of an edit that multiplies replicas
    nodes: str = ""  # the text that names the nodes which it copies, edits or removes
    node_set: NodeSet | None = None  # what a pool, location or pattern in that text stands for, once it is resolved
    load: str = ""  # the text of an edit that changes the load instead of the documents
    unread: list[Note] = field(
        default_factory=list, compare=False
    )  # what ``apply`` has skipped in its files and fields

    @property
    def removed_nodes(self) -> tuple[str, ...]:
        """The texts that name the nodes which this edit removes."""
        if self.option != "remove_node":
            return ()
        return self.node_set.node_names if self.node_set else (self.nodes,)

    @classmethod
    def from_patches(cls, name: str, patches: Sequence[Patch]) -> Edit:
        """Return the edit that applies *patches* in the same way as the ``patches`` of a Scenario."""
        updates = [Document(patch.manifest, name) for patch in patches if not patch.is_new]
        additions = [Document(patch.manifest, name) for patch in patches if patch.is_new]

        def apply(documents: Documents) -> Documents:
            return [*filter(None, patch_objects(documents, updates, notes=[])), *additions]

        return cls(name=name, apply=apply)


def apply_in_turn(steps: Iterable[Callable[[Documents], Documents]], documents: Documents) -> Documents:
    """Return *documents* after each of *steps*."""
    for step in steps:
        documents = step(documents)
    return documents
