"""One result of ``survive`` for each situation that its verdict or its report tells apart."""

from dataclasses import replace
from functools import cache
from math import inf

from gxsim.analysis.base.runs.failures import FailureKind
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.commands.failures.survive.result import IGNORES_REPAIR
from tests.support.suites import exception
from tests.support.survivals import (
    ESTIMATED,
    INCONCLUSIVE,
    SCREENED,
    at_risk,
    down,
    harm,
    missing,
    outcome,
    overloaded,
    quorum_warning,
    survival,
)

CART, DB = down("cart"), down("db", inf)
CLIENTS = [DB, down("web", inf, needs="db"), at_risk("mail")]
MANY = {"a": [CART], "b": [DB], "d": [down("mail", 100.0)]}
PAIRS = {pair: [] for pair in ("ab", "ac", "ad", "bc", "bd", "cd")}
ZONE_TARGET = ["unavailable(shop/db, zone) < 10m"]
UNSURE = outcome(method=INCONCLUSIVE)
ACCEPT_ALL = {"limit": "10m", "accept": ["shop/db", exception("shop/db", "data-loss"), "shop/cart"]}

SITUATIONS = {  # the outcomes, and the options of ``survival``
    "safe": ({}, {}),
    "safe-namespace": ({}, {"namespace": "shop"}),
    "outage": ({"a": [CART], "x": [CART]}, {}),
    "outage-in-namespace": ({"a": [CART], "b": [DB]}, {"namespace": "shop"}),
    "outage-in-manifests": ({"a": [CART]}, {"cluster": "manifests"}),
    "outages": (MANY, {"owner": "team"}),
    "every-node": (MANY | {"c": [down("web")]}, {}),
    "permanent-outages": ({"b": CLIENTS, "a": [down("cart", inf)]}, {}),
    "longer-in-a-zone": ({"a": [CART], "x": [down("cart", inf)], "y": [down("mail")]}, {}),
    "workload": ({"c": [down("worker", kind="Deployment"), down("web"), missing("web", 2)]}, {}),
    "minor": ({"d": [down("qa/preview")], "a": [down("kube-system/agent")]}, {}),
    "minor-and-inconclusive": ({"d": [down("qa/preview")], "a": UNSURE}, {}),
    "pause": ({"c": [down("report")]}, {}),
    "pause-and-outage": ({"c": [down("report")], "a": [CART]}, {}),
    "missing-pods": ({"a": [missing("web")]}, {}),
    "waiting-pods": ({"a": [missing("web", severity=Verdict.OK)]}, {}),
    "at-risk": ({"b": [at_risk("mail")]}, {}),
    "hangs": ({"b": [harm("mail", Effect.HANGS)]}, {}),
    "lost-files": ({"b": [harm("mail", Effect.STARTS_EMPTY)]}, {}),
    "lost-data": ({"b": [harm("db", Effect.DATA_LOST)], "a": [CART]}, {}),
    "overload": ({"a": [overloaded("web")]}, {}),
    "overloaded-already": ({"a": [overloaded("web", was_overloaded=True)], "c": [overloaded("web")]}, {}),
    "brief-overload": ({"a": [overloaded("web", 45.0, severity=Verdict.WARNING)]}, {}),
    "possible-overload": ({"a": [overloaded("web", severity=Verdict.UNKNOWN)]}, {}),
    "zone": ({"x": [DB], "y": []}, {}),
    "both-zones": ({"x": [DB], "y": [down("mail")]}, {}),
    "zone-overload": ({"x": [overloaded("web")], "y": []}, {}),
    "accepted-zone": ({"x": [DB], "y": []}, {"accept": [exception("shop/db", "zone-loss")]}),
    "region": ({"eu": [DB]}, {"region_label": "rack", "warnings": ("one node lacks the label",)}),
    "pairs": (PAIRS | {"ac": [down("web")]}, {}),
    "some-pairs": ({"a": [CART], "ab": [CART], "ac": [CART, down("web")], "bd": [DB]}, {}),
    "skipped-pairs": ({}, {"possible": {"1 node": 4, "2 nodes": 6}}),
    "inconclusive": ({"a": UNSURE}, {"possible": {"1 node": 4, "2 nodes": 6}}),
    "screened": ({"a": outcome(down("cart", None), method=SCREENED), "b": outcome(DB, method=ESTIMATED)}, {}),
    "race": ({}, {"at_risk": {"b": ("shop/web",)}}),
    "race-and-outage": ({"a": [CART]}, {"at_risk": {"b": ("shop/web",)}}),
    "uncompared": ({}, {"uncompared": ("b",)}),
    "untried-orders": ({"a": [CART], "b": outcome(is_contested=True)}, {"has_untried_orders": True}),
    "quorum-in-zone": ({}, {"quorum_warnings": (quorum_warning(),)}),
    "quorum-in-region": ({"a": [CART]}, {"quorum_warnings": (quorum_warning(FailureKind.REGION),)}),
    "cannot-restart": ({}, {"never_replaced": {"shop/db": "its image is gone"}}),
    "accepted-restart": ({}, {"never_replaced": {"shop/db": "gone"}, "accept": [exception("shop/db", "restart")]}),
    "flapping": ({}, {"anyway": ("shop/mail",), "warnings": (IGNORES_REPAIR, "no zones"), "has_services": False}),
    "down-now": ({}, {"cluster": "pending"}),
    "down-now-and-outage": ({"a": [CART]}, {"cluster": "pending"}),
    "accepted-down-now": ({}, {"cluster": "pending", "accept": ["shop/big"]}),
    "leftover": ({}, {"cluster": "leftover"}),
    "leftover-with-target": ({}, {"cluster": "leftover", "limit": "10m"}),
    "one-node": ({}, {"cluster": "one node"}),
    "idle": ({}, {"cluster": "idle"}),
    "nothing-fits": ({}, {"cluster": "nothing fits"}),
    "without-nodes": (MANY, {"lacks_nodes": True}),
    "spot-store": ({"spot": [down("store", inf), down("mail"), down("qa/preview")]}, {"cluster": "spot"}),
    "spot-store-and-outage": ({"spot": [down("store", 900.0)], "d": [down("qa/preview")]}, {"cluster": "spot"}),
    "met": ({"a": [CART], "x": [DB], "y": []}, {"limit": "10m"}),
    "missed": (MANY, {"limit": "10m"}),
    "missed-by-a-client": ({"b": CLIENTS}, {"limit": "10m", "accept": ["shop/db"]}),
    "missed-by-overload": ({"a": [overloaded("web", 900.0)]}, {"limit": "10m"}),
    "missed-in-a-zone": ({"x": [DB], "y": []}, {"expect": ZONE_TARGET}),
    "zones-not-simulated": ({}, {"expect": ZONE_TARGET}),
    "undecided": ({"a": outcome(down("cart", None), method=SCREENED)}, {"limit": "10m"}),
    "accepted": ({"b": [DB, harm("db", Effect.DATA_LOST)], "a": [down("cart", inf)]}, ACCEPT_ALL),
    "partly-accepted": ({"b": [DB], "a": [down("cart", inf)]}, {"limit": "10m", "accept": ["shop/db"]}),
    "luck": ({}, {"limit": "2m"}),
    "soft-rules": ({}, {"cluster": "soft rules", "limit": "2m"}),
    "undecided-client": ({"b": [DB, replace(at_risk("mail"), downtime_s=inf)]}, {"limit": "10m"}),
    "down-now-and-pause": ({"c": [down("report")]}, {"cluster": "pending", "limit": "10m"}),
    "luck-and-missed": ({"a": [CART]}, {"limit": "2m", "owner": "team"}),
}


@cache
def get_situation(name):
    outcomes, options = SITUATIONS[name]
    return survival(outcomes, **options)
