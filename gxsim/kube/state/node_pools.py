"""State record of what the node pools have done and are about to do during a run."""

import math
from collections import Counter
from dataclasses import dataclass, field
from typing import ClassVar, NamedTuple

from gxsim.kube.state.records import LogCursor
from gxsim.model.k8s.cluster import Volume
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.node_pool import Offering, PoolRefusal

NO_NODE = -1
INSTANCE_TERMINATED, NODE_REGISTERED = "InstanceTerminated", "RegisteredNode"  # reasons of Events


class RemovalSetup(NamedTuple):
    """The ``work`` that consolidation may do per ``period_s``, since Karpenter can disrupt a busy cluster without end.

    A run that ``is_settling`` asks where Karpenter ends up: ``consolidateAfter`` has passed, and the node budgets stay
    those of the snapshot's time.
    """

    work: float = math.inf
    period_s: float = math.inf
    is_settling: bool = False


class Launch(NamedTuple):
    """A new node of the pool named ``pool``.

    It was requested for the Pending ``pods``, or in place of the node in row ``replaces``. It takes pods from
    ``ready_s`` on.
    """

    pool: str
    node: Node
    offering: Offering
    requested_s: float
    ready_s: float
    pods: tuple[int, ...] = ()
    replaces: int = NO_NODE


class Removal(NamedTuple):
    """A node that its autoscaler began to remove at ``since_s``. It ``awaits`` the named replacement, if any."""

    since_s: float
    awaits: str = ""


@dataclass(slots=True)
class ScaleDownActivity:
    """The nodes that autoscalers remove, and their timers. Nodes and pods are rows."""

    is_history: ClassVar[bool] = True
    look_s: float = 0.0  # When the autoscalers next look for nodes to remove.
    idle_until_s: float = 0.0  # No change before this time causes an earlier look.
    awaits_change: bool = False  # Any change to a pod may make a node removable, not only one that frees capacity.
    requested: dict[int, tuple[int, ...]] = field(default_factory=dict)  # By node, as last seen.
    bindings: LogCursor = field(default_factory=LogCursor)
    pod_event_s: dict[int, float] = field(default_factory=dict)  # node -> when a pod last came or went
    unneeded_s: dict[int, float] = field(default_factory=dict)  # node -> since when it could be removed
    back_offs: dict[int, tuple[float, float]] = field(default_factory=dict)  # node -> end and length of its wait
    launches_at_drain: float = math.inf  # The launch count when pods were evicted after the last look.
    pause_s: float = 0.0  # The length of the last pause of drains.
    paused_until_s: float = 0.0
    peak_requested_milli: int = 0  # The most requested CPU since a pause was last lifted.
    was_throttled: bool = False  # Drains were delayed to bound the work.
    removing: dict[int, Removal] = field(default_factory=dict)
    evicted: list[int] = field(default_factory=list)
    removed: list[int] = field(default_factory=list)
    undecided: set[str] = field(default_factory=set)  # Pools that keep a node only because the input is incomplete.


@dataclass(slots=True)
class PoolActivity:
    """The nodes that pools add and remove. Nodes and pods are rows."""

    starting: list[Launch] = field(default_factory=list)
    joined: list[Launch] = field(default_factory=list)
    launch_count: int = 0
    launches_by_pod: Counter[int] = field(default_factory=Counter)
    refusals: dict[int, tuple[PoolRefusal, ...]] = field(default_factory=dict)  # From the last plan for each pod.
    refused_volumes: dict[int, tuple[Volume, ...]] = field(default_factory=dict)  # Those of each pod in that plan.
    plan_s: float = math.inf  # When the autoscalers next look at the Pending pods.
    batch_s: float = math.inf  # When the first of the changes that this plan answers happened.
    planned_for: tuple[object, ...] = ()  # The situation that was last seen.
    terminated: dict[int, float] = field(default_factory=dict)  # node -> when its instance was terminated
    replaced: set[int] = field(default_factory=set)  # Nodes that no longer count towards the size of their pool.
    rebooting: set[int] = field(default_factory=set)
    stopped_s: dict[int, float] = field(default_factory=dict)  # node -> since when its host is stopped
    unready_s: dict[int, float] = field(default_factory=dict)  # node -> since when it is not Ready
    interrupted: dict[int, float] = field(default_factory=dict)  # Spot node -> when its instance ends
    draining: set[int] = field(default_factory=set)  # Interrupted nodes that are drained ahead of that.
    out_of_reach: set[int] = field(default_factory=set)  # Nodes that a group gave up while their zone was down.
    surplus: dict[int, float] = field(default_factory=dict)  # node -> when its group terminates it at the latest
    lost_zones: Counter[str] = field(default_factory=Counter)  # Number of active outages by zone.
    cut_off_zones: frozenset[str] = frozenset()  # Zones whose nodes are all partitioned from the control plane.

    def is_zone_down(self, zone: str) -> bool:
        """Return True if no node can join from *zone*."""
        return self.lost_zones[zone] > 0 or zone in self.cut_off_zones
