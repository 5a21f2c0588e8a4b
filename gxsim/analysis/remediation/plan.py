"""The result of the planner: fixes that were simulated together, and what is left for a person to decide."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, fields
from enum import IntEnum, auto
from typing import TYPE_CHECKING, Any, NamedTuple

from gxsim.analysis.base.fix_locations import FixLocation
from gxsim.analysis.base.fix_table import Fix, list_measured_objects
from gxsim.analysis.inputs.edit import Patch
from gxsim.analysis.outage.impact import ImpactClass
from gxsim.analysis.outage.outages import OutageSubject
from gxsim.analysis.remediation.changes import ValueChange, count_added_pods
from gxsim.analysis.remediation.decisions import Grounds
from gxsim.analysis.remediation.fixes import Objection, ObjectionCode, Shorthands, replicated_workloads
from gxsim.analysis.remediation.outcomes import Outcomes
from gxsim.analysis.remediation.remedy import Remedy
from gxsim.analysis.runs.failures import FailureKey
from gxsim.analysis.targets.importance import Importance
from gxsim.analysis.targets.suite import Target
from gxsim.errors import ScenarioError
from gxsim.kube.controllers.admission.sidecar_injection import inject_sidecars
from gxsim.loader.case import Case
from gxsim.loader.scenario.targets import ObjectTarget
from gxsim.model.base.applied_change import ClusterFigures
from gxsim.model.base.table import TypedCell
from gxsim.model.k8s.names import name_in
from gxsim.model.k8s.node import Node

if TYPE_CHECKING:
    from gxsim.analysis.remediation.known_remedies import KnownRemedy


class RemainingErrors(IntEnum):
    """The errors that clients can still see after a fix has ended the outage. Larger is more certain."""

    NONE = auto()
    UNPROBED_START = auto()  # replacement pods get requests before they listen
    DEAD_ENDPOINTS = auto()  # the pods of a failed node get connections until it is NotReady


@dataclass(frozen=True, slots=True)
class FixCell(TypedCell):
    """The cell ``change``: the advised *fixes*, each with its label. A replica that is a standby counts as one.

    *changes* are the fields that they set. With *grounds*, they are left to a person, or there are none.
    """

    fixes: Shorthands = ()
    labels: tuple[str, ...] = ()
    shared_names: frozenset[str] = field(default=frozenset(), compare=False)  # those that several namespaces use
    changes: tuple[ValueChange, ...] = ()
    grounds: Grounds | None = None
    remaining_errors: RemainingErrors = RemainingErrors.NONE

    def short_name(self, key: str) -> str:
        """Return the *key* of a workload or Service without its namespace, unless that is needed to identify it."""
        return key if name_in(key) in self.shared_names else name_in(key)

    def __bool__(self) -> bool:
        return bool(self.fixes)

    def __str__(self) -> str:
        return " and ".join(self.labels)


@dataclass(slots=True, kw_only=True, eq=False)
class Advice:
    """One outage, and what the planner found for it.

    Attributes
    ----------
    failure, downtime_s, after_s
        The failure that keeps *subject* down longest, and its downtime without and with the plan. A downtime is inf if
        it is permanent, and None if the failure was only screened.
    target
        The workload to change. None for the control plane, or if there is none.
    goal
        The recovery target to meet. Without one, a fix aims at no downtime.
    is_luck
        The outage was not simulated, but the rules allow it. *downtime_s* is that without the luck.
    has_longer_indirect_outage
        Another failure keeps *subject* down for longer through a dependency. Neither downtime includes that.
    awaits_confirmation
        A second replica would be safe if the workload can run twice, but nothing shows that.
    is_tried
        Whether candidates were simulated.
    fixes, rejected, obstacle
        What helps, the other candidates with the reason against each, and why none could be tried.
    change, options
        *fixes* in words, and as options of a command. The options include all new nodes, which the fixes share.
    caveats
        The preconditions and side effects of *fixes*, or why there are none.
    """

    subject: OutageSubject
    failure: FailureKey
    downtime_s: float | None
    impact_class: ImpactClass
    after_s: float | None = None
    target: ObjectTarget | None = None
    goal: Target | None = None
    is_luck: bool = False
    has_longer_indirect_outage: bool = False
    awaits_confirmation: bool = False
    is_tried: bool = False
    fixes: Shorthands = ()
    rejected: dict[Shorthands, Objection] = field(default_factory=dict)
    obstacle: Objection | None = None
    change: FixCell = field(default_factory=FixCell)
    options: str = ""
    tried: str = ""  # ``rejected`` in words
    caveats: tuple[str, ...] = ()

    @property
    def is_left_alone(self) -> bool:
        """True if the outage is met, accepted or a pause of background software."""
        return self.obstacle is not None and self.obstacle.code in (ObjectionCode.SETTLED, ObjectionCode.BACKGROUND)

    def is_met_by(self, downtime_s: float | None) -> bool:
        """Return True if *downtime_s* leaves nothing to fix."""
        return downtime_s == 0 or bool(self.goal and downtime_s and self.goal.allows(downtime_s))


class PlannedSetting(NamedTuple):
    """A *known* remedy that is a setting, the tried *fix* that has it, and the *location* at which it is made.

    *shorthands* are the remedy and the nodes that it needs. *manifest* is a JSON merge patch for its target, and
    *values* are those of its chart. It has at least one of them.
    """

    known: KnownRemedy
    fix: Fix
    shorthands: Shorthands
    manifest: Mapping[str, Any] | None
    values: Mapping[str, Any] | None
    location: FixLocation | None

    @property
    def victims(self) -> list[str]:
        """The keys of the objects that it helps."""
        return list_measured_objects(self.fix)

    @property
    def fixes(self) -> Shorthands:
        """The ``shorthands`` that count for the patches. Values alone give none."""
        return self.shorthands if self.manifest else ()


class WorkloadFixes(NamedTuple):
    """The *fixes* to the workload *target*, the *patches* that make them, and the *outages* that they help."""

    target: ObjectTarget
    fixes: Shorthands
    patches: tuple[Patch, ...]
    outages: tuple[Advice, ...]
    changes: tuple[ValueChange, ...] = ()

    @property
    def rejected_replica(self) -> Objection | None:
        """Why the step falls back to faster eviction, if a second replica failed its trial."""
        if any(fix.kind is Remedy.FASTER_EVICTION for fix in self.fixes):
            for advice in self.outages:
                for fixes, objection in advice.rejected.items():
                    if any(fix.kind is Remedy.REPLICA for fix in fixes):
                        return objection
        return None


class Decision(NamedTuple):
    """Outages that no patch ends safely. *name* is the workload or subject.

    A decision on backups or on the entry point of users has no *outages*, but the *key* of its root cause.
    """

    name: str
    grounds: Grounds
    outages: tuple[Advice, ...]
    key: str = ""

    @property
    def subjects(self) -> tuple[str, ...]:
        """The names by which the table ``fixes`` has its advice."""
        return self.key or self.name, *(advice.subject.name for advice in self.outages)

    @property
    def reason(self) -> Objection | None:
        """The first objection to a patch."""
        return next(iter(self.grounds.objections), None)

    @property
    def action(self) -> str:
        """The product's own remedy; empty if none is known."""
        return self.grounds.remedy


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
    """The result for a changed cluster: its *standing*, the outages of steps that it still has, and any *harm*."""

    standing: Standing | None
    unfixed: tuple[Advice, ...]
    harm: Objection | None
    measured: MeasuredTrial | None = None


