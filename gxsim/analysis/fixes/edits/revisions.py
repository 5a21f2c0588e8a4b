"""The history of a cluster under edits. Documents are edited immediately; each rollout is simulated on first use."""

from collections import defaultdict
from collections.abc import Callable, Container, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property, partial
from itertools import islice, pairwise, takewhile
from typing import TYPE_CHECKING, Any, NamedTuple

from gxsim.analysis.base.change import Change
from gxsim.analysis.fit.placement.local_images import pin_local_images
from gxsim.analysis.fit.placement.place import Placed, no_node_error, place_case
from gxsim.analysis.fixes.edits.change_outcomes import judge_edit, record_change
from gxsim.analysis.fixes.edits.demand_growth import notes_on_shortfall
from gxsim.analysis.fixes.edits.documents import nodes_as_documents
from gxsim.analysis.fixes.edits.edits import cordon_nodes, list_changes, next_edit, parse_edits, resolve_node_sets
from gxsim.analysis.fixes.edits.load import LoadScope, notes_on_load, parse_load, resolve_load_scope
from gxsim.analysis.fixes.edits.plans import (
    find_plan,
    list_rounds,
    locate_plan_errors,
    parse_rounds,
    record_plan,
    sets_model,
)
from gxsim.analysis.fixes.edits.replica_growth import (
    GrowthBasis,
    ReplicaCap,
    find_replica_caps,
    grown_replicas,
    load_of_growth,
    notes_on_growth,
)
from gxsim.analysis.fixes.edits.rollout_result import RolloutResult
from gxsim.analysis.fixes.overlay.rebuild import Key, build_edited_cluster
from gxsim.analysis.fixes.overlay.state_overlay import find_edited_labels
from gxsim.analysis.inputs.edit import Documents, Edit
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.demand.workloads import build_demand, build_demand_with_requests
from gxsim.kube.state import ClusterState
from gxsim.loader.apply.feature_gates import drop_gated_fields
from gxsim.loader.apply.immutable_fields import (
    RejectedUpdate,
    demote_rejection_notes,
    find_left_out_objects,
    find_rejected_updates,
)
from gxsim.loader.apply.pod_security import ClusterBeforeEdit
from gxsim.loader.case import Case, GivenChanges
from gxsim.loader.control_plane.nodes import remove_nodes_from_model
from gxsim.loader.node_pools.node_sets import NodeSet
from gxsim.loader.nodes.cloned_nodes import documents_by_name
from gxsim.loader.scenario.replaced_entries import follow_replacements
from gxsim.loader.snapshot.missing_nodes import FINISHED
from gxsim.model.base.applied_change import AppliedChange, ChangeOutcome
from gxsim.model.base.notes import LEFT_OUT, NoGap, Note, NoteCode
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.metrics import LoadFactors
from gxsim.model.spec.model import Model
from gxsim.util.gc_tuning import collector_paused
from gxsim.util.memory_files import find_memory_files
lazy from gxsim.analysis.base.runs.runner import SimulationStart
lazy from gxsim.analysis.failures.targets.scheduling_orders import choose_worst_order
lazy from gxsim.analysis.fixes.edits.keep_placement import roll_out_change
lazy from gxsim.analysis.fixes.edits.plan_progress import find_progress
lazy from gxsim.analysis.fixes.edits.rollouts import notes_on_unsettled, without_resumed
lazy from gxsim.analysis.fixes.edits.unsimulated_edits import notes_on_unsimulated_edits
lazy from gxsim.traffic.traces.backends import update_workers

if TYPE_CHECKING:
    from gxsim.analysis.failures.outage.races import OrderRuns
    from gxsim.analysis.fixes.edits.plan_progress import PlanProgress


