"""Results of ``headroom`` that are built by hand, for tables of cases. By default, nothing is short."""

from functools import cache

import gxsim
from gxsim.analysis.base.runs.failures import Failure, FailureKind
from gxsim.analysis.capacity.load.load_result import (
    N_MINUS_1,
    NOW,
    ZONE_DOWN,
    FullAt,
    LimitRow,
    LoadLimit,
    LoadLimits,
    OverloadedWorkload,
    PathOutage,
)
from gxsim.analysis.capacity.peak import AUTOSCALERS, PeakHpaRow
from gxsim.analysis.failures.targets.judge import Status
from gxsim.analysis.fit.outcomes import PendingPods
from gxsim.analysis.fixes.edits.load import LoadScope
from gxsim.analysis.questions.latency.highest_load import ObjectiveLimit
from gxsim.analysis.questions.latency.objectives import Estimate, ObjectiveResult
from gxsim.commands.capacity.headroom.fits import HeadroomRow
from gxsim.commands.capacity.headroom.pool_limits import PoolHeadroom
from gxsim.commands.capacity.headroom.result import DOMAINS, FITS, FREE_ON_NODES, Headroom
from gxsim.commands.capacity.headroom.shapes import SHAPES
from gxsim.kube.state.usage import UsageCoverage
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.spec.expectation import Expectation
from gxsim.simulation.results.overloads import Basis, Resource, Shortage
from tests.support import builders as b

BY_USAGE = {"p95": UsageCoverage(4, 4), "usage": UsageCoverage(4, 4)}
GROWING_POOL = {"at_pool_limits": PoolHeadroom(20, 3)}
QUOTA = {"quota": "team", "quota_resources": "pods"}
CONTROL_PLANE_DOWN = {"losses_of_control_plane": 1, "other_fits": 3}
WEBHOOK_DOWN = {"losses_of_webhooks": 1, "other_fits": 3}
NODE_A, ZONE_A = Failure(FailureKind.NODE, "a", (0,)), Failure(FailureKind.ZONE, "east", (0,))


@cache
def placed():
    """Place two unequal nodes, and a pod that fits neither."""
    return gxsim.place([b.node("a", cpu="8"), b.node("b", cpu="4"), b.deployment("shop/big", 1, cpu="9")])


def pending_pods(failed_node=""):
    state = placed().state
    return PendingPods(state, placed().case.profile, [0], failed_node, nodes=(0,) if failed_node else ())


def fit(situation, count, counting="requests", **fields):
    """Build a row of the table ``headroom``."""
    defaults = {"limited": False, "worst_loss": "", "pending": 0, "binds": "", "quota": "", "quota_resources": ""}
    return HeadroomRow(counting=counting, situation=situation, fits=count, **defaults | fields)


def fits(now=5, n_minus_1=3, counting="requests", *, now_fields=None, **fields):
    """Build the rows of one measure. *fields* are those of N-1, and a cluster of one node has no *n_minus_1*."""
    rows = [fit("now", now, counting, **now_fields or {})]
    return rows if n_minus_1 is None else [*rows, fit("n-1", n_minus_1, counting, worst_loss="a", **fields)]


def hpas(fitting, name="shop/web"):
    """Build the table of one HPA with a maximum of 10."""
    return AUTOSCALERS.build([PeakHpaRow(name, "Deployment web", 2, 10, fitting, "")])


def build_result(rows=None, **fields):
    rows = rows or fits()
    if fields.get("at_pool_limits"):
        rows = [*rows, fit("pool-limits", fields["at_pool_limits"].fits, binds="the pool is full")]
    defaults = {
        "name": "a pod",
        "nouns": ("pod", "pods"),
        "state": placed().state,
        "nodes": FREE_ON_NODES.build(()),
        "domains": DOMAINS.build(()),
        "shapes": SHAPES.build(()),
        "is_default_pod": True,
    }
    return Headroom(fits=FITS.build(rows), main_rows=tuple(rows), **defaults | fields)


def shortage(name="web", resource=Resource.CPU_LIMIT, **fields):
    return Shortage(ObjectRef("Deployment", "shop", name), resource, **fields)


def limit(factor, *causes, **fields):
    """Build the limit of one situation. Without *causes*, it is the CPU limit of shop/web."""
    overloaded = [OverloadedWorkload(cause.object, cause) for cause in causes or [shortage()]]
    return LoadLimit(factor=factor, overloaded=overloaded, **fields)


def load(now=2.0, node_down=None, zone_down=None, **fields):
    """Build the limits on load. Each situation is a factor or a ``limit``."""
    limits = {}
    for situation, value in ((NOW, now), (N_MINUS_1, node_down), (ZONE_DOWN, zone_down)):
        if value is not None:
            limits[situation] = value if isinstance(value, LoadLimit) else limit(value)
    return LoadLimits(scope=LoadScope(), limits=limits, **{"coverage": 1.0} | fields)


def limit_row(*factors, causes=None, used=0.5):
    """Build a limit that is full at *factors*: with all nodes up, a node down and a zone down."""
    full_at = dict(zip((NOW, N_MINUS_1, ZONE_DOWN), map(FullAt, factors), strict=False))
    return LimitRow(causes=causes or [shortage()], basis=Basis.MEASURED_USAGE, used=used, full_at=full_at)


def outage(failure=NODE_A):
    return PathOutage(failure=failure, paths=["buy"], causes=[shortage("db").object])


def objective(factor, status=Status.MET, *, text="p99(all) < 1s", failure="", **fields):
    """Build an objective that holds up to *factor*, and has the *status* at today's load."""
    expectation = Expectation(text=text, measure="p99", argument="all", comparison="<", value=1.0, failure=failure)
    today = ObjectiveResult(objective=expectation, status=status, estimate=Estimate(0.5, 0.4, 0.6))
    return ObjectiveLimit(today=today, factor=factor, **fields)