def _reject_verification(_: Case) -> Verification:
    raise ScenarioError("", "a pickled plan cannot check its edits; ask the question again")


@dataclass(frozen=True, slots=True, kw_only=True)
class PatchPlan:
    """Safe fixes for *case*, most critical first, that were rolled out and simulated together.

    Attributes
    ----------
    advice
        Every outage that was considered.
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
    get_importance
        Returns how much each workload matters, which orders the plan for its readers. None if no outage is at stake.
    verify
        Runs the plan's checks on a Case that already has its edits, such as what an edited chart renders. It adds
        ``new_nodes`` and ``settings`` itself.
    """

    case: Case = field(repr=False)
    advice: tuple[Advice, ...] = ()
    steps: tuple[WorkloadFixes, ...] = ()
    new_nodes: tuple[Node, ...] = ()
    settings: tuple[PlannedSetting, ...] = ()
    fixes: Shorthands = ()
    decisions: tuple[Decision, ...] = ()
    before: Standing | None = None
    after: Standing | None = None
    measured: MeasuredTrial | None = field(default=None, repr=False, compare=False)
    get_importance: Callable[[], Importance] | None = field(default=None, repr=False, compare=False)
    verify: Callable[[Case], Verification] = field(repr=False, compare=False)

    def __getstate__(self) -> list[Any]:
        # Both functions belong to the search, which holds running simulations and cannot be pickled.
        detached = {"get_importance": None, "verify": _reject_verification}
        return [detached.get(part.name, getattr(self, part.name)) for part in fields(self)]

    @property
    def optional_replicas(self) -> tuple[ObjectTarget, ...]:
        """The workloads that get faster eviction, and would get a second replica if the user confirmed it."""
        waiting = (advice for advice in self.advice if advice.awaits_confirmation and advice.fixes)
        return tuple(dict.fromkeys(advice.target for advice in waiting if advice.target))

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
