"""The patches of a plan, which were simulated together, and what they leave for a person to decide."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, fields, replace
from typing import TYPE_CHECKING, Any, NamedTuple

from msgspec import Struct

from gxsim.analysis.base.fix_locations import FixLocation, find_fix_location
from gxsim.analysis.base.fix_table import Fix, list_measured_objects
from gxsim.analysis.base.patch import Patch
from gxsim.analysis.failures.targets.applications import ApplicationKind
from gxsim.analysis.failures.targets.importance import FOUNDATION, ORDINARY, Importance, Rating
from gxsim.analysis.fixes.remediation.changes import ValueChange, count_added_pods
from gxsim.analysis.fixes.remediation.fixes import Objection, Shorthands, replicated_workloads
from gxsim.analysis.fixes.remediation.outcomes import Outcomes
from gxsim.errors import ScenarioError
from gxsim.kube.controllers.admission.sidecar_injection import inject_sidecars
from gxsim.loader.case import Case
from gxsim.loader.scenario.targets import ObjectTarget
from gxsim.model.base.applied_change import ClusterFigures
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.node import Node
from gxsim.simulation.dependencies.graph import ENTRY

if TYPE_CHECKING:
    from gxsim.analysis.fixes.remediation.known_remedies import KnownRemedy


TOLERATION_CAVEAT = "a shorter toleration does not help in a drain, and evicts pods sooner in a network partition"


class PlannedSetting(NamedTuple):
    """A *known* remedy that is a setting, the tried *fix* that has it, and the *location* at which it is made.

    *manifest* is a JSON merge patch for its target, and *values* are those of its chart. It has at least one of them.
    """

    known: KnownRemedy
    fix: Fix
    manifest: Mapping[str, Any] | None
    values: Mapping[str, Any] | None
    location: FixLocation | None

    @property
    def victims(self) -> list[str]:
        """The keys of the objects that it helps."""
        return list_measured_objects(self.fix)


class WorkloadFixes(NamedTuple):
    """The *fixes* to the workload *target*, the *patches* that make them, and the *changes* of its fields.

    They hold under the *caveats*, and help the objects with the keys *helps*. Their first row has this *position* in
    the table ``fixes``. If the workload *is_unconfirmed*, the user's word would give it a second replica instead.
    """

    target: ObjectTarget
    fixes: Shorthands
    patches: tuple[Patch, ...]
    changes: tuple[ValueChange, ...]
    caveats: tuple[str, ...] = ()
    helps: tuple[str, ...] = ()
    position: int = 0
    misses_target: bool = False
    is_unconfirmed: bool = False

    @property
    def object(self) -> ObjectRef:
        return ObjectRef(self.target.kind, self.target.namespace, self.target.name)


class Decision(NamedTuple):
    """The risks to *object* that no patch ends, their *fixes*, and the *cause* of that if it is known.

    It *is_zonal* if they matter only when a whole zone fails. The other fields are as in ``WorkloadFixes``.
    """

    object: ObjectRef
    fixes: tuple[Fix, ...]
    cause: str
    position: int = 0
    is_zonal: bool = False
    misses_target: bool = False
    is_unconfirmed: bool = False

    @property
    def name(self) -> str:
        """The name by which a Suite selects the object."""
        return f"{ApplicationKind.USERS}:{self.object}" if self.object.kind == ENTRY else str(self.object)


class Standing(NamedTuple):
    """The effects of single failures on a cluster, leaving out pauses of background software.

    It names the nodes and zones that are single points of failure, and the Services that a node failure takes down.
    """

    unsafe_nodes: tuple[str, ...]
    unsafe_zones: tuple[str, ...]
    down_services: tuple[str, ...]
    nodes: int
    zones: int
    simulated_nodes: int  # the others were screened on the dependency graph
    paused_services: tuple[str, ...] = ()  # those of background software, which a node failure takes down too
    failing_applications: tuple[str, ...] = ()  # those that miss a target, or have none and go down with a node
    undecided_applications: tuple[str, ...] = ()  # others that may miss one
    applications: int = 0
    has_targets: bool = False
    lucky_applications: tuple[str, ...] = ()  # those that meet their target only by luck
    users: tuple[str, ...] = ()  # those of the applications that stand for users
    down_until_repair: tuple[str, ...] = ()  # the applications proper that a node failure takes down permanently
    totals: ClusterFigures | None = None

    def without_users(self) -> Standing:
        """Return the standing of the applications proper."""
        return self._replace(
            failing_applications=tuple(name for name in self.failing_applications if name not in self.users),
            undecided_applications=tuple(name for name in self.undecided_applications if name not in self.users),
            applications=self.applications - len(self.users),
            users=(),
        )


class AddedRequests(NamedTuple):
    """A number of new *pods*, and the sum of their requests."""

    pods: int
    cpu_milli: int
    memory_bytes: int


class MeasuredTrial(NamedTuple):
    """The *outcomes* of the node and zone failures in a cluster to which *fixes* were applied."""

    fixes: Shorthands
    outcomes: Outcomes


class Verification(NamedTuple):
    """The result for a changed cluster: its *standing*, or else the *harm* in it.

    *unfixed* has the keys of the workloads that a node failure takes down there, but not with the patches.
    """

    standing: Standing | None
    harm: Objection | None
    measured: MeasuredTrial | None = None
    unfixed: tuple[str, ...] = ()


def _reject_verification(_: Case) -> Verification:
    raise ScenarioError("", "a pickled plan cannot check its edits; ask the question again")


@dataclass(frozen=True, slots=True, kw_only=True)
class PatchPlan:
    """Safe fixes for *case*, most critical first, that were rolled out and simulated together.

    Attributes
    ----------
    steps, new_nodes
        What the plan consists of. Nodes have no patch, and are shared by all steps.
    settings
        Its changes to operators and charts.
    fixes
        The steps, settings and nodes as values of ``--with``.
    decisions
        What remains.
    before, after
        None unless the plan was checked against all node and zone failures.
    measured
        The runs behind ``after``.
    importance
        How much each workload matters, if the plan was checked against all failures.
    verify
        Runs the plan's checks on a Case that already has its edits, such as what an edited chart renders. It adds
        ``new_nodes`` and ``settings`` itself.
    """

    case: Case = field(repr=False)
    steps: tuple[WorkloadFixes, ...] = ()
    new_nodes: tuple[Node, ...] = ()
    settings: tuple[PlannedSetting, ...] = ()
    fixes: Shorthands = ()
    decisions: tuple[Decision, ...] = ()
    before: Standing | None = None
    after: Standing | None = None
    measured: MeasuredTrial | None = field(default=None, repr=False, compare=False)
    importance: Importance | None = field(default=None, repr=False, compare=False)
    verify: Callable[[Case], Verification] = field(repr=False, compare=False)

    def __getstate__(self) -> list[Any]:
        # These belong to the search, which holds running simulations and cannot be pickled.
        detached = {"verify": _reject_verification}
        return [detached.get(part.name, getattr(self, part.name)) for part in fields(self)]

    @property
    def optional_replicas(self) -> tuple[str, ...]:
        """The keys of the workloads that would get a patch for a second replica if the user confirmed it."""
        items: list[WorkloadFixes | Decision] = [*self.steps, *self.decisions]
        return tuple(dict.fromkeys(str(item.object) for item in items if item.is_unconfirmed))

    @property
    def added_requests(self) -> AddedRequests:
        """The pods that the steps add, and their requests."""
        cluster = self.case.cluster
        workloads = replicated_workloads(cluster)
        pods, cpu_milli, memory_bytes = 0, 0, 0
        for step in self.steps:
            workload = workloads[step.target]
            count = count_added_pods(cluster, workload, step.fixes)
            pods += count
            requests = inject_sidecars(cluster, workload.template).requests
            cpu_milli += count * requests.get("cpu", 0)
            memory_bytes += count * requests.get("memory", 0)
        return AddedRequests(pods, cpu_milli, memory_bytes)

    @property
    def patches(self) -> tuple[Patch, ...]:
        """The patches of the ``steps``."""
        return tuple(patch for step in self.steps for patch in step.patches)

    @property
    def has_patches(self) -> bool:
        """True if ``--out`` writes anything to ``patches/``."""
        return bool(self.patches) or any(setting.manifest for setting in self.settings)


class OwnerPlan(Struct, frozen=True):
    """The part of a plan that is made at one ``location``, or else in one namespace.

    ``plan`` has only its steps and decisions. ``first`` is the most important of them, and has the ``rating``. A part
    without a location and without ``namespaces`` concerns the cluster itself.
    """

    location: FixLocation | None
    namespaces: tuple[str, ...]
    plan: PatchPlan
    first: WorkloadFixes | Decision
    rating: Rating


def split_by_owner(plan: PatchPlan) -> list[OwnerPlan]:
    """Return the part of *plan* for each place where a change is made or decided, most important first."""
    groups: dict[FixLocation | str, list[WorkloadFixes | Decision]] = {}
    items: list[WorkloadFixes | Decision] = [*plan.decisions, *plan.steps]
    for item in sorted(items, key=lambda item: item.position):
        location = find_fix_location(plan.case, item.object) if item.object.namespace else None
        groups.setdefault(location or item.object.namespace, []).append(item)
    parts = []
    for key, group in groups.items():
        namespaces = dict.fromkeys(item.object.namespace for item in group if item.object.namespace)
        location = key if isinstance(key, FixLocation) else None
        parts.append(OwnerPlan(location, tuple(namespaces), _select(plan, group), group[0], _rate(plan, group[0])))
    return parts


def split_minor_steps(plan: PatchPlan) -> tuple[list[WorkloadFixes], list[WorkloadFixes]]:
    """Return the steps of *plan* that matter, and those for tools and for what is not production."""
    minor = [step for step in plan.steps if _rate(plan, step).is_minor and not step.misses_target]
    return [step for step in plan.steps if step not in minor], minor


def _select(plan: PatchPlan, items: Sequence[WorkloadFixes | Decision]) -> PatchPlan:
    steps = tuple(item for item in items if isinstance(item, WorkloadFixes))
    return replace(
        plan,
        steps=steps,
        decisions=tuple(item for item in items if isinstance(item, Decision)),
        fixes=tuple(fix for step in steps for fix in step.fixes),
        new_nodes=(),
        before=None,
        after=None,
    )


def _rate(plan: PatchPlan, item: WorkloadFixes | Decision) -> Rating:
    if not item.object.namespace:  # a part of the cluster itself
        return FOUNDATION
    return plan.importance.of(item.object) if plan.importance else ORDINARY
