"""Fixes that follow from a cause without a simulation: a safe change, a new node, a decision, or a step of a drain."""

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, NamedTuple

from gxsim.analysis.base.change import Change
from gxsim.analysis.base.patch import Patch
from gxsim.analysis.base.stage import MigrationStage
from gxsim.analysis.fixes.remediation.changes import ValueChange, format_changes
from gxsim.analysis.fixes.remediation.fixes import (
    NOT_SIMULATED,
    Objection,
    ObjectionCode,
    Shorthand,
    Shorthands,
    list_fix_changes,
    list_new_nodes,
)
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.base.table import TypedCell
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.names import name_in, namespace_in
from gxsim.model.k8s.node_pool import NodePool
from gxsim.util.sentences import Command, NamedNode, Part, Sentence, format_sentence, join_sentences, list_parts

if TYPE_CHECKING:
    from gxsim.analysis.fit.placement.required_quotas import RequiredQuotas
    from gxsim.analysis.fit.placement.scattered_capacity import ClearingMoves
    from gxsim.analysis.fixes.remediation.known_remedies import KnownRemedy

MAX_CANDIDATES = 3


class RaisedLimits(NamedTuple):
    """The new *amounts* of those limits of *pool* that bind, by resource."""

    pool: NodePool
    amounts: Mapping[str, int]


