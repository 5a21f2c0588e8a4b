"""On unequal clusters with reserves and exceptions, the capacity commands agree on the nodes that are needed today.

``GXSIM_PLAN_SEEDS=100`` tries more clusters.
"""

import os
import random
from collections import Counter

import pytest

import gxsim
from gxsim.commands.capacity.forecast.plan.steps import StepKind
from gxsim.model.base.notes import GapReason
from tests.support import builders as b
from tests.support import node_pools as pools
from tests.support.unequal import WORKER_SIZES, unequal_cluster, unequal_workers

SEEDS = range(int(os.environ.get("GXSIM_PLAN_SEEDS", "4")))
RESERVES = ("cpu_percent(*) < 40", "cpu_percent(*, node) < 60", "memory_percent(*, node) < 50", "cpu_percent < 35")
CONTROL_PLANE = "node-role.kubernetes.io/control-plane"
AUTOSCALER_IMAGE = "registry.k8s.io/autoscaling/cluster-autoscaler:v1.32.0"
KARPENTER_IMAGE = "public.ecr.aws/karpenter/controller:1.3.0"
ACCEPTED = (["pool/*", "cluster"], [], ["pool/workers"], [])


def random_cluster(rng, accepted, *, has_proxy=False):
    """Build an unequal cluster with a few Deployments and a reserve. Exceptions name the *accepted* objects.

    A proxy has one replica on each worker, so its anti-affinity calls for a spare node.
    """
    objects = unequal_cluster(rng)
    for number in range(rng.randint(2, 4)):
        cpu, memory = rng.choice(["250m", "500m", "1", "1500m"]), rng.choice(["512Mi", "1Gi", "3Gi"])
        objects.append(b.deployment(f"shop/app{number}", rng.randint(2, 4), cpu=cpu, memory=memory))
    if has_proxy:
        workers = sum(node["kind"] == "Node" and node["metadata"]["name"].startswith("w") for node in objects)
        objects.insert(
            0, b.deployment("edge/proxy", workers, cpu="50m", pod_spec={"affinity": b.anti_affinity("proxy")})
        )
    exceptions = []
    for name in accepted:
        exceptions.append({"object": name, "rule": "expectation", "reason": "Agreed", "lastDay": "2999-01-01"})
    return [*objects, b.document("Suite", "goals", expect=[rng.choice(RESERVES)], exceptions=exceptions)]


def count_fixed(proposal):
    return Counter({step.like: step.times for step in proposal.steps if step.like})


def count_sized(sizing):
    return Counter(
        {row["option"].partition("like=")[2].partition(",")[0]: row["nodes"] for row in sizing.rows_of("scheduler")}
    )


@pytest.mark.slow
def test_all_commands_need_the_same_nodes_today(tmp_path, short_losses):
    needs, counts, fixes, accepted, spares = {}, {}, {}, 0, 0
    # The first cluster needs no node, so with a proxy it needs only an optional one.
    for seed, has_proxy in [(0, True), *((seed, seed % 3 == 2) for seed in SEEDS)]:
        objects = random_cluster(random.Random(seed), ACCEPTED[seed % len(ACCEPTED)], has_proxy=has_proxy)
        case = gxsim.load(b.write_list(tmp_path / f"{seed}.json", objects))
        sizing, headroom = gxsim.size(case, survive="node"), gxsim.headroom(case)
        if headroom.pending_fix:
            fixes[seed, has_proxy] = (count_fixed(headroom.pending_fix), count_sized(sizing))
        steps = gxsim.forecast(case, growth="1%/year", horizon_days=31, survive="node").plan.steps
        # A plan calls some nodes optional that the other commands ask for.
        today = [step for step in steps if step.kind in (StepKind.NODES, StepKind.SPARE) and step.month == 0]
        planned = sum(step.node_count for step in today)
        spares += sum(step.kind is StepKind.SPARE for step in today)
        needs[seed, has_proxy] = {
            "size": sizing.needs_nodes,
            "forecast": planned > 0,
            "headroom": headroom.needs_nodes,
            "advise": gxsim.advise(case, most=1, tries=1).needs_nodes,
        }
        counts[seed, has_proxy] = (sizing.added_nodes, planned)
        accepted += any(level.is_missed and level.is_accepted for level in sizing.reserves)

    assert {seed: answers for seed, answers in needs.items() if len(set(answers.values())) > 1} == {}
    assert {seed: pair for seed, pair in counts.items() if pair[0] != pair[1]} == {}
    assert fixes
    assert {seed: pair for seed, pair in fixes.items() if pair[0] != pair[1]} == {}
    assert ({answers["size"] for answers in needs.values()}, accepted > 0, spares > 0) == ({True, False}, True, True)


@pytest.mark.slow
@pytest.mark.parametrize("seed", SEEDS)
def test_every_fix_names_the_nodes_of_size(tmp_path, short_losses, seed):
    rng = random.Random(seed)
    workers = unequal_workers(rng)
    cores = {node["metadata"]["name"]: int(node["status"]["allocatable"]["cpu"]) for node in workers}
    on = [name for name in cores for _ in range(cores[name])]
    objects = b.snapshot(*workers, *b.running(b.deployment("shop/web", cpu=rng.choice(["850m", "950m"])), on))
    path = b.write_list(tmp_path / "cluster.json", objects)
    [finding] = [finding for finding in gxsim.check(path).all_findings if finding.rule == "capacity"]
    fixes = {
        "headroom": gxsim.headroom(path).pending_fix,
        "check": finding.fix,
        "survive": gxsim.survive(path).propose_for_pending(),
    }
    sized = count_sized(gxsim.size(path, survive="node"))
    assert {name: count_fixed(fix) for name, fix in fixes.items()} == dict.fromkeys(fixes, sized)

    grown = gxsim.headroom(path, growth="50%").pending_fix
    assert count_fixed(grown) == count_sized(gxsim.size(path, survive="node", growth="50%"))
    pending = gxsim.explain([*objects, b.deployment("shop/new", 5, cpu="1500m")], "new").fix
    sized = count_sized(gxsim.size([*objects, b.deployment("shop/new", 5, cpu="1500m")]))
    assert count_fixed(pending).total() == sized.total()


