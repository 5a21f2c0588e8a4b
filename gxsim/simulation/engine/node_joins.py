"""Add the nodes that pools have launched to a running simulation.

Components keep only caches, so they are created anew for the larger state. Their records are extended with the values
that a new node starts with. The HPA controller is kept, because a new one would sync every HPA.
"""

import copy
from contextlib import suppress
from dataclasses import fields, is_dataclass, replace
from typing import Any

import numpy as np

from gxsim.kube.controllers.admission.admission import AdmissionError
from gxsim.kube.controllers.common.sync_offsets import draw_sync_offsets
from gxsim.kube.controllers.node.lease import Leases
from gxsim.kube.controllers.workloads.daemon_set import DaemonSet
from gxsim.kube.demand.workloads import keep_demand_for_new_nodes
from gxsim.kube.kubelet.disks import DiskContents
from gxsim.kube.kubelet.memory import MemoryUse
from gxsim.kube.kubelet.memory_pressure import MemoryChecks
from gxsim.kube.node_pools.trial import add_offered_nodes
from gxsim.kube.state import PENDING, Event
from gxsim.kube.state.control_plane import MonitoredNodes, SeenTaints
from gxsim.kube.state.node_pools import NODE_REGISTERED
from gxsim.kube.state.node_resources import DiskUse, FullDisks, PressureState
from gxsim.kube.state.records import SCHEDULER
from gxsim.loader.operators.instance_managers import build_instance_managers
from gxsim.simulation.dependencies.build import add_nodes_to_graph
from gxsim.simulation.engine.components import Components
from gxsim.simulation.engine.heartbeats import Renewals
from gxsim.simulation.engine.setup import Setup
from gxsim.util.rng import Streams

# The records that have an array or a list with one entry per node.
PER_NODE_RECORDS = (Renewals, PressureState, MemoryUse, MemoryChecks, DiskUse, FullDisks, MonitoredNodes, SeenTaints)


def join_nodes(components: Components, setup: Setup, streams: Streams, now: float) -> tuple[Components, Setup]:
    """Register the nodes that are ready at *now*. Return the components and the setup of the larger cluster."""
    state, leases = components.state, components.leases
    launches = components.node_pools.take_joining(now)
    earlier = state.cluster
    rows = add_offered_nodes(state, [(launch.node, launch.offering) for launch in launches])
    add_nodes_to_graph(state, earlier)
    keep_demand_for_new_nodes(state, earlier)
    if hpas := components.hpas:
        hpas.keep_for_new_nodes(state, earlier)
    for launch in launches:
        state.emit(Event(now, "Node", launch.node.name, NODE_REGISTERED, f"from pool {launch.pool}"))
    _extend_partitions(components, rows)
    phases = draw_sync_offsets(streams, state, setup.control_plane, setup.kubelet)
    _extend(leases, Leases(phases.leases_s, leases.period_s))
    if setup.contents:
        empty = DiskContents.nothing(state)
        empty = replace(empty, unused_image_rate_bytes=empty.used_bytes)
        setup = replace(setup, contents=_extend(copy.copy(setup.contents), empty))

    def create_components() -> Components:
        return Components(
            state, setup, framework=components.framework, streams=streams, leases=leases, phases=phases, hpas=hpas
        )

    records = state.records.take(PER_NODE_RECORDS)
    create_components()
    initial = state.records.take(PER_NODE_RECORDS)
    state.records.put({key: _extend(record, initial[key]) for key, record in records.items()})
    larger = create_components()
    larger.update(now)
    _start_instance_managers(larger, rows, now)
    _start_daemon_pods(larger, now)
    return larger, setup


def _start_instance_managers(components: Components, rows: range, now: float) -> None:
    """Give the new nodes in *rows* Longhorn's instance managers. Autoscalers plan only for DaemonSets."""
    state = components.state
    for manager in build_instance_managers(state.cluster, (state.nodes[row] for row in rows)):
        with suppress(AdmissionError):
            components.admission.create_pod(state, manager.name, manager.template, now=now)


def _start_daemon_pods(components: Components, now: float) -> None:
    """Create and bind the DaemonSet pods of new nodes. A real node is not Ready yet, so no other pod goes first."""
    state, framework = components.state, components.framework
    first = len(state.pod_names)
    for controller in components.active_controllers(now):
        if isinstance(controller, DaemonSet):
            controller.reconcile(state, now)
    for pod in range(first, len(state.pod_names)) if SCHEDULER in components.processes else ():
        if state.pod_node[pod] == PENDING and (decision := framework.decide(pod)).scheduled:
            framework.bind(pod, decision.node)


def _extend_partitions(components: Components, rows: range) -> None:
    """Put the new nodes in *rows* on the far side of each partition that separates some nodes from all others."""
    for partition in components.state.degradations.open:
        if partition.severs and partition.near.nodes and partition.far is None:
            near = frozenset(partition.near.nodes)
            components.status.cuts.remove((near, frozenset(range(rows.start)) - near))
            components.status.cuts.append((near, frozenset(range(rows.stop)) - near))


def _extend[Record](record: Record, initial: Record) -> Record:
    """Append to each array and list in the dataclass *record* the further entries of that in *initial*."""
    assert is_dataclass(record)
    for field in fields(record):
        object.__setattr__(record, field.name, _extended(getattr(record, field.name), getattr(initial, field.name)))
    return record


def _extended(value: Any, initial: Any) -> Any:
    if isinstance(value, np.ndarray) and initial is not None:
        return np.concatenate([value, initial[len(value) :]])
    if isinstance(value, list):
        return [*value, *initial[len(value) :]]
    if isinstance(value, tuple) and value and isinstance(value[0], np.ndarray):
        return tuple(map(_extended, value, initial, strict=True))
    return _extend(value, initial) if is_dataclass(value) else value
