"""The parameters of a run that are not part of its state."""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from gxsim.kube.kubelet.disks import DiskContents
from gxsim.kube.state.node_pools import RemovalSetup
from gxsim.model.k8s.control_plane import ControlPlane, Kubelet, PodTiming
from gxsim.model.k8s.metrics import HostUsage, Usage
from gxsim.model.k8s.scheduler_profile import DEFAULT_PROFILE, SchedulerProfile
from gxsim.model.spec.model import Model
from gxsim.simulation.raft.profiles import PROFILES, RaftProfile


@dataclass(frozen=True, slots=True, kw_only=True)
class Setup:
    """The parameters of one run. All of them have defaults.

    Attributes
    ----------
    etcd_members, etcd_outside
        The nodes that run etcd, and the number of members outside the cluster. The rest of the control plane runs
        on the same nodes, unless *control_plane* names others.
    usage, host_usage
        The memory in use. A pod without an entry uses what it requests.
    contents
        What is on the disks and how it grows. If None, disks are ignored until a fault fills one.
    began_unix_s
        The Unix time of simulation time 0.
    model, follows_load
        The Model for the dependency graph, and whether HPAs follow the load that it configures.
    start_spread_s
        The random variation of the start times that no Model configures.
    write_s
        The latency of each write for a pod's creation and binding.
    burst_write_s
        The latency of a write in a burst: taint evictions, a CronJob start, a restarted Job controller.
    eviction_spread_s
        The time over which pods are deleted whose tolerations expire together.
    counts_restarts_early
        Count a restart when a container exits rather than when it starts, like the fake kubelet in the recordings.
    counts_routine_jobs
        Count the CronJob runs that nothing disturbs, without simulating their Jobs and pods.
    routine_jobs_until_s
        With *counts_routine_jobs*, leave out the later runs of CronJobs that a drain cannot make fail. Their pods then
        take no capacity, so the run does not prove that the cluster is safe.
    routine_jobs_s
        What ``RoutineJobs.learn`` found in a run without faults from the same state. It spares the first Jobs too.
    removal
        Without it, autoscalers remove no nodes.
    recoveries_s
        How long the pods of a workload, by namespace and name, take to serve after a crash.
    """

    control_plane: ControlPlane = field(default_factory=ControlPlane)
    kubelet: Kubelet = field(default_factory=Kubelet)
    profile: SchedulerProfile = DEFAULT_PROFILE
    pod_timings: Sequence[PodTiming] = ()
    etcd_members: Sequence[str] = ()
    etcd_outside: int = 0
    etcd_profile: RaftProfile = PROFILES["etcd"]
    usage: Sequence[Usage] = ()
    host_usage: Sequence[HostUsage] = ()
    contents: DiskContents | None = None
    began_unix_s: float = 0.0
    model: Model = field(default_factory=Model)
    follows_load: bool = True
    start_spread_s: float = 0.0
    write_s: float = 0.0
    burst_write_s: float = 0.0
    eviction_spread_s: float = 0.0
    counts_restarts_early: bool = False
    counts_routine_jobs: bool = False
    routine_jobs_until_s: float = math.inf
    routine_jobs_s: Mapping[int, float] = field(default_factory=dict)
    removal: RemovalSetup | None = None
    recoveries_s: Mapping[tuple[str, str], float] = field(default_factory=dict)
