"""Schedule the pauses, crashes and capacity changes that the Model configures for the pods of a station."""

from fnmatch import fnmatchcase

import numpy as np

from gxsim.model.spec.request_paths import StationChange
from gxsim.traffic.topology.routes import RouteStop
from gxsim.util.kernels.disruption import DisruptedStation, StationDisruption
from gxsim.util.kernels.queueing import idle_servers


def build_disrupted_queue(
    stop: RouteStop, replica: int, rng: np.random.Generator, horizon_s: float
) -> DisruptedStation:
    """Build the queue of one pod with the pauses, crashes and thread changes that the Model schedules for it.

    *replica* is the pod's index in the Service *stop*, and changes are listed up to *horizon_s*. A pod that starts
    later has the number of threads that earlier changes set. A periodic change has a random phase for each pod.
    """
    replicas = stop.endpoints.replicas
    begin_s, name = float(replicas.begin_s[replica]), replicas.names[int(replicas.owner[replica])]
    occurrences: list[tuple[float, StationChange]] = []
    for change in stop.station.changes:
        phase = rng.random()  # drawn for every pod, so that narrowing the pattern does not shift other draws
        if fnmatchcase(name, change.pods):
            occurrences += [(time_s, change) for time_s in _occurrences_s(change, phase, horizon_s)]
    servers = initial_servers = stop.station.servers
    upcoming = []
    for time_s, change in sorted(occurrences, key=lambda occurrence: occurrence[0]):
        servers = servers if change.servers is None else change.servers
        if time_s <= begin_s:
            initial_servers = servers
            continue
        upcoming.append(
            StationDisruption(
                time_s=time_s,
                until_s=time_s + change.duration_s,
                servers=servers,
                work=change.work,
                keeps_queue=change.keeps_queue,
            )
        )
    return DisruptedStation(idle_servers(initial_servers), upcoming)


def _occurrences_s(change: StationChange, phase: float, horizon_s: float) -> list[float]:
    """List the times at which *change* occurs. A periodic one is shifted by the fraction *phase* of its period."""
    if change.every_s is None:
        return [change.at_s]
    return [float(time_s) for time_s in np.arange(change.at_s + phase * change.every_s, horizon_s, change.every_s)]
