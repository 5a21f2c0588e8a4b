"""Whether a change is safe: the function behind ``gxsim diff``."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, fields, replace
from functools import partial
from pathlib import Path
from typing import Any

from gxsim.analysis.core.case import Input, case_of
from gxsim.analysis.core.input_summary import Beginning, notes_of
from gxsim.analysis.core.new_volumes import notes_on_new_volumes
from gxsim.analysis.core.verdict import Verdict, derive_verdict
from gxsim.analysis.edits.placement_diff import Difference, difference, moves_between, pending_by_node, survival_table
from gxsim.analysis.edits.revisions import Revision
from gxsim.analysis.edits.rolled_out import RolledOut
from gxsim.analysis.edits.rollouts import combine_steps, loses_control_plane
from gxsim.analysis.review.base.change import Applied, Change, played_change
from gxsim.analysis.review.base.object_changes import ObjectChange, list_object_changes
from gxsim.analysis.review.check_rules.address_rules import new_address_findings
from gxsim.analysis.review.check_rules.database_rules import new_database_findings
from gxsim.analysis.review.check_rules.reference_rules import PRIORITY
from gxsim.analysis.review.diff_rules.access_edits import concerns_access
from gxsim.analysis.review.diff_rules.capacity import capacity_findings, crowded_nodes, headroom_findings, rooms_of
from gxsim.analysis.review.diff_rules.connection_table import CONNECTION_CHANGES, changes_in
from gxsim.analysis.review.diff_rules.cost import cost_findings
from gxsim.analysis.review.diff_rules.ignored_edits import duplicate_findings, notes_on_ignored
from gxsim.analysis.review.diff_rules.loss import Losses, loss_findings
from gxsim.analysis.review.diff_rules.placement import placement_findings
from gxsim.analysis.review.diff_rules.pod_security import pod_security_findings
from gxsim.analysis.review.diff_rules.policy import policy_findings
from gxsim.analysis.review.diff_rules.reference import References
from gxsim.analysis.review.diff_rules.removal import removal_findings
from gxsim.analysis.review.diff_rules.rollout import rollout_findings
from gxsim.analysis.review.diff_rules.schema import schema_findings
from gxsim.analysis.review.diff_rules.service import service_findings
from gxsim.analysis.review.diff_rules.standing import standing_findings
from gxsim.analysis.review.diff_rules.unread_fields import edited_unread_fields
from gxsim.analysis.review.diff_rules.waiting import waiting_findings
from gxsim.analysis.review.diff_rules.workload import workload_findings
from gxsim.analysis.review.findings import (
    FINDINGS,
    Finding,
    Key,
    check_fail_on,
    fails,
    findings_table,
    key_of,
    name_of,
    rank_findings,
    worst_verdict,
)
from gxsim.analysis.review.source.chart_releases import Releases, chart_release
from gxsim.analysis.review.source.drift import Drift, without_repetitions
from gxsim.analysis.review.source.sides import Sides, named_sides, sides_in_git
from gxsim.analysis.review.suite.exceptions import EXCEPTIONS, Exceptions
from gxsim.analysis.review.suite.expectation_rules import EXPECTED, judge_change, with_exceptions
from gxsim.analysis.review.suite.suite import Policy, has_policy, is_suite, read_policy
from gxsim.errors import Argument, ScenarioError
from gxsim.loader.apply.immutable_fields import said_once
from gxsim.loader.apply.storage_classes import as_part_of_cluster
from gxsim.loader.case import Case
from gxsim.loader.files.cache import equal_parts_read_once
from gxsim.loader.files.fields import items_of
from gxsim.loader.render.helm_capabilities import parse_api_versions
from gxsim.model.base.notes import NO_EFFECT, Note, NoteCode
from gxsim.model.base.table import Table
from gxsim.model.k8s.cluster import KIND_NOT_MODELLED
from gxsim.model.k8s.names import namespace_in
from gxsim.util.gc_tuning import collector_paused


@dataclass(frozen=True, slots=True, kw_only=True)
class Review(Difference):
    """A Difference with its ``findings``; a change ``fails`` if one has a severity that ``fail_on`` names.

    ``replaced`` are the workloads whose pods get another template, which is over after ``rollout_s``. Without
    ``has_effect`` the cluster ends as a restart of these would leave it. ``unjudged`` are edited objects of
    kinds, or with fields, that gxsim does not model; ``lacking`` is what an edit depends on and the input does not
    have. ``expected`` and ``exceptions`` are those of a suite.
    """

    findings: Table = field(default_factory=lambda: FINDINGS.table(()))
    connection_changes: Table = field(default_factory=lambda: CONNECTION_CHANGES.table(()))
    drift: Drift = field(default_factory=Drift)  # of a snapshot from the manifests before the change
    fail_on: str = "error"
    replaced: tuple[str, ...] = ()
    rollout_s: float = 0.0
    has_effect: bool = True
    gain: str = ""  # the sentence on more headroom
    unjudged: tuple[str, ...] = ()
    lacking: tuple[str, ...] = ()
    expected: Table = field(default_factory=lambda: EXPECTED.table(()))
    exceptions: Table = field(default_factory=lambda: EXCEPTIONS.table(()))
    all_findings: tuple[Finding, ...] = field(default=(), repr=False)  # in the order of the table
    object_changes: tuple[ObjectChange, ...] = field(default=(), repr=False)

    @property
    def verdict(self) -> Verdict:
        """Return the worst effect of the change. Damage that any restart of the same pods causes is a warning."""
        is_disruptive = len(self.interrupted_services) + len(self.unready_rollouts) > 0
        is_uncertain = bool(self.unjudged or self.lacking)
        return max(
            worst_verdict(self.all_findings), derive_verdict(is_uncertain=is_uncertain, has_warnings=is_disruptive)
        )

    @property
    def fails(self) -> bool:
        """Whether a finding is an error, or what else ``fail_on`` names."""
        return fails(self.findings, self.fail_on)

    @property
    def namespaces(self) -> set[str]:
        """The namespaces that the change has an effect on."""
        own = set(filter(None, map(namespace_in, self.findings.columns["object"])))
        return own | super(Review, self).namespaces

    def of_namespaces(self, namespaces: Collection[str]) -> "Review":
        """The same without what is about objects of other *namespaces*."""
        own = super(Review, self).of_namespaces(namespaces)
        assert isinstance(own, Review)
        findings = self.findings.where(lambda row: namespace_in(row["object"]) in ("", *namespaces))
        kept = tuple(finding for finding in self.all_findings if namespace_in(finding.object) in ("", *namespaces))
        changes = tuple(change for change in self.object_changes if change.key[1] in ("", *namespaces))
        connections = changes_in(self.connection_changes, namespaces)
        own = replace(own, all_findings=kept, object_changes=changes, connection_changes=connections)
        return replace(
            own, findings=findings, replaced=tuple(one for one in self.replaced if namespace_in(one) in namespaces)
        )


@collector_paused()
@equal_parts_read_once()
@as_part_of_cluster()
def diff(
    old: Input,
    new: Input | None = None,
    *,
    base: str = "",
    values: str | Path | Sequence[str | Path] = (),
    release: str | Sequence[str] = (),
    release_namespace: str = "",
    api_versions: str | Sequence[str] = (),
    node_shapes: str | Sequence[str] = (),
    scheduler: str | Path | None = None,
    variables: Mapping[str, str] | None = None,
    strict: bool = False,
    fail_on: str = "error",
    suite: str | Path | None = None,
) -> Review:
    """What the change from *old* to *new* makes worse, which pods move, and what capacity is left.

    With *base*, such as ``origin/main``, *old* are files of a git repository, which are compared with what they were
    where HEAD left that branch. Kustomizations and charts in folders are rendered, charts with the files of *values*.
    *release* installs them as ``[CHART=]NAMESPACE[/NAME]``; else a snapshot tells, or they go to *release_namespace*.
    *api_versions* are the APIs that the cluster serves; if unknown, those that a chart tests for are assumed.
    Pods that the change does not touch stay where they are. Where only one side has nodes, they are those of both.
    *fail_on* is error, warning or never. *suite* is a BenchSuite with expectations and exceptions. The other arguments
    are as for ``place``, and hold for both sides. Raises ScenarioError.
    """
    check_fail_on(fail_on)
    load = partial(case_of, node_shapes=node_shapes, scheduler=scheduler, strict=strict)
    files, policy = [*map(Path, items_of(values))], read_policy(suite) if suite else None
    apis = parse_api_versions(items_of(api_versions))
    releases = Releases([chart_release(str(text)) for text in items_of(release)], release_namespace, apis)
    if not base:
        if new is None:
            raise ScenarioError("diff", "expected OLD and NEW, or ", Argument("base", "origin/main"))
        return _reviewed(named_sides(old, new, load, files, variables, releases), fail_on, policy)
    if new is not None or isinstance(old, Case):
        raise ScenarioError(Argument("base", base), "reads the old side from git; pass the files once, without NEW")
    with sides_in_git(base, items_of(old), load, files, variables, releases, scheduler=scheduler) as sides:
        return _reviewed(sides, fail_on, policy)


@collector_paused()
def diff_of_revisions(old: Revision, new: Revision) -> Review:
    """As ``diff``, with the pods of both sides where these revisions have them. Raises ScenarioError."""
    steps, after = new.since(old), replace(new.placed, case=new.case)
    rollout = RolledOut(placed=after, is_given=True)
    if steps:
        rollout = replace(combine_steps([step.rolled_out for step in steps]), placed=after)
    before = replace(old.case, objects=tuple(old.documents))
    sides = Sides(old=before, new=replace(new.case, objects=tuple(new.documents)), file_names=old.case.file_names)
    rejected = {key: update for key, update in new.refused.items() if update != old.refused.get(key)}
    review = _reviewed(sides, "error", None, Applied(replace(old.placed, case=old.case), rollout, rejected))
    added = {one.file for one in new.documents} - {one.file for one in old.documents}
    applied = {file for file in added if Path(file).is_file()}  # no file holds the other edits
    findings = tuple(
        finding if finding.file in applied else replace(finding, file="", line=None) for finding in review.all_findings
    )
    changes = tuple(
        change if change.file in applied else change._replace(file="", line=None) for change in review.object_changes
    )
    return replace(review, findings=findings_table(findings), all_findings=findings, object_changes=changes)


def _reviewed(sides: Sides, fail_on: str, policy: Policy | None, applied: Applied | None = None) -> Review:
    change = played_change(sides, applied)
    before, after, losses = change.old.placed, change.new.placed, Losses.of(change)
    rooms = rooms_of(change)  # first, as its losses of nodes are those of the table survival
    headroom, gain = ([*headroom_findings(rooms)], rooms.gain) if rooms else ([], "")
    known = change.old.pending, change.new.pending
    found = difference(before, after, change.rollout, [*change.refused.values()], pending=known)
    moves = found.moves if change.restarted is change.old else moves_between(change.restarted.placed, after)
    moved = _workloads_in(moves)
    of_network, connections, doubts = _of_network(change)
    findings, notes = _findings(change, losses, moved, _survival_beside_restart(change, found.survival), of_network)
    notes += found.notes_on_outages
    references = References(change)
    findings += [*headroom, *references.findings(findings), *schema_findings(change), *duplicate_findings(sides)]
    findings += _permission_findings(change)
    findings, notes = [*findings, *of_network], [*notes, *doubts]
    has_effect, of_suite = bool(findings or moved or gain or len(connections)), dict[str, Any]()
    if policy:
        concerned = moved.union(*(finding.workloads for finding in findings))
        judged = judge_change(policy, losses, concerned, has_effect=has_effect)
        exceptions = Exceptions(policy.suite.exceptions, Path(policy.document.file).parent)
        findings = [with_exceptions(finding, exceptions) for finding in (*findings, *judged.findings)]
        notes += [*judged.notes, *exceptions.notes]
        of_suite = {"expected": judged.expected, "exceptions": exceptions.table()}
    found = replace(found, beginning=_beginning(change, [*notes, *_unused_suites(sides.new, policy)], has_effect))
    located = rank_findings(change.edits.located(findings))
    return Review(
        **{one.name: getattr(found, one.name) for one in fields(found)},
        connection_changes=connections,
        drift=sides.drift,
        unjudged=tuple(_unjudged(change, {one.cause for one in located})),
        lacking=tuple(dict.fromkeys(_lacking(change, [*references.lacking(findings)]))),
        findings=findings_table(located),
        all_findings=tuple(located),
        object_changes=tuple(list_object_changes(change.edits)),
        fail_on=fail_on,
        replaced=tuple(map(name_of, change.replaced)),
        rollout_s=change.rollout.took_s,
        has_effect=has_effect,
        gain=gain,
        **of_suite,
    )


def _findings(
    change: Change, losses: tuple[Losses, Losses], moved: set[Key], survival: Table, of_network: Sequence[Finding]
) -> tuple[list[Finding], list[Note]]:
    """What the rules find: first in the objects, then by the losses and the rollout that these findings point to."""
    rules = (workload_findings, removal_findings, placement_findings, policy_findings, service_findings)
    further = (pod_security_findings, new_database_findings, new_address_findings)
    findings = [finding for rule in (*rules, *further) for finding in rule(change)]
    pointing = [*findings, *of_network]
    stopped, notes = loss_findings(change, losses, findings=pointing, moved=moved, crowded=crowded_nodes(survival))
    costs, prices = cost_findings(change)
    others = [*rollout_findings(change, findings), *stopped, *capacity_findings(change, survival), *costs]
    return [*findings, *others, *waiting_findings(change, others), *standing_findings(change, others)], notes + prices


def _permission_findings(change: Change) -> list[Finding]:
    """The findings on permissions and paths to cluster-admin; none where no edit concerns them."""
    if not concerns_access(change.edits):
        return []
    from gxsim.analysis.review.diff_rules.permission import permission_findings  # start-up time

    return [*permission_findings(change)]


def _of_network(change: Change) -> tuple[list[Finding], Table, list[Note]]:
    """As ``network_findings``, where a side has network policies."""
    if not (change.old.state.cluster.network_policies or change.new.state.cluster.network_policies):
        return [], CONNECTION_CHANGES.table(()), []
    from gxsim.analysis.review.diff_rules.network import network_findings  # start-up time: it loads traffic

    return network_findings(change)


def _beginning(change: Change, notes: list[Note], has_effect: bool) -> Beginning:
    """That of the old side, with *notes* and what else there is to know of the new one."""
    sides, before, after = change.sides, change.old.placed, change.new.placed
    notes = [*notes, *sides.notes, *said_once(notes_of(after.case), change.refused)]
    notes += notes_on_new_volumes(before.case.cluster, after.state)
    if loses_control_plane(before, after):
        notes = [note for note in notes if note.code is not NoteCode.CONTROL_PLANE_CONTINUES]
    said = {(note.subject, note.reason) for note in before.beginning.notes}  # of the old side's copy of a file
    started = before.beginning.with_notes(note for note in notes if (note.subject, note.reason) not in said)
    started = started.with_change(before.state, after.state)
    staying = [one for one in started.separate_databases if one in after.beginning.separate_databases]
    started = replace(started, separate_databases=tuple(staying))  # new ones are findings
    if not has_effect:
        ignored = notes_on_ignored(notes_of(sides.old), notes_of(sides.new))
        texts = {(note.subject, note.reason) for note in ignored}
        others = (note for note in started.notes if (note.subject, note.reason) not in texts)
        started = replace(started, notes=(*others, *ignored))
    started = replace(started, notes=without_repetitions(started.notes, sides.old), file_names=sides.file_names)
    return started.in_documents() if sides.is_in_git else started


def _unused_suites(case: Case, policy: Policy | None) -> Iterator[Note]:
    """That a suite in a folder of the input expects something, unless one is named."""
    for file in (file for note in case.notes if note.category == NO_EFFECT and not policy for file in note.files):
        if is_suite(Path(file)) and has_policy(Path(file)):
            reason = "pass it with --suite to apply its expectations"
            yield Note(category=NO_EFFECT, subject=file, reason=reason, files=(file,), first=True)


def _unjudged(change: Change, causes: Collection[Key | None]) -> Iterator[str]:
    """The edited objects that are not modelled, or get a part that is not, with what that is.

    Of those that are no *causes* of findings, parts that go and fields that are not read are named, too.
    """
    sides = change.sides.old, change.sides.new
    old, new = ({(part.kind, part.name, part.reason) for part in case.cluster.unmodelled} for case in sides)
    parts = {one[:2]: f" ({one[2].partition(':')[0]})" for one in sorted(new - old) if one[2]}
    parts |= {one[:2]: "" for one in old | new if one[2] == KIND_NOT_MODELLED}
    gone = {one[:2]: one[2].partition(":")[0] for one in sorted(old - new)}
    for key, edit in change.edits.items():
        if (part := parts.get((key[0], name_of(key)), parts.get((key[0], key[2])))) is not None:
            yield f"{key[0]} {name_of(key) or 'without a name'}{part}"
        elif edit.new and key not in causes:
            unread = edited_unread_fields(edit, replaces_pods=key in change.replaced)
            what = ", ".join(unread) or gone.get((key[0], name_of(key)))
            yield from [f"{key[0]} {name_of(key)} ({what})"] if what else ()


def _lacking(change: Change, named: Sequence[str]) -> Iterator[str]:
    """What edits depend on and the input lacks: *named* objects, what only the new side misses, the state of Jobs."""
    yield from named
    yield from (
        f"the objects that chart {name} reads with lookup" for name in change.sides.sources.unrendered_upgrades()
    )
    old, new = ([note for note in notes_of(side.placed.case) if note.missing] for side in (change.old, change.new))
    said = {kind for note in old for kind in note.missing} | {name.partition(" ")[0] for name in named}
    yield from (note.subject for note in new if said.isdisjoint(note.missing) and PRIORITY not in note.missing)
    yield from (f"the ttlSecondsAfterFinished state of Job {name_of(key)}" for key in change.expired)


def _survival_beside_restart(change: Change, survival: Table) -> Table:
    """The table *survival* with the restarted cluster as its old side, unless no pod stays Pending on the new one."""
    if change.restarted is change.old or not any(survival.columns["new_pending"]):
        return survival
    after = {row["node_lost"]: row["new_pending"] for row in survival.rows() if row["new_pending"] is not None}
    side = change.restarted
    return survival_table(after if change.is_restart else pending_by_node(side.placed, side.pending), after)


def _workloads_in(moves: Table) -> set[Key]:
    return {key_of(f"{row['kind']} {row['workload']}") for row in moves.rows()}
