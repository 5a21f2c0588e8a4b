"""A plan for load holds when it is replayed: after its steps up to any month, ``headroom`` carries that month's load
with a node down, unless a decision names the limit.

``GXSIM_PLAN_SEEDS=100`` tries more clusters.
"""

import os
import random

import numpy as np
import pytest

import gxsim
from gxsim.analysis.capacity.load.load_placement import LoadPlacer
from gxsim.analysis.failures.targets.suite import Suite
from gxsim.analysis.fit.placement.place import place_case
from gxsim.analysis.fit.sampling import FailureTolerance
from gxsim.analysis.fixes.edits.load import LoadScope
from gxsim.analysis.fixes.edits.revisions import apply_changes
from gxsim.commands.capacity.forecast.load_growth import plan_load
from gxsim.commands.capacity.forecast.plan.steps import StepKind
from gxsim.commands.capacity.forecast.question import parse_plan_question
from gxsim.simulation.results.overloads import FULL
from tests.support import builders as b
from tests.support.cases.capacity import PLAN_START, describe_excess, draw_dated_changes, draw_peak
from tests.support.cases.load import limited
from tests.support.unequal import unequal_cluster

SEEDS = range(int(os.environ.get("GXSIM_PLAN_SEEDS", "4")))
MONTHS = 12


def random_workload(rng, name):
    """Return the objects of a Deployment or StatefulSet, at times with an HPA, and the CPU that each pod uses."""
    kind, request = rng.choice(["Deployment", "Deployment", "StatefulSet"]), rng.choice([250, 500, 750])
    limit = rng.choice([None, None, request, 2 * request])
    spec = limited(f"{request}m", limit and f"{limit}m")
    objects = [
        b.workload(kind, f"shop/{name}", replicas=rng.randint(2, 4), containers=[spec]),
        b.service(f"shop/{name}"),
    ]
    if kind == "Deployment" and rng.random() < 0.4:
        target = {"type": "Utilization", "averageUtilization": rng.choice([60, 80])}
        metrics = [{"type": "Resource", "resource": {"name": "cpu", "target": target}}]
        objects.append(b.hpa(f"shop/{name}", 2, rng.randint(4, 8), metrics=metrics))
    return objects, round(request * rng.uniform(0.5, 0.9 if limit == request else 1.3))


def random_case(rng, folder):
    """Load an unequal cluster with a few workloads and their usage, and at times a quota."""
    objects = unequal_cluster(rng)
    usage = ["namespace,workload,cpu,memory"]
    for number in range(rng.randint(3, 5)):
        workload, used_milli = random_workload(rng, f"app{number}")
        objects += workload
        usage.append(f"shop,app{number},{used_milli}m,100Mi")
    if rng.random() < 0.5:
        objects.append(b.resource("ResourceQuota", "shop/team", spec={"hard": {"requests.cpu": "16", "pods": "30"}}))
    return gxsim.load([b.write_list(folder / "in.json", objects), b.write_text(folder / "usage.csv", "\n".join(usage))])


def replay(case, plan, month):
    """Return *case* after the steps of *plan* up to *month*."""
    return apply_changes(case, plan.changes_until(month))


def find_overloads(case, factor):
    """Yield what *factor* overloads in the situations of ``headroom``, without its search for the highest load."""
    state = place_case(case).state
    first = LoadPlacer(state, case.model, case.profile, LoadScope())
    for placer in first, first.reordered(1):
        placement, failures = placer.place(factor), [(node,) for node in range(len(state.nodes))]
        rescheduled = [placer.reschedule(placement, nodes, is_zone=False) for nodes in failures]
        for situation in placement, *map(placement.without, failures), *rescheduled:
            utilisation = situation.measure(placer.build_load(factor))
            for row in np.flatnonzero(placer.follows & (utilisation.saturation > FULL)).tolist():
                yield placer.explain(situation, utilisation, row, factor)


def check_seed(seed, folder, *, is_dated):
    """Plan up to a random month. Return the nodes bought, and each undecided overload and any excess over ``size``."""
    rng = random.Random(seed)
    case = random_case(rng, folder)
    question, month = parse_plan_question(load=[f"{rng.randint(6, 10)}%/month"]), rng.randint(1, MONTHS)
    if is_dated:
        month = (month + 1) // 2
        load, changes = (
            [f"{question.timeline.rate.percent}%/month", draw_peak(rng, month)],
            draw_dated_changes(rng, folder, month),
        )
        question = parse_plan_question(load=load, changes=changes, start=PLAN_START)
    survive, factor = FailureTolerance(nodes=1), question.timeline.factor(month)
    plan = plan_load(place_case(case), LoadScope(), question, month, (), survive=survive, suite=Suite())
    decided = {step.subject for step in plan.steps if step.kind is StepKind.DECIDE}
    overloads = (
        cause for cause in find_overloads(replay(case, plan, month), factor) if str(cause.subject) not in decided
    )
    problems = sorted({f"{cause.subject} is limited by {cause.limited_by} at {factor}x" for cause in overloads})
    bought = plan.budget.nodes
    if bought > 1 and not is_dated:
        sizing = gxsim.size(case, load=f"{factor}x", survive="node")
        if sizing.passed and (excess := describe_excess(case, plan, month, sizing)):
            problems.append(excess)
    return bought, problems


@pytest.mark.slow
@pytest.mark.parametrize("is_dated", [False, True], ids=["steady", "dated"])
def test_the_plan_holds_when_it_is_replayed(tmp_path, record_property, is_dated):
    outcomes = {seed: check_seed(seed, tmp_path, is_dated=is_dated) for seed in SEEDS}
    buying = sum(bought > 0 for bought, _ in outcomes.values())
    record_property("plans that buy a node", buying)
    assert {seed: problems for seed, (_, problems) in outcomes.items() if problems} == {}
    assert 2 * buying >= len(SEEDS)


@pytest.mark.slow
@pytest.mark.parametrize("seed", [31, 41], ids=["a small zone attracts replicas", "a new limit moves pods"])
def test_the_plan_allows_for_where_a_rollout_puts_pods(tmp_path, seed):
    assert check_seed(seed, tmp_path, is_dated=False)[1] == []


@pytest.mark.slow
def test_the_plan_does_not_rely_on_the_idle_cpu_of_a_small_node(tmp_path):
    assert check_seed(40, tmp_path, is_dated=False) == (0, [])


@pytest.mark.slow
def test_headroom_carries_the_load_of_a_replayed_plan(tmp_path):
    case = random_case(random.Random(1), tmp_path)
    plan = gxsim.forecast(case, load="7%/month", horizon_days=248).plan
    limits = gxsim.headroom(replay(case, plan, plan.months)).tables["load_limits"].rows()
    assert min(row["node_down_factor"] for row in limits) >= 1.7  # 1.07 ** 8
    assert not describe_excess(case, plan, plan.months, gxsim.size(case, load="1.72x", survive="node"))