def autoscaled_cluster(rng, max_nodes=20):
    """Build the autoscaled pool ``apps`` and the fixed pool ``data``, of two unequal nodes each, with their pods.

    The pods of a pool need more than its small node has, or else leave room for the failure of the large one.
    """
    objects = [pools.autoscaler_status(apps=(1, 2, max_nodes))]
    for pool in ("apps", "data"):
        sizes = [WORKER_SIZES[0], rng.choice(WORKER_SIZES[1:])]
        for number, (cpu, memory) in enumerate(sizes):
            name, labels = f"{pool}-{number}", {"pool": pool}
            if pool == "apps":
                objects.append(pools.eks_node(name, pool, labels, cpu=cpu, memory=memory, instance_type=f"t{number}"))
            else:
                objects.append(b.node(name, cpu=cpu, memory=memory, zone="a", labels=labels, ready=True))
        on = [f"{pool}-0", *[f"{pool}-1"] * rng.choice([1, 3, 4])]
        objects += pools.app(pool, on, cpu="700m", pod_spec={"nodeSelector": {"pool": pool}})
    return [*objects, *pools.autoscaler("cluster-autoscaler", AUTOSCALER_IMAGE, ["data-0"])]


def count_planned_today(case, **options):
    steps = gxsim.forecast(case, growth="1%/year", horizon_days=31, survive="node", **options).plan.steps
    return sum(step.nodes for step in steps if step.kind in (StepKind.NODES, StepKind.AUTOSCALE) and step.month == 0)


@pytest.mark.slow
def test_the_plan_lacks_only_the_spare_nodes_of_autoscaled_pools(tmp_path):
    outcomes = set()
    for seed in SEEDS:
        path = b.write_list(tmp_path / f"{seed}.json", autoscaled_cluster(random.Random(seed)))
        sizing = gxsim.size(path, survive="node")
        needed = sizing.added_nodes - sizing.spare_nodes
        assert count_planned_today(path) == needed, seed
        assert count_planned_today(path, autoscaling=False) == sizing.added_nodes, seed
        headroom = gxsim.headroom(path)
        assert headroom.needs_nodes == sizing.needs_nodes, seed
        assert (count_fixed(headroom.pending_fix).total() if headroom.pending_fix else 0) == needed, seed
        outcomes.add((needed > 0, sizing.spare_nodes > 0))
    assert {(True, True), (False, True)} <= outcomes


@pytest.mark.slow
def test_a_node_is_not_spare_if_the_limit_of_its_pool_forbids_the_autoscaler_to_add_it(tmp_path):
    nodes = [pools.karpenter_node(name) for name in ("n0", "n1")]
    fixed = b.node("fixed", cpu="2", ready=True)
    karpenter = pools.autoscaler("karpenter", KARPENTER_IMAGE, ["fixed"])
    spare_nodes = {}
    for limit in ("8", "12"):
        objects = [*nodes, fixed, *karpenter, pools.node_pool(limits={"cpu": limit}), *pools.app("web", ["n0", "n1"])]
        sizing = gxsim.size(b.write_list(tmp_path / f"{limit}.json", objects), "cpu=4,memory=8Gi", survive="node")
        spare_nodes[limit] = (sizing.added_nodes, sizing.spare_nodes)
    assert spare_nodes == {"8": (1, 0), "12": (1, 1)}


@pytest.mark.parametrize("tolerations", [[], [{"key": CONTROL_PLANE, "operator": "Exists"}]])
def test_control_plane_nodes_are_never_bought_for_workloads(tmp_path, tolerations):
    tainted = {"labels": {CONTROL_PLANE: ""}, "taints": [{"key": CONTROL_PLANE, "effect": "NoSchedule"}]}
    nodes = [b.node("cp-0", cpu="2", **tainted), b.node("cp-1", cpu="4", **tainted)]
    web = b.deployment("shop/web", 7, cpu="1", pod_spec={"tolerations": tolerations})
    case = gxsim.load(b.write_list(tmp_path / "cluster.json", [*nodes, web]))

    forecast = gxsim.forecast(case, growth="20%/year", horizon_days=31)
    assert [step.kind for step in forecast.plan.steps] == [StepKind.DECIDE]
    assert GapReason.NO_REQUESTS not in [gap.reason for gap in forecast.gaps]
    sizing = gxsim.size(case)
    assert (sizing.addition, sizing.no_fit.lacks_shapes, sizing.passed) == (None, True, False)
    assert gxsim.size(case, "cpu=8,memory=8Gi").addition.counts == (1,)


@pytest.mark.slow
def test_growth_needs_the_same_quota_in_size_and_headroom(tmp_path):
    quota = b.resource("ResourceQuota", "shop/compute", spec={"hard": {"requests.cpu": "3"}})
    objects = [b.node("small", cpu="4"), b.node("large", cpu="16"), quota, b.deployment("shop/web", 10, cpu="1")]
    case = gxsim.load(b.write_list(tmp_path / "cluster.json", objects))
    headroom = gxsim.headroom(case, growth="20%")
    assert headroom.added.quotas == gxsim.size(case, growth="20%").required_quotas
    assert headroom.added.quotas["shop/compute"]["requests.cpu"].value == 12
    assert [row["missing"] for row in headroom.beginning.refused.rows()] == [7]
