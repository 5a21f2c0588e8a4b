"""Build results of ``survive`` from given outcomes of failures, in milliseconds. Only the baseline is simulated."""

import math
from dataclasses import replace
from functools import cache

import gxsim
from gxsim.analysis.base.runs.failures import BEGIN_S, Failure, FailureKind, fail_nodes
from gxsim.analysis.failures.outage.damage import Damage, EvaluationMethod
from gxsim.analysis.failures.outage.effects import CriticalDomain, Effect, MissingPods, Overloaded
from gxsim.analysis.failures.outage.find_impacts import find_impacts
from gxsim.analysis.failures.outage.impact import Impact, object_ref
from gxsim.analysis.failures.targets.judge import Judge
from gxsim.analysis.failures.targets.suite import Suite, resolve_suite
from gxsim.commands.failures.survive.assess import (
    HORIZON_S,
    AssessOptions,
    _describe_baseline,
    _with_damages,
    create_sweep,
)
from gxsim.model.k8s.node_pool import CAPACITY_TYPE_LABEL
from gxsim.simulation.dependencies.graph import GROUP, SERVICE, Vertex
from gxsim.simulation.dependencies.health import HealthInterval
from gxsim.simulation.dependencies.outages import Outage
from gxsim.simulation.dependencies.propagation import FAILS
from gxsim.simulation.reasons import Reason, ReasonCode
from gxsim.simulation.reasons.causes import CauseCounts
from gxsim.simulation.results.overloads import Overload, Resource, Shortage
from tests.support import builders as b
from tests.support.suites import exception, suite, tolerating

SIMULATED, ESTIMATED, SCREENED, INCONCLUSIVE = EvaluationMethod
NODES = [
    b.node(name, cpu=cpu, zone=zone, ready=True, version="v1.33.0")
    for name, cpu, zone in zip("abcd", "4268", "xxyy", strict=True)
]
AREAS = {  # the kind and the nodes of each
    "x": (FailureKind.ZONE, "ab"),
    "y": (FailureKind.ZONE, "cd"),
    "eu": (FailureKind.REGION, "abc"),
    "spot": (FailureKind.SPOT, "cd"),
}


def served(key, on, build=b.deployment, **options):
    return [*b.running(build(key, **options), on), b.service(key, metadata={"labels": {"team": f"{key}-team"}})]


ADD_ON = served("kube-system/agent", "ab")  # without it, the export is taken to be partial
APPS = [
    *served("shop/web", "ac", pod_spec={"tolerations": tolerating(300)}),
    *served("shop/cart", "a"),
    *served("shop/db", "b"),
    *served("shop/mail", "d"),
    *served("shop/report", "c", metadata={"annotations": {"gxsim/impact-class": "background"}}),
    *served("qa/preview", "d"),
    *b.running(b.deployment("shop/worker"), "c"),
]
SPOT_NODES = [b.node(name, labels={CAPACITY_TYPE_LABEL: "spot"}, ready=True) for name in "cd"]
STORE = served("shop/store", "cd", containers=[b.container(image="redis:7")])


def softly_spread(name):
    rule = {"topologyKey": b.HOSTNAME, "maxSkew": 1, "whenUnsatisfiable": "ScheduleAnyway"}
    rule["labelSelector"] = {"matchLabels": {"app": name}}
    return served(f"shop/{name}", "bd", pod_spec={"topologySpreadConstraints": [rule], "tolerations": tolerating(300)})


CLUSTERS = {
    "soft rules": b.snapshot(*NODES, *ADD_ON, *APPS, *softly_spread("api"), *softly_spread("search")),
    "shop": b.snapshot(*NODES, *ADD_ON, *APPS),
    "partial": b.snapshot(*NODES, *served("shop/cart", "a")),
    "pending": b.snapshot(*NODES, *ADD_ON, *APPS, b.deployment("shop/big", 1, cpu="9"), b.service("shop/big")),
    "leftover": b.snapshot(*NODES, *ADD_ON, *APPS, b.service("shop/old")),
    "spot": b.snapshot(*NODES[:2], *SPOT_NODES, *ADD_ON, *APPS, *STORE),
    "one node": b.snapshot(NODES[0], *served("kube-system/agent", "a"), *served("shop/cart", "a")),
    "idle": [*NODES, b.deployment("shop/cart", 0)],
    "nothing fits": [*NODES, b.deployment("shop/cart", 1, cpu="9")],
    "manifests": [*NODES, *(build(f"shop/{name}") for name in ("cart", "db") for build in (b.deployment, b.service))],
}


