"""Findings in edited names of classes and other objects that the input lacks, so that their effect is unknown."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import cached_property

from gxsim.analysis.review.base.change import Change
from gxsim.analysis.review.check_rules.reference_rules import (
    PRIORITY,
    WITHOUT_CLASS,
    Reference,
    defined_objects,
    is_undefined,
    missing_target_finding,
    references,
)
from gxsim.analysis.review.findings import ERROR, WARNING, Finding, Key, name_of
from gxsim.kube.apiserver.admission_context import SYSTEM_PRIORITIES
from gxsim.kube.apiserver.pod_references import lacking_objects
from gxsim.loader.files.documents import Document
from gxsim.loader.objects.precedence import identity_of


def _users(documents: Sequence[Document]) -> dict[Key, Key]:
    """For each object that *documents* name, one that does."""
    keys = ((one, identity[1:]) for one in documents if (identity := identity_of(one)))
    return {reference.target: key for one, key in keys for reference in references(one, key[1])}


class References:
    """The names that a *change* adds and takes away, and which of them the input has."""

    def __init__(self, change: Change):
        self.change = change

    @cached_property
    def defined(self) -> set[Key]:
        """The objects of either side."""
        return defined_objects(self.change.sides.old, self.change.sides.new)

    @cached_property
    def in_use(self) -> set[Key]:
        """What the old side names, and so is taken to exist."""
        return set(_users(self.change.sides.old.objects))

    def lacks(self, target: Key) -> bool:
        """Whether nothing in the input says what *target* is."""
        return is_undefined(target, self.defined)

    def edited(self) -> Iterator[tuple[Key, list[Reference], list[Reference]]]:
        """Each edited object that stays, with the references that it loses and those that it gets."""
        for key, edit in self.change.edits.items():
            if edit.new and key not in self.change.refused:
                old, new = ({one.target: one for one in references(document, key[1])} for document in edit)
                yield key, [old[one] for one in old if one not in new], [new[one] for one in new if one not in old]

    def findings(self, known: Sequence[Finding]) -> Iterator[Finding]:
        """Names that are likely wrong, and priorities that may be lower; not of what is *known* not to start."""
        stuck = {key for one in known if one.rule == "not-ready" and one.severity == ERROR for key in one.workloads}
        for key, lost, added in self.edited():
            if key not in stuck:
                yield from filter(None, (self._likely_missing(key, one) for one in added if self.lacks(one.target)))
                yield from self._priority(key, lost, added)

        yield from self._removed_classes()

    def _removed_classes(self) -> Iterator[Finding]:
        """Classes that go and are still named; that of a priority is a finding of each of its workloads."""
        edits = self.change.edits
        gone = [key for key in edits if key[0] in WITHOUT_CLASS and key[0] != PRIORITY and edits.removes(key)]
        users = _users(self.change.sides.new.objects) if gone else {}
        for key in (key for key in gone if key in users):
            yield Finding(
                object=key[2],
                rule="removed",
                severity=ERROR if key[0] == "RuntimeClass" else WARNING,  # without it no pod is created
                before=f"a {key[0]}",
                after="none",
                message=f"the {key[0]} is removed, but {users[key][0]} {name_of(users[key])} still uses it",
                summary=f"{key[0]} {key[2]} is removed",
                cause=key,
            )

    def _likely_missing(self, key: Key, reference: Reference) -> Finding | None:
        finding = None if reference.target in self.in_use else missing_target_finding(key, reference, self.defined)
        return replace(finding, workloads=(key,)) if finding and key in self.change.new.workloads else finding

    def _priority(self, key: Key, lost: Sequence[Reference], added: Sequence[Reference]) -> Iterator[Finding]:
        """A class gives way to another or to none, and the value of one of them is unknown."""
        old, new = (next((one for one in group if one.target[0] == PRIORITY), None) for group in (lost, added))
        if old is None or not (unknown := [one.target[2] for one in (old, new) if one and self.lacks(one.target)]):
            return
        before, after = old.target[2], new.target[2] if new else "none"
        if after in SYSTEM_PRIORITIES:  # above all others
            return
        workload = self.change.old.workloads.get(self.change.old_key(key))
        had_priority = before not in unknown and workload is not None and workload.workload.template.priority > 0
        why = f"the input lacks the value of {' and '.join(unknown)}"
        yield Finding(
            object=name_of(key),
            rule="priority",
            severity=ERROR if had_priority else WARNING,
            before=before,
            after=after,
            message=f"PriorityClass {before} → {after} may lower its priority ({why})",
            summary=f"{name_of(key)}: PriorityClass {before} → {after}",
            cause=key,
            path=old.path,
            workloads=(key,),
        )

    def lacking(self, findings: Sequence[Finding]) -> Iterator[str]:
        """The objects that the effect of an edit depends on and that the input lacks, unless *findings* name them."""
        said = {(one.cause, one.path) for one in findings}
        named = {key for one in findings if one.rule in ("not-ready", "removed") for key in one.workloads}
        for key, lost, added in self.edited():
            targets = [one.target for one in (*added, *lost) if (key, one.path) not in said and self.lacks(one.target)]
            if key not in named:
                targets += self._required(key)
            yield from (f"{target[0]} {name_of(target)}" for target in targets)

    def _required(self, key: Key) -> list[Key]:
        """The lacking ServiceAccounts, ConfigMaps and Secrets that the pods of *key* need on one side only."""
        change, needs = self.change, list[set[Key]]()
        for side, own in ((change.old, change.old_key(key)), (change.new, key)):
            owner = side.workloads.get(own)
            lacking = lacking_objects(change.new.state.cluster, owner.workload.template) if owner else ()
            needs.append({one[:3] for one in lacking if not one.key})
        return sorted(one for one in needs[0] ^ needs[1] if self.lacks(one))
