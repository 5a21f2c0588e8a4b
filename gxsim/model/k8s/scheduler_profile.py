"""A scheduler profile: which plugins run, with which weights and arguments."""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Literal

from gxsim.model.k8s.control_plane import ControlPlane
from gxsim.model.k8s.pod import PreferredNodeTerm, TopologySpreadConstraint
from gxsim.model.k8s.scheduler_policy import Policy
from gxsim.model.k8s.selectors import NodeSelector

SYSTEM_SPREAD = (
    TopologySpreadConstraint("kubernetes.io/hostname", 3, "ScheduleAnyway", None),
    TopologySpreadConstraint("topology.kubernetes.io/zone", 5, "ScheduleAnyway", None),
)
CPU_AND_MEMORY = {"cpu": 1, "memory": 1}
StrategyType = Literal["LeastAllocated", "MostAllocated", "RequestedToCapacityRatio"]
WorkloadKey = tuple[str, str, str]  # kind, namespace and name of a top-level workload or bare pod


@dataclass(frozen=True, slots=True, kw_only=True)
class ScoringStrategy:
    """The scoring strategy of NodeResourcesFit. ``shape`` has (utilisation %, score 0 to 10) points."""

    type: StrategyType = "LeastAllocated"
    resources: Mapping[str, int] = field(default_factory=lambda: dict(CPU_AND_MEMORY))
    shape: tuple[tuple[int, int], ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class SchedulerProfile:
    """A kube-scheduler profile. The defaults are those of v1.34.

    ``filters`` lists plugins in execution order and ``scores`` maps plugins to weights. None means every plugin in
    ``scheduler.registry``, with its order and weights. ``added_affinity`` applies to every pod, and
    ``ignored_resources`` are excluded from the fit check. The last two fields depend on the version and are copied from
    ControlPlane.

    ``redundancy_groups`` is gxsim's own. Unless it is None, ties between nodes are broken so as to separate the
    replicas of each workload, and the pods of the workloads in each group. So is ``node_order``: remaining ties go to
    the first of these node names, and then to the other nodes by name.
    """

    scheduler_name: str = "default-scheduler"
    other_names: tuple[str, ...] = ()  # the other profiles in the same configuration
    filters: tuple[str, ...] | None = None
    scores: Mapping[str, int] | None = None
    scheduling_gates: bool = True
    preemption: bool = True
    scoring_strategy: ScoringStrategy = ScoringStrategy()
    balanced_resources: tuple[str, ...] = ("cpu", "memory")
    ignored_resources: frozenset[str] = frozenset()
    ignored_resource_groups: frozenset[str] = frozenset()
    added_affinity: NodeSelector | None = None
    added_preferences: tuple[PreferredNodeTerm, ...] = ()
    default_spread: tuple[TopologySpreadConstraint, ...] = SYSTEM_SPREAD
    system_spread: bool = True
    hard_pod_affinity_weight: int = 1
    ignore_preferred_terms_of_existing_pods: bool = False
    redundancy_groups: tuple[tuple[WorkloadKey, ...], ...] | None = None
    node_order: tuple[str, ...] = ()
    policy: Policy | None = None  # set by ``scheduler.registry.with_policy``
    without_policy: SchedulerProfile | None = None  # the profile that it was added to
    storage_capacity_scoring: bool = False
    scores_change_of_balance: bool = False

    @property
    def has_custom_filter(self) -> bool:
        """True if a user's function may reject any node, so that shortcuts for the built-in filters do not hold."""
        return self.policy is not None and self.policy.filter is not None

    def without_scoring(self) -> SchedulerProfile:
        """Return a profile under which the same nodes are feasible, and which spends no time on ranking them."""
        hard_spread = tuple(rule for rule in self.default_spread if rule.when_unsatisfiable == "DoNotSchedule")
        return replace(self, scores={}, default_spread=hard_spread)

    def with_version_settings(self, control_plane: ControlPlane) -> SchedulerProfile:
        """Return this profile with the version-dependent settings of *control_plane*."""
        return replace(
            self,
            storage_capacity_scoring=control_plane.storage_capacity_scoring,
            scores_change_of_balance=control_plane.scores_change_of_balance,
        )


DEFAULT_PROFILE = SchedulerProfile()
