"""Workloads, entry points and faults for tests of downtime and availability."""

from collections import Counter
from collections.abc import Callable, Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any

import numpy as np

from gxsim.analysis.base.runs.runner import RunSpec, simulate_failures
from gxsim.analysis.failures.outage.simulated_failure import failure_horizon_s
from gxsim.analysis.inputs.case import load
from gxsim.commands.failures.availability.rates import resolve_rates
from gxsim.commands.failures.availability.structure import ClusterFaultTree, build_fault_tree
from gxsim.commands.failures.availability.subjects import SUBJECT_KINDS, AvailabilitySubject
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.propagation import FAILS
from tests.support import builders
from tests.support.small_runs import Object, app, node, write

HOST = "kubernetes.io/hostname"
LOCAL = {
    "apiVersion": "storage.k8s.io/v1",
    "kind": "StorageClass",
    "metadata": {"name": "local-path"},
    "provisioner": "rancher.io/local-path",
    "volumeBindingMode": "WaitForFirstConsumer",
}


def stateful(name: str, replicas: int) -> list[Object]:
    workload, service = app(name, replicas, kind="StatefulSet")
    claim = {"storageClassName": "local-path", "accessModes": ["ReadWriteOnce"]}
    claim |= {"resources": {"requests": {"storage": "1Gi"}}}
    workload["spec"] |= {"serviceName": name, "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": claim}]}
    return [workload, service]


def need(source: str, target: str, **fields: object) -> Object:
    return {"from": f"default/{source}", "to": target, "source": "chosen", **fields}


def built(folder: Path, objects: list[Object], **model: object) -> ClusterFaultTree:
    case = load(write(folder, objects, [], "1h", **model))
    return build_fault_tree(case, resolve_rates(case))


def parts_of(structure: ClusterFaultTree, *titles: str) -> tuple[int, ...]:
    known = [failure.title for failure in structure.failures]
    return tuple(known.index(title) for title in titles)


NODES = [node(f"n{i}") for i in range(3)]


def entering(*nodes: str) -> Object:
    """The Model of a path to web, with a population at each of *nodes*."""
    own = {"source": "chosen"}
    users = [
        own | {"name": f"u{i}", "edge": at, "rate": 1, "latitude": 0, "longitude": 0} for i, at in enumerate(nodes)
    ]
    path = own | {"name": "home", "steps": ["default/web"], "share": 1}
    return {"populations": users, "edges": [own | {"name": "nginx", "nodes": [*nodes]}], "paths": [path]}


THREE_WEBS = [*NODES, *app("web", 3)]
TRAEFIK = [one | {"metadata": {"name": "traefik", "namespace": "kube-system"}} for one in app("traefik", 1)]
INGRESS = {"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": {"name": "web"}}
INGRESS |= {"spec": {"defaultBackend": {"service": {"name": "web", "port": {"number": 80}}}}}


def annotated(auth_url: str) -> list[Object]:
    metadata = {"name": "web", "annotations": {"nginx.ingress.kubernetes.io/auth-url": auth_url}}
    return [*THREE_WEBS, *TRAEFIK, INGRESS | {"metadata": metadata}]


def web_with(**spec: object) -> list[Object]:
    return [*THREE_WEBS[:-1], THREE_WEBS[-1] | {"spec": THREE_WEBS[-1]["spec"] | spec}]


ON_A = {"nodeSelector": {"kubernetes.io/hostname": "a"}}


def on_a(kind: str, action: str, **parameters: str) -> Object:
    return {"kind": kind, "action": action, "selector": {"nodes": ["a"]}, "at": "1m", "parameters": parameters}


def named(version: str, kind: str, **spec: Any) -> Object:
    return builders.resource(kind, "web", version, spec=spec)


def cluster(*holders: str, policy: str = "IfNotPresent", listed: int = 1) -> list[Object]:
    """Three nodes that each list so many images, and one pod that prefers the first."""
    nodes, (workload, service) = [node(name) for name in "abc"], app("web", 1)
    for one in nodes:
        first = "docker.io/library/web:1" if one["metadata"]["name"] in holders else "other:0"
        names = [first, *(f"other:{number}" for number in range(1, listed))]
        one["status"]["images"] = [{"names": [name], "sizeBytes": 1} for name in names]
    workload["spec"]["template"]["spec"]["containers"][0]["imagePullPolicy"] = policy
    return [*nodes, workload, service]


