"""Report edited references to classes and other objects that the input lacks, so that their effect is unknown."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import cached_property

from gxsim.commands.changes.check.rules.reference_rules import (
    PRIORITY,
    WITHOUT_CLASS,
    ObjectReference,
    defined_objects,
    find_references,
    is_undefined,
    missing_target_finding,
)
from gxsim.commands.changes.review.base.change import ReviewedChange
from gxsim.commands.changes.review.findings import ERROR, WARNING, Finding, Key, find_unready_workloads, qualified_name
from gxsim.kube.apiserver.admission_context import SYSTEM_PRIORITIES
from gxsim.kube.apiserver.pod_references import find_absent_references
from gxsim.kube.state import Owner
from gxsim.loader.files.documents import Document
from gxsim.loader.objects.precedence import identity_of
from gxsim.model.k8s.rbac import ACCOUNT
from gxsim.util.units import listed

SECRET = "Secret"


def _referrers(documents: Sequence[Document]) -> dict[Key, Key]:
    """Map each object that *documents* refer to, to one object that refers to it."""
    keys = ((document, identity[1:]) for document in documents if (identity := identity_of(document)))
    return {reference.target: key for document, key in keys for reference in find_references(document, key[1])}


class ReferenceChanges:
    """The references that a *change* adds and removes, and whether the input defines their targets."""

    def __init__(self, change: ReviewedChange):
        self.change = change

    @cached_property
    def defined(self) -> set[Key]:
        """The objects defined on either side."""
        return defined_objects(self.change.sides.old, self.change.sides.new)

    @cached_property
    def in_use(self) -> set[Key]:
        """The objects that the old side refers to, which are therefore assumed to exist."""
        return set(_referrers(self.change.sides.old.objects))

    def lacks(self, target: Key) -> bool:
        """Return True if *target* is neither built in nor defined on either side."""
        return is_undefined(target, self.defined)

    def edited(self) -> Iterator[tuple[Key, list[ObjectReference], list[ObjectReference]]]:
        """Yield (key, removed references, added references) for each edited object that remains."""
        for key, edit in self.change.edits.items():
            if edit.new and key not in self.change.refused:
                old, new = (
                    {reference.target: reference for reference in find_references(document, key[1])}
                    for document in edit
                )
                removed = [old[target] for target in old if target not in new]
                yield key, removed, [new[target] for target in new if target not in old]

    def findings(self, known: Sequence[Finding]) -> Iterator[Finding]:
        """Report likely misspelt names, possibly lower priorities and removed classes.

        Workloads that a *known* finding says do not start are skipped.
        """
        stuck = find_unready_workloads(known)
        for key, removed, added in self.edited():
            if key not in stuck:
                yield from self._likely_missing(key, added)
                yield from self._priority_findings(key, removed, added)
                yield from self._new_secret_findings(key)

        yield from self._removed_classes()

    def _removed_classes(self) -> Iterator[Finding]:
        """Report removed classes that are still in use. A removed PriorityClass is reported per workload instead."""
        edits = self.change.edits
        gone = [key for key in edits if key[0] in WITHOUT_CLASS and key[0] != PRIORITY and edits.removes(key)]
        users = _referrers(self.change.sides.new.objects) if gone else {}
        for key in (key for key in gone if key in users):
            yield Finding.on(
                key,
                "removed",
                ERROR if key[0] == "RuntimeClass" else WARNING,  # no pod is admitted without it
                f"the {key[0]} is removed, but {users[key][0]} {qualified_name(users[key])} still uses it",
                before=f"a {key[0]}",
                after="none",
                summary=f"{key[0]} {key[2]} is removed",
            )

    def _likely_missing(self, key: Key, added: Sequence[ObjectReference]) -> Iterator[Finding]:
        """Warn of the undefined targets of the *added* references, unless the old side already referred to them."""
        for reference in added:
            is_new = self.lacks(reference.target) and reference.target not in self.in_use
            if is_new and (finding := missing_target_finding(key, reference, self.defined, self.change.sides.new)):
                yield replace(finding, workloads=(key,)) if key in self.change.new.workloads else finding

    def _priority_findings(
        self, key: Key, removed: Sequence[ObjectReference], added: Sequence[ObjectReference]
    ) -> Iterator[Finding]:
        """Report a PriorityClass that is replaced or dropped when the value of the old or new class is unknown."""
        old, new = (
            next((reference for reference in group if reference.target[0] == PRIORITY), None)
            for group in (removed, added)
        )
        unknown = [reference.target[2] for reference in (old, new) if reference and self.lacks(reference.target)]
        if old is None or not unknown:
            return
        before, after = old.target[2], new.target[2] if new else "none"
        if after in SYSTEM_PRIORITIES:  # higher than any other class
            return
        workload = self.change.old.workloads.get(self.change.old_key(key))
        had_priority = before not in unknown and workload is not None and workload.workload.template.priority > 0
        why = f"the input lacks the value of {' and '.join(unknown)}"
        yield Finding.on_workload(
            key,
            "priority",
            ERROR if had_priority else WARNING,
            f"PriorityClass {before} → {after} may lower its priority ({why})",
            before=before,
            after=after,
            summary=f"{qualified_name(key)}: PriorityClass {before} → {after}",
            path=old.path,
        )

    def missing_objects(self, findings: Sequence[Finding]) -> Iterator[Key]:
        """Yield the missing objects that an edit's effect depends on, unless *findings* already name them."""
        reported_fields = {(finding.cause, finding.path) for finding in findings}
        reported_workloads = {
            key for finding in findings if finding.rule in ("not-ready", "removed") for key in finding.workloads
        }
        for key, removed, added in self.edited():
            # ``route_edits`` judges IngressClasses. A PriorityClass that is in use exists.
            classes = [reference for reference in (*added, *removed) if reference.target[0] != "IngressClass"]
            if not removed:
                classes = [new for new in classes if new.target[0] != PRIORITY or new.target not in self.in_use]
            for reference in classes:
                if (key, reference.path) not in reported_fields and self.lacks(reference.target):
                    yield reference.target
            if key not in reported_workloads:
                yield from self._required(key)

    def _required(self, key: Key) -> list[Key]:
        """List the missing objects that the pods of *key* newly need, and a missing ServiceAccount that they leave."""
        change = self.change
        before = self._absent(change.old.workloads_and_hooks.get(change.old_key(key)))
        after = self._absent(change.new.workloads_and_hooks.get(key))
        left = {target for target in before - after if target[0] == ACCOUNT and target not in change.external_objects}
        return sorted(left | (after - before - self._needed_before if after - before else set()))

    def _absent(self, owner: Owner | None) -> set[Key]:
        """Return the ServiceAccounts, ConfigMaps and Secrets that the pods of *owner* need and neither side defines."""
        absent = find_absent_references(self.change.new.state.cluster, owner.workload.template) if owner else ()
        return {required[:3] for required in absent if not required.key and self.lacks(required[:3])}

    @cached_property
    def _needed_before(self) -> set[Key]:
        """The objects outside the input that the old workloads and hooks need, and that therefore exist."""
        return {target for owner in self.change.old.workloads_and_hooks.values() for target in self._absent(owner)}

    def _new_secret_findings(self, key: Key) -> Iterator[Finding]:
        """Warn of the Secrets that *key* newly needs, if it needs nothing else and Secrets are kept elsewhere."""
        required = self._required(key)
        if not required or any(target[0] != SECRET for target in required):
            return
        if any(target[0] == SECRET for target in self._needed_before):
            names = listed([target[2] for target in required], 2)
            text = f"new pods start only if Secret {names} exists (not in the input)"
            fix = f"Create Secret {names} in {key[1]} before the change is applied"
            yield Finding.on_workload(key, "not-ready", WARNING, text, fix=fix)
