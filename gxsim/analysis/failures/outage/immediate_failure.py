"""Record the first instant of a failure. This is all that a snapshot without Nodes can show.

Controllers must not run there: placeholder nodes have no capacity and no labels, so even healthy pods would go.
"""

from collections.abc import Sequence

import numpy as np

from gxsim.analysis.base.runs.failures import BEGIN_S
from gxsim.analysis.base.runs.runner import SimulationStart, create_simulation
from gxsim.kube.controllers.workloads.endpoint_slice import EndpointSlice
from gxsim.kube.state.columns import EXIT_UNKNOWN
from gxsim.loader.scenario.targets import ObjectTarget
from gxsim.simulation.dependencies.health import Health
from gxsim.util.rng import Streams


def record_immediate_failure(start: SimulationStart, targets: Sequence[ObjectTarget] = ()) -> Health:
    """Fail *targets* in a copy of the initial state and record the effect, without letting controllers react."""
    state = start.state.copy()
    run = create_simulation(start, state, Streams(start.seed), ())
    EndpointSlice(state).reconcile(state, 0.0)
    run.timeline.record(0.0)
    nodes = sorted({node for target in targets for node in target.nodes})
    for node in nodes:
        state.fail(node)
    is_failed = np.isin(state.pod_node, nodes)
    is_failed[[pod for target in targets for pod in target.pods]] = True
    for pod in np.flatnonzero(is_failed & state.pod_running).tolist():
        state.crash(pod, EXIT_UNKNOWN)
    run.components.update(BEGIN_S)
    run.timeline.record(BEGIN_S)
    levels = run.components.levels(BEGIN_S)
    for key in (("apiserver_up",), ("etcd_quorum",)):  # not the leader, whose failover takes time
        run.timeline.level(key, 0.0, 1.0)
        run.timeline.level(key, BEGIN_S, levels[key])
    run.timeline.close(2 * BEGIN_S)
    run.close()
    return Health(run.timeline, start.case.model)