@cache
def get_sweep(cluster="shop", namespace=""):
    """Return the sweep of one of the ``CLUSTERS``. Tests share it, and so must not simulate with it."""
    return create_sweep(gxsim.load(CLUSTERS[cluster]), Suite(), AssessOptions(namespace=namespace))


def _refer(name, kind=SERVICE):
    return object_ref(name if "/" in name else f"shop/{name}", kind)


def down(name, downtime_s=300.0, *, kind=SERVICE, needs=None):
    """Return an outage, with the Service that it *needs* as its cause. The namespace defaults to shop."""
    ref, outage = _refer(name, kind), None
    if downtime_s is not None:
        interval = HealthInterval(BEGIN_S, min(BEGIN_S + downtime_s, HORIZON_S), FAILS)
        vertex = Vertex(ref.kind, ref.namespace, ref.name)
        outage = Outage(vertex=vertex, intervals=(interval,), is_permanent=downtime_s == math.inf, is_direct=not needs)
    reason = Reason(ReasonCode.ONLY_POD_AFFECTED, details={"count": 1, "noun": "replica", "place": "on its node"})
    dependency = _refer(needs) if needs else None
    return Impact(
        ref, Effect.DOWN, "" if needs else reason, downtime_s=downtime_s, dependency=dependency, outage=outage
    )


def at_risk(name):
    return Impact(_refer(name), Effect.AT_RISK, downtime_s=300.0, dependency=_refer("db"))


def harm(name, effect):
    return Impact(_refer(name, "Deployment"), effect)


def missing(name, pods=1, **fields):
    return replace(harm(name, Effect.PODS_MISSING), payload=MissingPods(pods, "Deployment"), **fields)


def overloaded(name, duration_s=300.0, *, was_overloaded=False, **fields):
    ref, reason = _refer(name, "Deployment"), Reason(ReasonCode.VERBATIM, details={"message": "it lacks CPU"})
    overload = Overload(
        workload=ref,
        start_s=BEGIN_S,
        duration_s=duration_s,
        longest_s=duration_s,
        saturation=1.5,
        shortage=reason,
        blockers=(),
        cause=Shortage(ref, Resource.CPU_LIMIT),
        initial_saturation=0.5,
        peak_saturation=1.5,
    )
    return Impact(ref, Effect.OVERLOADED, reason, Overloaded(overload, was_overloaded), downtime_s=duration_s, **fields)


def quorum_warning(kind=FailureKind.ZONE):
    return Impact(_refer("etcd", GROUP), Effect.QUORUM_AT_RISK, payload=CriticalDomain(Failure(kind, "x"), 1, 3))


def outcome(*impacts, method=SIMULATED, **fields):
    """Return the outcome of one failure for ``survival``. *fields* are those of its Damage."""
    return {"impacts": impacts, "method": method, **fields}


def survival(outcomes=None, *, cluster="shop", limit=None, expect=(), accept=(), namespace="", owner="", **fields):
    """Return the result in which failures have these *outcomes*, and those of all other nodes do no harm.

    A key names a node, a pair such as ``ab``, or one of the ``AREAS``. Its value is an ``outcome`` or a list of
    impacts. *limit* is ``--max-downtime``. The suite has the targets *expect* and the exceptions *accept*, which may be
    just names. *fields* replace those of the Survival.
    """
    sweep = get_sweep(cluster, namespace)
    exceptions = [exception(entry) if isinstance(entry, str) else entry for entry in accept]
    stated = resolve_suite(None, suite(*expect, exceptions=exceptions) if expect or accept else None, limit)
    baseline = _describe_baseline(sweep, Judge(stated, sweep.classifier), owner)
    of_nodes = {} if baseline.has_one_node else {name: [] for name in baseline.nodes}
    damages = [_build_damage(sweep, name, given) for name, given in (of_nodes | (outcomes or {})).items()]
    counts = {"1 node": len(baseline.nodes), "2 nodes": 6, "zone": 2, "region": 2, "spot": 1}
    possible = {kind: counts[kind] for kind in ("1 node", *(damage.kind for damage in damages))}
    return _with_damages(replace(baseline, **{"possible": possible} | fields), sweep, damages)


def _build_damage(sweep, name, given):
    state, (kind, nodes) = sweep.start.state, AREAS.get(name, (None, name))
    rows = tuple(state.node_index[node] for node in nodes)
    fields = outcome(*given) if isinstance(given, list) else dict(given)
    fields["impacts"] = find_impacts(fields["impacts"], sweep.classifier, sweep.namespace)
    if fields["method"] is SIMULATED:
        fields["metrics"] = {"causes": CauseCounts(())} | fields.get("metrics", {})
    return Damage(failure=Failure(kind, name, rows) if kind else fail_nodes(state, rows), nodes=tuple(nodes), **fields)