@dataclass(frozen=True, slots=True)
class Proposal(TypedCell):
    """A *remedy* for the object *name*. ``str(proposal)`` is an imperative sentence without its full stop.

    *details* and *changes* fill the text of the remedy. *fixes* are the same for ``--with``, and *edits* are the other
    change options that make it; ``list_options`` joins them. *fallbacks* are the dearer ways to end the same cause.
    *objections* rule out the ordinary fix. The changes are unsafe unless the *conditions* hold.

    *blocker* is the recorded reason for the harm, as a clause such as ``blocked by CPU``; it is empty if the text of
    the remedy gives that reason. A remedy that adds a node adds *times* copies of the node *like*. A *purpose* is a
    clause that begins the sentence, and an *alternative* one that ends it. *patches* make the change, where ``--out``
    can write it. A *hint* is a further sentence on this step, such as its command.

    The steps in *then* are needed as well. *remains* says what all steps together do not end, or what was not checked.
    A fix for the Pending pods of several *workloads* lists the keys of all that its settings and nodes are for.
    A change that scales up the workload *name* gives its new count in *replicas*. A decision that a toleration would
    settle has the keys of those *taints*. A setting for several workloads has the keys of the *edited* ones.
    *subject* is the object to edit, where neither *changes* nor the harm shows it. *known* is the entry of a profile or
    of the catalogue that it comes from. *moves* of running pods would make its new nodes unnecessary.
    A decision that *accepts_harm* leaves nothing to do. A change that *keeps_nodes* gives way to its fallback rather
    than get a new node. *unconfirmed* is the key of a workload whose second replica needs the user's word for a patch.
    """

    remedy: Remedy
    name: str = ""
    details: Mapping[str, str] = field(default_factory=dict, hash=False)
    fixes: Shorthands = ()
    objections: tuple[Objection, ...] = ()
    changes: tuple[ValueChange, ...] = ()
    conditions: tuple[str, ...] = ()
    blocker: str = ""
    like: str = ""
    times: int = 1
    alternative: str = ""
    purpose: str = ""
    patches: tuple[Patch, ...] = field(default=(), compare=False)
    then: tuple[Proposal, ...] = ()
    remains: str = ""
    workloads: frozenset[str] = frozenset()
    quota_limits: RequiredQuotas = field(default_factory=dict, compare=False)  # the values of RAISE_QUOTA
    pool_limits: RaisedLimits | None = field(default=None, compare=False)  # the values of POOL_SIZE
    replicas: int = field(default=0, compare=False)
    taints: tuple[str, ...] = field(default=(), compare=False)
    edited: frozenset[str] = field(default=frozenset(), compare=False)
    subject: ObjectRef | None = field(default=None, compare=False)
    known: KnownRemedy | None = None
    moves: ClearingMoves | None = None
    hint: str = ""
    accepts_harm: bool = False
    keeps_nodes: bool = False
    unconfirmed: str = ""
    edits: tuple[Change, ...] = field(default=(), compare=False)
    spared_clients: frozenset[str] = field(default=frozenset(), compare=False)  # if it helps only these workloads
    stages: tuple[MigrationStage, ...] = field(default=(), compare=False)  # its files, unless it is *known*
    commands: tuple[Command, ...] = field(default=(), compare=False)  # those that carry out this step
    is_destructive: bool = field(default=False, compare=False)  # whether those commands erase data
    fallbacks: tuple[Proposal, ...] = field(default=(), compare=False)

    @classmethod
    def from_text(cls, action: str, subject: ObjectRef | None = None) -> Proposal:
        """Wrap the imperative *action* that a reason or a finding has recorded for *subject*."""
        sentence = _as_sentence(action)
        return cls(Remedy.AS_RECORDED, str(subject or ""), {"text": sentence}, subject=subject)

    @classmethod
    def from_known(cls, known: KnownRemedy, name: str) -> Proposal:
        """Propose the remedy *known* for the workload *name*."""
        action = known.action[0].upper() + known.action[1:]
        fixes = () if known.obstacle else (Shorthand.for_remedy(known.argument),)
        return cls(Remedy.KNOWN, name, {"action": action}, fixes, subject=known.defined_with, known=known)

    def __str__(self) -> str:
        return join_sentences([*(step.sentence for step in self.joined_steps), self.missing_quota, self.remains], ". ")

    @property
    def candidates(self) -> tuple[Proposal, ...]:
        """This proposal and its fallbacks, in the order in which to try them."""
        return (self, *self.fallbacks)[:MAX_CANDIDATES]

    def or_else(self, *others: Proposal | None) -> Proposal:
        """Return this proposal with the candidates of the dearer *others* as further fallbacks."""
        fallbacks = (candidate for other in others if other for candidate in other.candidates)
        return replace(self, fallbacks=(*self.fallbacks, *fallbacks))

    def list_options(self, cluster: Cluster) -> tuple[Change, ...]:
        """Return the change options that make all steps in *cluster*, or none if one step cannot be simulated."""
        if not all(step.fixes or step.edits for step in self.steps):
            return ()
        shorthands = (fix for step in self.steps for fix in step.fixes if fix.kind is not Remedy.ADD_NODE)
        edits = dict.fromkeys(edit for step in self.steps for edit in step.edits)
        # The autoscaler adds the nodes for which a limit is raised.
        copied = [step.like for step in self.steps if step.like and not step.pool_limits for _ in range(step.times)]
        return (*edits, *list_fix_changes((*list_new_nodes(copied), *shorthands), cluster))

    @property
    def steps(self) -> tuple[Proposal, ...]:
        """This step and the further ones."""
        return (self, *self.then)

    @property
    def joined_steps(self) -> list[Proposal]:
        """The ``steps``, with one step for all the nodes that are added for the same reason."""
        return _join_new_nodes(self.steps)

    @property
    def action(self) -> str:
        """The action of this step, as an imperative sentence without its full stop."""
        return self._word(())

    @property
    def sentence(self) -> str:
        """The ``action`` with its reasons and conditions, but without the further steps and what remains."""
        remarks = [self._fill(self.remedy.objection), self.blocker]
        remarks += (NOT_SIMULATED, *self.conditions) if self.changes else self.conditions
        commands = () if self.is_destructive else self.commands
        return self._word([*filter(None, remarks), *commands])

    def _word(self, remarks: Sequence[Part]) -> str:
        text = self._fill(self.remedy.action)
        if remarks:
            text += " (" + join_sentences(remarks, "; ") + ")"
        if self.purpose and not self.is_decision:
            text = f"{self.purpose}, " + _as_clause(text)
        if self.alternative:
            text += ("; " if self.is_decision else ", or ") + self.alternative
        text = join_sentences([text, self.hint], ". ")
        return f"{self.moves}. Otherwise, " + _as_clause(text) if self.moves else text

    def _fill(self, template: str) -> str:
        values: dict[str, Part] = {"name": self.name, "new_nodes": count_nodes(self.times), **self.details}
        values["changes"] = format_changes(self.changes)
        action, node = self.details.get("action", ""), self.details.get("node", "")
        if self.is_decision and "{name}" in action:  # it is the same for all workloads, apart from their names
            values["action"] = action.replace("{name}", self.name)
        if node and not isinstance(node, Sentence):
            values["node"] = NamedNode(node)
        return format_sentence(template, values)

    @property
    def cause(self) -> str:
        """A sentence on what lies behind the scheduler's message, or "" if that message says it all."""
        return _as_sentence(self._fill(self.remedy.objection)) + "." if self.remedy.facts.explains_pending else ""

    @property
    def missing_quota(self) -> str:
        """The sentence on the quota that its new pod lacks, or "" if none does or a step raises it."""
        short = [item.object for item in self.objections if item.code is ObjectionCode.QUOTA_FULL]
        return f"First raise {short[0]}" if short and not self.has_step(Remedy.RAISE_QUOTA) else ""

    @property
    def needs_judgement(self) -> bool:
        """True for a decision, and for a second replica that assumes stateless pods."""
        return self.is_decision or self.remedy is Remedy.REPLICA_IF_STATELESS

    @property
    def is_decision(self) -> bool:
        """True if an objection rules out the routine change, so that a person has to weigh the action."""
        return bool(self.remedy.objection)

    def followed_by(self, other: Proposal | None) -> Proposal:
        """Return these steps and then those of *other*, with what remains of both."""
        if other is None:
            return self
        first = replace(other, then=(), remains="", workloads=frozenset(), fallbacks=())
        remains = join_sentences([self.remains, other.remains], ". ")
        steps = (*self.then, first, *other.then)
        return replace(self, then=steps, remains=remains, workloads=self.workloads | other.workloads)

    def rename(self, names: Mapping[str, str]) -> Proposal:
        """Return these steps with each name that is in *names* replaced by its value."""
        then = tuple(step.rename(names) for step in self.then)
        fallbacks = tuple(fallback.rename(names) for fallback in self.fallbacks)
        return replace(self, name=names.get(self.name, self.name), then=then, fallbacks=fallbacks)

    def without_setting(self) -> Proposal:
        """Return the steps for the workloads that the leading setting does not edit, or all if there are no others."""
        if not (self.edited and self.then):
            return self
        return replace(self.then[0], then=self.then[1:], remains=self.remains, workloads=self.workloads)

    @property
    def new_nodes(self) -> list[str]:
        """For each node that the steps add, the name of the node that it copies."""
        return [step.like for step in self.steps if step.like for _ in range(step.times)]

    @property
    def is_complete(self) -> bool:
        """True if its steps end the harm without any decision."""
        return not (self.remains or any(step.is_decision for step in self.steps))

    def has_step(self, remedy: Remedy) -> bool:
        """Return True if this step or a further one is *remedy*."""
        return any(step.remedy is remedy for step in self.steps)

    def has_objection(self, code: ObjectionCode) -> bool:
        """Return True if an objection in one of the steps has *code*."""
        return any(objection.code is code for step in self.steps for objection in step.objections)

    def covers(self, other: Proposal) -> bool:
        """Return True if *other* is the same change, or only adds nodes that these steps add too."""
        only_adds_nodes = all(step.like and not step.is_decision for step in other.steps)
        says_nothing_new = other.remains in ("", self.remains) and Counter(other.new_nodes) <= Counter(self.new_nodes)
        return self.is_like(other) or (only_adds_nodes and says_nothing_new)

    def has_words_of(self, other: Proposal) -> bool:
        """Return True if *other* has the same details, so that one sentence with both names serves them."""
        return {**self.details, "pdb": ""} == {**other.details, "pdb": ""}

    def _is_for_namesake(self, other: Proposal) -> bool:
        """Return True if *other* is for the same name in another namespace, and its details differ only by that."""

        def strip_namespace(proposal: Proposal) -> dict[str, str]:
            prefix = f"{namespace_in(proposal.name)}/"
            # A command names one of the workload's pods.
            return {key: str(text).replace(prefix, "") for key, text in proposal.details.items() if key != "command"}

        is_namesake = self.name != other.name and name_in(self.name) == name_in(other.name)
        return is_namesake and strip_namespace(self) == strip_namespace(other)

    def is_like(self, other: Proposal) -> bool:
        """Return True if *other* is the same change, whichever workload or PDB it is for."""
        is_same = self.remedy is other.remedy and (self.has_words_of(other) or self._is_for_namesake(other))
        is_same &= bool(self.remains) == bool(other.remains)
        is_same &= len(self.then) == len(other.then) and all(map(Proposal.is_like, self.then, other.then, strict=True))
        return is_same and [change[1:] for change in self.changes] == [change[1:] for change in other.changes]


