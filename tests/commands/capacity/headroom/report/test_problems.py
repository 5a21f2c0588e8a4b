"""The blocks of ``headroom``: which problems there are, how bad they are, and their order."""

import pytest

from gxsim.analysis.base.fix_table import Fix, Label
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.capacity.capacity_fixes import Concern
from gxsim.analysis.failures.targets.judge import Status
from gxsim.analysis.fit.placement.memory_pressure import FullNode
from gxsim.commands.capacity.headroom.report.problems import list_problems
from gxsim.commands.capacity.headroom.result import HeadroomConcern
from gxsim.report.capacity.problems import WAITS_FOR_NODE
from tests.support.cases.headroom import (
    BY_USAGE,
    GROWING_POOL,
    NODE_A,
    QUOTA,
    WEBHOOK_DOWN,
    ZONE_A,
    build_result,
    fits,
    hpas,
    limit,
    load,
    objective,
    outage,
    pending_pods,
    shortage,
)

LIMIT, PATHS = HeadroomConcern.LOAD_LIMIT, HeadroomConcern.DOWN_PATHS
MISSED = [objective(0.5, Status.VIOLATED)]


def list_harms(result):
    return [(problem.keys[0], problem.harm) for problem in list_problems(result, [])]


@pytest.mark.parametrize(
    ("rows", "fields", "harms"),
    [
        (fits(), {}, []),
        (fits(0, 0), {}, [(HeadroomConcern.CAPACITY, Verdict.AT_RISK)]),
        (fits(5, None), {}, [(HeadroomConcern.CAPACITY, Verdict.AT_RISK)]),
        (fits(5, 0), {}, [(HeadroomConcern.CAPACITY, Verdict.WARNING)]),
        (fits(0, 0), {"has_unknown_nodes": True}, []),
        (fits(5, 0, **WEBHOOK_DOWN), {}, [(HeadroomConcern.FATAL_FAILURE, Verdict.AT_RISK)]),
        (fits(0, 0, now_fields=QUOTA), {}, [(HeadroomConcern.QUOTA, Verdict.AT_RISK)]),
        (fits(1, 0, now_fields=QUOTA), {}, []),
        (fits() + fits(0, 0, "volumes"), {}, [("volumes", Verdict.WARNING)]),
        (fits(), {"autoscalers": hpas(9)}, [(HeadroomConcern.CAPPED_HPAS, Verdict.WARNING)]),
        (fits(), {"full_nodes": (FullNode("a", 0.95, None),)}, [(HeadroomConcern.FULL_NODE, Verdict.WARNING)]),
        (fits(), BY_USAGE, [(HeadroomConcern.NO_USAGE, Verdict.UNKNOWN)]),
        (fits() + fits(counting="usage"), BY_USAGE, []),
    ],
)
def test_problems_of_the_counts(rows, fields, harms):
    assert list_harms(build_result(rows, **fields)) == harms


@pytest.mark.parametrize(
    ("limits", "harms"),
    [
        (load(1.2), []),
        (load(1.19), [(LIMIT, Verdict.WARNING)]),
        (load(0.9), [(LIMIT, Verdict.DEGRADED)]),
        (load(limit(0.9, shortage(has_unknown_processes=True))), [(LIMIT, Verdict.WARNING)]),
        (load(2.0, 0.9), [(LIMIT, Verdict.AT_RISK)]),
        (load(2.0, limit(0.9, recovered=limit(1.5))), [(LIMIT, Verdict.WARNING)]),
        (load(2.0, 1.5, 0.9), [(LIMIT, Verdict.WARNING)]),
        (load(down_paths=["buy"]), [(PATHS, Verdict.DEGRADED)]),
        (load(down_paths=["buy"], stops_all_requests=True, objectives=MISSED), [(PATHS, Verdict.OUTAGE)]),
        (load(down_paths=["buy"], stops_all_requests=True, coverage=0.1), [(PATHS, Verdict.WARNING)]),
        (load(objectives=MISSED), [(HeadroomConcern.OBJECTIVE, Verdict.DEGRADED)]),
        (load(objectives=MISSED, coverage=0.1), [(HeadroomConcern.OBJECTIVE, Verdict.WARNING)]),
        (load(outages=[outage()]), [(Concern.PATH_OUTAGE, Verdict.AT_RISK)]),
        (load(outages=[outage(ZONE_A)]), [(Concern.PATH_OUTAGE, Verdict.WARNING)]),
        (
            load(1.1, down_paths=["buy"], outages=[outage()]),
            [(PATHS, Verdict.DEGRADED), (LIMIT, Verdict.WARNING), (Concern.PATH_OUTAGE, Verdict.AT_RISK)],
        ),
    ],
)
def test_problems_of_the_load(limits, harms):
    assert list_harms(build_result(load=limits)) == harms


@pytest.mark.parametrize(
    ("kind", "failed_node", "fields", "key", "harm"),
    [
        ("waiting", "", {}, Concern.PENDING_NOW, Verdict.AT_RISK),
        ("waiting", "", GROWING_POOL, Concern.PENDING_NOW, Verdict.WARNING),
        ("stranded", "a", {}, Concern.NODE_FAILURE, Verdict.AT_RISK),
        ("stuck", "", {}, Concern.STUCK_PODS, Verdict.WARNING),
    ],
)
def test_problems_of_pending_pods(kind, failed_node, fields, key, harm):
    [problem] = list_problems(build_result(**{kind: pending_pods(failed_node)}, **fields), [])
    assert (problem.keys[0], problem.harm, "autoscaler" in problem.why) == (key, harm, bool(fields))


@pytest.mark.parametrize(
    ("limits", "title"),
    [
        (load(2.0), "shop/web: reaches its limit at 2 times today's load"),
        (load(1.0), "shop/web: reaches its limit at 100% of today's load"),
        (load(0.9), "shop/web: overloaded at today's load"),
        (load(2.0, 0.9), "shop/web: overloaded at today's load if a node fails"),
        (load(2.0, limit(0.9, failure=NODE_A)), "shop/web: overloaded at today's load if a fails"),
        (load(2.0, 1.5, limit(0.9, failure=ZONE_A)), "shop/web: overloaded at today's load if a zone fails"),
        (load(2.0, 1.5, limit(0.0, shortage(is_down=True), failure=ZONE_A)), "shop/web: down if a zone fails"),
    ],
)
def test_a_limit_with_a_fix_is_listed_with_its_failure(limits, title):
    [problem] = list_problems(build_result(load=limits), [Fix(Label.TO_DO, "Raise it.", (LIMIT,))])
    assert problem.title == title


@pytest.mark.parametrize("waits", [True, False])
def test_a_wait_that_a_node_pool_ends_is_said_to_end(waits):
    result = build_result(fits(pending=1), stranded=pending_pods("a"), waits_for_new_node=waits)
    assert any(WAITS_FOR_NODE in problem.why for problem in list_problems(result, [])) == waits
