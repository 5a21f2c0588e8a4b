"""Say how sure the capacity of a run is: its range, and the steps whose number of processes could decide it."""

from gxsim.analysis.fit.utilisation.extrapolation import CapacityRange, find_capacity_range
from gxsim.analysis.questions.scenario.traffic_problems import POOL_SEPARATOR
from gxsim.loader.case import Case
from gxsim.traffic.capacity import CPU
from gxsim.traffic.results.saturation import SaturationRow
from gxsim.traffic.topology.cgroups import Cgroup
from gxsim.traffic.topology.routes import RouteStop


def find_rate_range(case: Case, step: SaturationRow) -> CapacityRange | None:
    """Return the range of the capacity of *step*, a row of ``saturation`` that rests on measurements."""
    if step.saturation_rate is None:
        return None
    factor = case.cluster.load.steps.get(step.step.rpartition(POOL_SEPARATOR)[2]) or 1.0
    return find_capacity_range(step.saturation_rate, sum(users.rate for users in case.model.populations) / factor)


def list_process_bound(stop: RouteStop, step: SaturationRow) -> list[Cgroup]:
    """List the containers of *stop* whose processes set its capacity. *step* is its row of ``saturation``."""
    cgroups = stop.cpu.cgroups if stop.cpu and step.limit == CPU else ()
    return [cgroup for cgroup in cgroups if cgroup.max_cores < min(cgroup.limit, cgroup.node.capacity)]


def may_have_more_processes(stop: RouteStop, step: SaturationRow) -> bool:
    """Return True if the number of processes of *stop* is unknown, and more of them would carry its load."""
    for cgroup in list_process_bound(stop, step):
        percent_with_more = (step.peak_percent or 0.0) * cgroup.max_cores / min(cgroup.limit, cgroup.node.capacity)
        if cgroup.has_unknown_processes and percent_with_more < 100:
            return True
    return False