def files(folder: Path, objects: list[Object], **model: Any) -> list[Path]:
    write(folder, objects, [], "1h", **model)
    return [folder / "cluster.yaml", folder / "model.yaml"]


CRASH = {"kind": "PodChaos", "action": "container-kill", "selector": {"workloads": ["web"]}, "schedule": "20m"}


Begins = Mapping[int, float]  # when each part fails, for as long as it was played


def repaired_after(structure: ClusterFaultTree, repair_s: float) -> ClusterFaultTree:
    """The same formula, to be judged by failures of another length than were played for it."""
    failures = (
        replace(one, duration_s=repair_s, fault=replace(one.fault, duration_s=repair_s)) for one in structure.failures
    )
    return replace(structure, failures=tuple(failures))


def by_formula(structure: ClusterFaultTree, begins_s: Begins) -> dict[str, float]:
    system = structure.system
    spans = np.zeros((len(system.effects), 2))
    for row, effect in enumerate(system.effects):
        if effect.part in begins_s:
            repair_s = structure.failures[effect.part].duration_s
            spans[row] = effect.from_s, min(effect.until_s, repair_s + effect.after_repair_s)
            spans[row] += begins_s[effect.part]
    times_s = np.unique(np.append(spans, 0.0))
    events = (spans[:, :1] <= times_s[:-1]) & (times_s[:-1] < spans[:, 1:])
    lengths_s = system.formula.evaluate(list(system.subjects.values()), events) @ np.diff(times_s)
    return {key: float(length_s) for key, length_s in zip(system.subjects, lengths_s, strict=True) if length_s}


def by_simulation(structure: ClusterFaultTree, begins_s: Begins) -> dict[str, float]:
    faults = [
        replace(structure.failures[part].fault, at_s=structure.steady.at_s + at_s) for part, at_s in begins_s.items()
    ]
    end_s = max(failure_horizon_s(fault.at_s, fault.duration_s) for fault in faults) + structure.failures[0].starts_s
    future = next(simulate_failures(structure.steady.start, (), [RunSpec(faults=tuple(faults), horizon_s=end_s)]))
    health, lengths_s = Health(future.timeline, structure.steady.start.case.model), {}
    for vertex in (vertex for vertex in health.graph.vertices if vertex.kind in SUBJECT_KINDS):
        steps = health.status(vertex)
        if length_s := np.diff(steps.times_s.clip(structure.steady.at_s), append=end_s) @ (steps.states == FAILS):
            key = AvailabilitySubject(SUBJECT_KINDS[vertex.kind], vertex.key).key
            lengths_s[key] = float(length_s)
    return lengths_s


def cost_of_overlap(
    structure: ClusterFaultTree, one: int, other: int, *, offsets: int = 4
) -> dict[str, tuple[float, float]]:
    """By formula and by simulation, the mean time that two failures which overlap add to what each takes alone."""
    one_s, other_s = (structure.failures[part].duration_s for part in (one, other))

    def added_s(judge: Callable[[ClusterFaultTree, Begins], dict[str, float]], steps: int, beyond: int) -> Counter[str]:
        alone_s, sums_s = Counter(judge(structure, {one: 0})) + Counter(judge(structure, {other: 0})), Counter()
        for step in range(-beyond, steps + beyond):
            offset_s = (step + 0.5) / steps * (one_s + other_s) - other_s
            both_s = judge(structure, {one: max(-offset_s, 0), other: max(offset_s, 0)})
            sums_s.update({key: (both_s.get(key, 0) - alone_s[key]) / steps for key in {*both_s, *alone_s}})
        return sums_s

    # The formula spreads a wait after the repair over failures that come later, too.
    formula_s, simulated_s = added_s(by_formula, 40, 20), added_s(by_simulation, offsets, 0)
    return {key: (formula_s[key], simulated_s[key]) for key in structure.subjects if key != "product"}
