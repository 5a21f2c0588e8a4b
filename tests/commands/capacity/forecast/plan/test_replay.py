"""A plan holds when it is replayed: after its steps up to any month, ``size`` needs no node for that month's growth.

``GXSIM_PLAN_SEEDS=100`` tries more clusters.
"""

import os
import random
from collections import Counter

import pytest

import gxsim
from gxsim.analysis.fixes.edits.revisions import apply_changes
from gxsim.model.k8s.node import zone_of
from gxsim.model.k8s.volume_drivers import ZONE
from tests.support import builders as b
from tests.support.cases.capacity import PLAN_START, describe_excess, draw_dated_changes, draw_peak
from tests.support.unequal import unequal_cluster

SEEDS = range(int(os.environ.get("GXSIM_PLAN_SEEDS", "4")))
MONTHS = 12


def random_workload(rng, name):
    spread = {"maxSkew": 1, "topologyKey": ZONE, "whenUnsatisfiable": "DoNotSchedule", "nodeTaintsPolicy": "Honor"}
    rules = [
        {},
        {},
        {"priorityClassName": "high"},
        {"affinity": b.anti_affinity(name)},
        {"topologySpreadConstraints": [spread | {"labelSelector": {"matchLabels": {"app": name}}}]},
    ]
    build = rng.choice([b.deployment, b.deployment, b.stateful_set])
    cpu, memory = rng.choice(["100m", "250m", "500m", "1", "1500m"]), rng.choice(["256Mi", "512Mi", "1Gi", "3Gi"])
    return build(f"shop/{name}", rng.randint(1, 3), cpu=cpu, memory=memory, pod_spec=rng.choice(rules))


def random_cluster(rng):
    """Build an unequal cluster with a few workloads, and at times a quota or an HPA."""
    objects = [*unequal_cluster(rng), b.priority_class("high", 1000)]
    objects += [b.deployment("shop/web", 2, cpu="250m", memory="256Mi")]
    objects += [random_workload(rng, f"app{number}") for number in range(rng.randint(2, 5))]
    if rng.random() < 0.5:
        objects.append(b.hpa("shop/web", max_replicas=3))
    if rng.random() < 0.5:
        objects.append(b.resource("ResourceQuota", "shop/team", spec={"hard": {"requests.cpu": "12", "pods": "24"}}))
    return objects


def replay_in_order(case, plan, last_month):
    """Return *case* after the changes of *plan*, month by month. All at once, pods would land on later nodes."""
    today = {f"like={node.name}": node for node in case.cluster.nodes}

    def describe_retired(shape):
        like, comma, rest = shape.partition(",")
        if like not in today or any(node.name == today[like].name for node in case.cluster.nodes):
            return shape
        size = today[like].allocatable
        return f"cpu={size['cpu']}m,memory={size['memory']},zone={zone_of(today[like])}{comma}{rest}"

    done = {}
    for month in range(last_month + 1):
        due = plan.changes_until(month)
        changes = {name: [*(Counter(texts) - Counter(done.get(name))).elements()] for name, texts in due.items()}
        changes["add_node"] = [describe_retired(shape) for shape in changes.get("add_node", ())]
        case, done = apply_changes(case, changes), due
    return case


@pytest.mark.slow
def test_the_plan_holds_when_it_is_replayed(tmp_path, record_property):
    buying, failures = 0, []
    for seed in SEEDS:
        rng = random.Random(seed)
        case = gxsim.load(b.write_list(tmp_path / f"{seed}.json", random_cluster(rng)))
        rate, month = f"{rng.randint(6, 12)}%/month", rng.randint(1, MONTHS)
        plan = gxsim.forecast(case, growth=rate, horizon_days=366).pod_growth.plan
        question = {"growth": plan.timeline.growth_until(month), "survive": "node"}
        bought = plan.count_nodes(month) - plan.nodes_today
        buying += bought > 0

        replayed = gxsim.size(case, **question, **plan.changes_until(month))
        if replayed.needs_nodes or replayed.replica_caps or not replayed.passed:
            failures.append(f"seed {seed}: the plan does not hold in month {month}")
        if bought > 1 and (excess := describe_excess(case, plan, month, gxsim.size(case, **question))):
            failures.append(f"seed {seed}: {excess}")
    record_property("plans that buy a node", buying)
    assert not failures
    assert 2 * buying >= len(SEEDS)


def check_dated_seed(seed, folder):
    """Plan with dated events. Return whether the plan buys a node by a random month, and whether it holds then."""
    rng = random.Random(seed)
    case = gxsim.load(b.write_list(folder / f"{seed}.json", random_cluster(rng)))
    month = rng.randint(1, MONTHS // 2)
    growth = [f"{rng.randint(0, 8)}%/month", f"shop={rng.randint(0, 12)}%/month"]
    growth.append(draw_peak(rng, month, rng.choice(["", "shop="])))
    changes = draw_dated_changes(rng, folder, month)
    plan = gxsim.forecast(case, growth=growth, horizon_days=184, start=PLAN_START, **changes).plan
    is_buying = any(step.month <= month for step in plan.budget.orders)

    changed = replay_in_order(case, plan, month)
    replayed = gxsim.size(changed, growth=plan.timeline.growth_until(month), survive="node")
    return is_buying, replayed.passed and not (replayed.needs_nodes or replayed.replica_caps)


@pytest.mark.slow
def test_the_plan_holds_with_dated_events(tmp_path, record_property):
    outcomes = {seed: check_dated_seed(seed, tmp_path) for seed in SEEDS}
    buying = sum(is_buying for is_buying, _ in outcomes.values())
    record_property("plans that buy a node", buying)
    assert [seed for seed, (_, holds) in outcomes.items() if not holds] == []
    assert 2 * buying >= len(SEEDS)


@pytest.mark.slow
def test_drained_pods_may_land_on_the_last_node_of_their_month(tmp_path):
    assert check_dated_seed(55, tmp_path) == (True, True)