def _as_sentence(action: str) -> Sentence:
    """Return *action* with a capital letter and without its full stop."""
    parts = list(list_parts(action))
    if parts and isinstance(parts[0], str):
        parts[0] = parts[0][:1].upper() + parts[0][1:]
    if parts and isinstance(parts[-1], str):
        parts[-1] = parts[-1].removesuffix(".")
    return Sentence(*parts)


def _as_clause(sentence: str) -> Sentence:
    first, *rest = list_parts(sentence)
    return Sentence(first[:1].lower() + first[1:] if isinstance(first, str) else first, *rest)


def count_nodes(count: int) -> str:
    """Return ``a node`` or, for example, ``3 nodes``."""
    return "a node" if count == 1 else f"{count} nodes"


def _join_new_nodes(steps: Sequence[Proposal]) -> list[Proposal]:
    """Join neighbouring *steps* that add different nodes for the same reason, so that the reason is given once."""

    def identify_reason(step: Proposal) -> tuple[object, ...]:
        return step.remedy, step.name, step.blocker, {**step.details, "node": ""}

    groups: list[list[Proposal]] = []
    for step in steps:
        if groups and step.like and "node" in step.details and identify_reason(step) == identify_reason(groups[-1][0]):
            groups[-1].append(step)
        else:
            groups.append([step])
    return [_join_group(*group) for group in groups]


def _join_group(first: Proposal, *others: Proposal) -> Proposal:
    if not others:
        return first
    kinds = [Sentence(NamedNode(first.details["node"]))]
    kinds += (Sentence(f"{count_nodes(step.times)} like ", NamedNode(step.like)) for step in others)
    total = first.times + sum(step.times for step in others)
    hint = f"That is {total} nodes in all" if total > 2 else ""
    details = {**first.details, "node": join_sentences(kinds[:-1], ", ") + " and " + kinds[-1]}
    return replace(first, details=details, hint=hint, alternative=others[-1].alternative or first.alternative)