class ReadChanges(NamedTuple):
    """The user's changes: the *plans* by the option that applies each, and the *others*, which give *without_plan*."""

    others: Sequence[Change]
    plans: Mapping[Change, PlanProgress]
    without_plan: Revision
    variables: Mapping[str, str] | None
    namespace: str

    def parse(self, further: Sequence[Change] = ()) -> list[Edit]:
        """Return the edits for these changes, and for *further* options after them on the command line."""
        changes = [*self.others, *further]
        if not self.plans:
            return parse_edits(changes, self.variables, namespace=self.namespace)
        rounds = list_rounds([plan.steps for plan in self.plans.values()], changes)
        return parse_rounds(rounds, self.without_plan.loaded, self.variables, self.namespace)


@dataclass(frozen=True, kw_only=True, eq=False)
class Revision:
    """The ``documents`` after applying the ``edit`` to the revision ``earlier``.

    The first revision has no ``earlier`` and is the ``loaded`` Case itself. With ``strict``, it is an error if the API
    server rejects an edited object. ``known_state`` may spare building the first one; see ``build_initial_state``.
    A caller that asks only about the changed cluster can save time by turning ``finds_outages`` off. That also saves
    memory, because the runs are then not kept to find the harm in other orders of pods, or overloads.
    """

    loaded: Case
    documents: Documents
    earlier: Revision | None = None
    edit: Edit = field(default_factory=lambda: Edit(name=""))
    strict: bool = False
    finds_outages: bool = True  # those during each rollout
    removal: NodeSet | None = None  # the pool, location or pattern whose nodes this edit removes
    load: LoadFactors = field(default_factory=LoadFactors)  # by which this edit multiplies the load
    request_load: tuple[LoadScope, float] | None = None  # the same for the Model's request rates
    load_notes: tuple[Note, ...] = ()  # on all shorthands and changes of load and growth so far
    unread: tuple[Note, ...] = ()  # on the files and fields that all edits so far have skipped
    replica_caps: tuple[ReplicaCap, ...] = ()  # the HPAs that have capped growth in all edits so far
    changes: tuple[AppliedChange, ...] = ()  # the user's, in all edits so far
    without_plan: Revision | None = field(default=None, repr=False)  # if the latest changes include a Plan
    known_state: ClusterState | None = field(default=None, repr=False)
    order_runs: OrderRuns | None = field(default=None, repr=False)  # if set, the rollout has the order that they show

    @classmethod
    def first(
        cls, case: Case, *, strict: bool = False, known_state: ClusterState | None = None, finds_outages: bool = True
    ) -> Revision:
        """Create the revision of *case* before any edit."""
        written = documents_by_name(case.objects, "Node")
        shape_nodes = nodes_as_documents(node for node in case.cluster.nodes if node.name not in written)
        documents = [*case.objects, *shape_nodes]
        return cls(
            loaded=case, documents=documents, strict=strict, known_state=known_state, finds_outages=finds_outages
        )

    @property
    def name(self) -> str:
        """The name of the edit, which is empty in the first revision."""
        return self.edit.name

    @property
    def option(self) -> str:
        """The option that asked for the edit."""
        return self.edit.option

    def apply_changes(
        self,
        changes: Mapping[str, Any] | Iterable[Change],
        variables: Mapping[str, str] | None = None,
        *,
        namespace: str = "",
    ) -> Revision:
        """Apply the user's *changes*, and record them for the answer. The arguments are those of ``parse_edits``."""
        changes = list_changes(changes)
        if not changes:
            return self
        given = self.read_changes(changes, variables, namespace)
        with locate_plan_errors(plan.file for plan in given.plans.values()):
            last = self.apply_edits(given.parse() or [Edit(name="a plan without open steps")])
        revisions = [self, *(last.since(self) or ())]
        outcomes = defaultdict(list)
        for before, after in pairwise(revisions):
            outcome = judge_edit(after.edit, self.loaded, before.documents, after.documents)
            for change in after.edit.changes:
                outcomes[change].append(outcome)
        recorded = {change: record_change(change, outcomes[change]) for change in changes}
        if given.plans:
            states = (given.without_plan.placed.state, last.placed.state) if self.has_nodes else (None, None)
            for change, plan in given.plans.items():
                parts = [part for step in plan.steps for part in step.changes]
                effects = [outcome for part in parts for outcome in outcomes[part]]
                effects += [ChangeOutcome.APPLIED for part in parts if sets_model(part)]
                record = record_plan(plan.file, plan.done, *states)
                recorded[change] = replace(record_change(change, effects), plan=record)
            # A plan says itself what it assumes, so the notes on each of its shorthands are details.
            notes = (
                replace(note, first=False) if note.code is NoteCode.SHORTHAND else note for note in last.load_notes
            )
            last = replace(last, without_plan=given.without_plan, load_notes=tuple(notes))
        records = (recorded[change] for change in changes)
        return replace(last, changes=(*self.changes, *records))

    def read_changes(
        self, changes: Mapping[str, Any] | Iterable[Change], variables: Mapping[str, str] | None, namespace: str = ""
    ) -> ReadChanges:
        """Read the Plans among *changes*, and find what they leave to do after the others. Raises ScenarioError."""
        changes = list_changes(changes)
        files = {change: file for change in changes if (file := find_plan(change))}
        others = [change for change in changes if change not in files]
        without_plan = self._apply_if_valid(others, variables, namespace) if files else self
        plans = {change: find_progress(file, without_plan.case, variables) for change, file in files.items()}
        return ReadChanges(others, plans, without_plan, variables, namespace)

    def _apply_if_valid(
        self, changes: Sequence[Change], variables: Mapping[str, str] | None, namespace: str
    ) -> Revision:
        """Apply *changes* without the plan beside them. If they edit what only the plan creates, apply none."""
        try:
            return self.apply_changes(changes, variables, namespace=namespace)
        except ScenarioError:
            return self

    def apply_edits(self, pending: Sequence[Edit], until: Callable[[Revision], object] | None = None) -> Revision:
        """Apply the *pending* edits in order and return the last revision. Raises ScenarioError for an invalid edit.

        A node that one of them removes is cordoned from the start, so that it gets no new pods. If *until* is true
        for a revision, that is returned before its rollout, and the later edits are left out.
        """
        revision, pending = self, resolve_node_sets(pending, lambda: self.case)
        while pending:
            edit, pending = next_edit(pending, revision.documents)
            leaving = [name for later in pending for name in later.removed_nodes]
            if edit.expand:
                steps = (replace(step, changes=edit.changes) for step in edit.expand(revision.start, leaving))
                pending = [*steps, *pending]
            else:
                revision = revision._apply(edit, leaving)
                if until and until(revision):
                    break
        return revision

    def _apply(self, edit: Edit, leaving_nodes: Sequence[str]) -> Revision:
        basis = () if edit.growth is None else (self.growth_basis,)
        documents = edit.apply(self.documents, *basis)
        revision = replace(
            self,
            documents=cordon_nodes(leaving_nodes, documents),
            earlier=self,
            edit=edit,
            removal=edit.node_set if edit.option == "remove_node" else None,
            load=LoadFactors(),
            request_load=None,
            order_runs=None,
            without_plan=None,
            load_notes=(*self.load_notes, *edit.notes),
            unread=tuple(dict.fromkeys((*self.unread, *edit.unread))),
        )
        if not (edit.load or edit.growth):
            return revision
        cluster, model = self.growth_basis.cluster, self.loaded.model
        if edit.load:
            demand = build_demand_with_requests(cluster, model)
            name, factor = parse_load(edit.load)
            scope = resolve_load_scope(name, cluster, Argument("load", edit.load))
            scope = scope.with_requests(cluster, self.case.model)
            notes = (*self.load_notes, *notes_on_load(scope.select(cluster), cluster, demand, model.control_plane))
            return replace(revision, load=scope.times(factor), request_load=(scope, factor), load_notes=notes)
        replicas, demand = grown_replicas(self.documents, documents), build_demand(cluster, model.usage)
        caps = find_replica_caps(replicas, cluster.autoscalers)
        notes = (*self.load_notes, *notes_on_shortfall(str(edit.growth), replicas, self.growth_basis.state))
        revision = replace(revision, load=load_of_growth(replicas, demand), load_notes=notes)
        return replace(revision, replica_caps=(*self.replica_caps, *caps))

    def edit_model(self, model: Model) -> Model:
        """Return *model* as this edit leaves it. A change of load multiplies its request rates."""
        if self.edit.edit_model:
            return self.edit.edit_model(model)
        if self.request_load is None:
            return model
        scope, factor = self.request_load
        return scope.scale_requests(model, factor)

    @cached_property
    def growth_basis(self) -> GrowthBasis:
        """The state from which replicas grow. Without nodes, that is the input before any edit."""
        return GrowthBasis((self.placed if self.has_nodes else place_case(self.loaded)).state)

    def since(self, first: Revision) -> list[Revision] | None:
        """Return the revisions after *first*, up to and including this one, or None if *first* is not an ancestor."""
        later = list[Revision]()
        for revision in self._list_ancestors():
            if revision is first:
                return later[::-1]
            later.append(revision)
        return None

    def _list_ancestors(self) -> Iterator[Revision]:
        """Yield this revision, and then all earlier ones."""
        revision: Revision | None = self
        while revision:
            yield revision
            revision = revision.earlier

    def _evaluate_earlier(self, name: str) -> None:
        """Compute the cached property *name* of all earlier revisions, oldest first, so that none has to recurse."""
        missing = takewhile(lambda revision: name not in vars(revision), islice(self._list_ancestors(), 1, None))
        for revision in reversed(list(missing)):
            getattr(revision, name)

    def in_worst_orders(self, first: Revision) -> Revision:
        """Return this revision with each rollout since its ancestor *first* in its worst scheduling order."""
        revision = first
        for later in self.since(first) or ():
            revision = later._in_worst_order(revision)
        return revision

    def _in_worst_order(self, earlier: Revision) -> Revision:
        revision = self if earlier is self.earlier else replace(self, earlier=earlier, order_runs=None)
        if not revision.rolled_out.orders:
            return revision
        orders = revision.rolled_out.orders[-1]  # a drain of removed nodes comes last, and decides what stays Pending
        worst = choose_worst_order(orders.runs, orders.start)
        return revision if worst.shown == orders.runs.shown else replace(revision, order_runs=worst)

    @property
    def origin(self) -> Revision:
        """The first revision."""
        *_, first = self._list_ancestors()
        return first

    @property
    def has_nodes(self) -> bool:
        """Whether the cluster had nodes when it was loaded."""
        return bool(self.loaded.cluster.nodes)

    @property
    def placed(self) -> Placed:
        """The placement after this revision's rollout. Raises ScenarioError if there is no node."""
        return self.rolled_out.placed

    @property
    def rolled_out(self) -> RolloutResult:
        """The result of the rollout from the previous revision."""
        return self._outcome[0]

    @property
    def refused(self) -> Mapping[Key, RejectedUpdate]:
        """The updates that the API server has rejected in all edits so far, by object key."""
        return self._outcome[1]

    @cached_property
    def case(self) -> Case:
        """The Case for analysing this revision, including the notes on its edits."""
        if self.earlier is None:
            return self.loaded
        if not (self.has_nodes or self.loaded.cluster.pods_of_absent_nodes):  # nothing runs, so nothing is rolled out
            return self.case_before_rollout
        case = self._placed_with_removals.case
        rejections = (
            Note(
                category=LEFT_OUT,
                subject=f"the change of {update.subject}",
                reason=update.why,
                first=True,
                no_gap=NoGap.AS_IN_CLUSTER,
            )
            for update in self.refused.values()
        )
        notes = tuple(dict.fromkeys((*case.notes, *case.cluster.notes, *rejections, *self.load_notes, *self.unread)))
        return replace(
            case,
            objects=tuple(self.documents),
            notes=notes,
            changes=(*self.loaded.changes, *self.changes),
            without_plan=self.without_plan.checked_case if self.without_plan else None,
        )

    @cached_property
    def case_before_rollout(self) -> Case:
        """The loaded Case with the objects that all edits so far leave. No controller has acted on them yet."""
        if self.earlier is None:
            return self.loaded
        self._evaluate_earlier("case_before_rollout")
        case = self.earlier.case_before_rollout
        cluster = build_edited_cluster(
            case.cluster,
            self.earlier.documents,
            self.documents,
            model=case.model,
            strict=self.strict,
            load=self.load,
            removal=self.removal,
        )
        case = replace(
            case,
            cluster=cluster,
            model=follow_replacements(self.edit_model(case.model), cluster),
            objects=tuple(self.documents),
            notes=tuple(dict.fromkeys((*case.notes, *cluster.notes, *self.load_notes, *self.unread))),
            changes=(*self.loaded.changes, *self.changes),
        )
        return self.edit.amend(case) if self.edit.amend else case

    @cached_property
    def checked_case(self) -> Case:
        """The ``case`` about which the user's questions are asked. ``whatif`` reports its gaps as findings instead."""
        case = self.note_unsettled_edits()
        if not self.changes:  # gxsim's own edits are all simulated
            return case
        unsimulated = [note for note in notes_on_unsimulated_edits(self.loaded, case) if note not in case.notes]
        return replace(case, notes=(*case.notes, *unsimulated)) if unsimulated else case

    def note_unsettled_edits(self, *, with_unstarted: bool = True) -> Case:
        """Return ``case`` with a gap for each edit that does not finish, and *with_unstarted* for pods that wait.

        The pods that HPAs add for a change of load are no edit.
        """
        if self.earlier is None or not self.has_nodes:
            return self.case
        steps = [step.rolled_out for step in self.since(self.origin) or () if step.request_load is None]
        unsettled = notes_on_unsettled(steps, self.placed, self.refused, with_unstarted=with_unstarted)
        notes = *without_resumed(self.case.notes, self.placed), *unsettled
        return self.case if notes == self.case.notes else replace(self.case, notes=notes)

    @cached_property
    def checked_start(self) -> SimulationStart:
        """The ``start`` of ``checked_case``."""
        if self.checked_case is self.case:
            return self.start
        return SimulationStart(self.checked_case, state=self.placed.state)

    @cached_property
    def start(self) -> SimulationStart:
        """The initial state from which failures and further edits are simulated."""
        return SimulationStart(self.case, state=self.placed.state if self.has_nodes else None)

    @cached_property
    def _placed_with_removals(self) -> Placed:
        """The placement, with the nodes that this edit removes and their bare pods recorded in ``Case.removed``."""
        placed, case = self.placed, self.placed.case
        earlier = self.earlier.placed if self.earlier else placed
        before = earlier.state
        if not (removed_nodes := before.node_index.keys() - placed.state.node_index.keys()):
            return placed
        bare = (pod for pod in before.cluster.pods if pod.node_name in removed_nodes and not (pod.owner or pod.static))
        removed = Cluster(
            nodes=(*case.removed.nodes, *(node for node in before.nodes if node.name in removed_nodes)),
            pods=(*case.removed.pods, *(pod for pod in bare if pod.phase not in FINISHED)),
        )
        _, notes = remove_nodes_from_model(earlier.case.model, removed_nodes)
        return replace(placed, case=replace(case, removed=removed, notes=(*case.notes, *notes)))

    @cached_property
    @collector_paused()
    def _outcome(self) -> tuple[RolloutResult, Mapping[Key, RejectedUpdate]]:
        """The result of rolling out this revision over the previous one, and all updates rejected so far, by object."""
        if self.earlier is None:
            if not self.loaded.cluster.nodes:
                raise no_node_error(self.loaded, "nodes")
            return RolloutResult(placed=place_case(self.loaded, self.known_state)), {}
        self._evaluate_earlier("_outcome")
        if self.edit.is_in_place:
            result, rejected = RolloutResult(placed=self.earlier._placed_with_removals), self.earlier.refused
        else:
            result, rejected = self._roll_out_documents(self.earlier)
        if self.edit.amend:
            result = replace(result, placed=place_case(self.edit.amend(result.placed.case), result.placed.state))
        return result, rejected

    def _roll_out_documents(self, earlier: Revision) -> tuple[RolloutResult, Mapping[Key, RejectedUpdate]]:
        placed, before, after = earlier._placed_with_removals, earlier.documents, self.documents
        model, running = self.loaded.model, ClusterBeforeEdit(self.loaded.cluster, self.loaded.objects)
        cluster = build_edited_cluster(
            placed.state.cluster,
            before,
            after,
            model=placed.case.model,
            strict=self.strict,
            running=running,
            load=self.load,
            removal=self.removal,
        )
        updates = find_rejected_updates(before, after)
        newly_rejected = find_left_out_objects(before, after, cluster.notes)
        newly_rejected |= {key: update for key, update in updates.items() if key not in self.edit.recreated}
        rejected = {**earlier.refused, **newly_rejected}
        notes = demote_rejection_notes(cluster.notes, rejected)
        cluster = drop_gated_fields(replace(cluster, notes=tuple(notes)), model, after)
        model = follow_replacements(self.edit_model(placed.case.model), cluster)
        if self.loaded.as_traced:
            model = update_workers(model, cluster)
        return self._roll_out(earlier, cluster, newly_rejected, model), rejected

    def _roll_out(self, earlier: Revision, cluster: Cluster, rejected: Container[Key], model: Model) -> RolloutResult:
        before = earlier._placed_with_removals
        before = replace(before, case=pin_local_images(before.case))
        labels = find_edited_labels(earlier.documents, self.documents)
        roll_out = partial(
            roll_out_change, model=model, recreated=self.edit.recreated, labels=labels, finds_outages=self.finds_outages
        )
        if self.order_runs is None:
            result = roll_out(before, cluster, rejected, start=lambda: earlier.start)
            return result if self.finds_outages else replace(result, orders=(), overload_finders=())
        shown = self.order_runs.shown
        reordered = replace(before, case=before.case.in_order(shown))
        result = roll_out(reordered, cluster, rejected, start=lambda: earlier.start.in_order(shown))
        # Failures of the changed cluster are compared with those before, so they need the same order.
        placed = replace(result.placed, case=result.placed.case.in_order(before.case.pod_order))
        orders = (*result.orders[:-1], result.orders[-1].with_runs(self.order_runs))
        return replace(result, placed=placed, orders=orders)


def apply_changes(
    case: Case,
    changes: Mapping[str, Any] | Iterable[Change],
    variables: Mapping[str, str] | None = None,
    *,
    strict: bool = False,
    namespace: str = "",
) -> Case:
    """Apply *changes*, given as for ``parse_edits``, roll them out and return the new Case. Raises ScenarioError."""
    changes = list_changes(changes)
    if not changes:
        return case
    first = Revision.first(case, strict=strict, finds_outages=False)
    revision = first.apply_changes(changes, variables, namespace=namespace)
    changed = revision.checked_case
    files = find_memory_files(change.value for change in changes)
    given = GivenChanges(case, tuple(changes), variables, namespace, changed.objects, files)
    changed = replace(changed, given_changes=given)
    if growth := [change.value for change in changes if change.option == "grow"]:
        return replace(changed, notes=(*changed.notes, *notes_on_growth(growth, revision.growth_basis)))
    return changed
