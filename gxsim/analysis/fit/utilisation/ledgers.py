"""The slowest stage of each Hyperledger Fabric channel as a limit on writes, with all its members up."""

from collections.abc import Iterator

from gxsim.analysis.base.assumed_load import find_assumed_load
from gxsim.analysis.fit.utilisation.table import Limit
from gxsim.errors import ScenarioError
from gxsim.fabric.assembly import build_channel
from gxsim.fabric.capacity import stage_limits, without_faults
from gxsim.fabric.channel import Channel
from gxsim.fabric.sharing import share_peer_resources
from gxsim.kube.controllers.workloads.endpoint_slice import EndpointSlice
from gxsim.kube.state import ClusterState
from gxsim.loader.scenario.references import find_run_problems
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.spec.model import Model
from gxsim.model.spec.rates import write_rate
from gxsim.simulation.dependencies.delays import node_delays
from gxsim.simulation.dependencies.graph import CHANNEL
from gxsim.simulation.dependencies.health import steady_state_health
from gxsim.simulation.engine.raft_groups import simulate_elections
from gxsim.simulation.results.overloads import Basis, Resource
from gxsim.util.rng import Streams


def find_ledger_limits(model: Model, state: ClusterState) -> Iterator[tuple[Limit, float]]:
    """Yield the limit of each channel with its writes per second. Those that ``gxsim ledger`` rejects have none."""
    if state.cluster.has_placeholder_nodes or any(find_run_problems(model, state.cluster, ("ledger",))):
        return
    try:
        delays_s = node_delays(model.network, state.nodes)
    except ScenarioError:
        return
    state = state.copy()
    EndpointSlice(state).reconcile(state, 0.0)
    health, orderers = steady_state_health(state, model), {ledger.orderers for ledger in model.ledgers}
    groups = [group for group in model.consensus_groups if group.name in orderers]
    channels: list[Channel] = []
    for history in simulate_elections(health.timeline, groups, delays_s, Streams(1)):
        ledgers = (ledger for ledger in model.ledgers if ledger.orderers == history.members.group.name)
        channels += (build_channel(ledger, history, health, delays_s) for ledger in ledgers)
    assumed_writes = find_assumed_load(model).writes
    for channel in share_peer_resources(channels, [write_rate(model, channel.ledger) for channel in channels]):
        slowest, name = stage_limits(without_faults(channel))[0], channel.ledger.name
        rate_basis = Basis.ASSUMED_RATE if assumed_writes[name] else Basis.MEASURED_RATE
        yield Limit(ObjectRef(CHANNEL, "", name), Resource.LEDGER, slowest.stage, rate_basis), slowest.rate
