"""The loop that unblocks Pending pods: its steps, their order, and what it admits."""

import random
from dataclasses import replace
from fractions import Fraction

import pytest

import gxsim
from gxsim.analysis.base.runs.preemption import Preemptor
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.fit.displaced_pods import NodeDisruption
from gxsim.analysis.fit.engines.reschedule import simulate_rescheduling
from gxsim.analysis.fixes.remediation import unblock
from gxsim.analysis.fixes.remediation.causes import Preempted, Unavailability, Unschedulable
from gxsim.analysis.fixes.remediation.preemption import propose_for_preemption
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.fixes.remediation.unblock import SharedUnblocker, Unblocker, WorkloadUnblocker, raise_quota_for_all
from gxsim.analysis.inputs.case import resolve_case
from gxsim.loader.nodes import assumed_nodes
from gxsim.model.base.object_ref import ObjectRef
from gxsim.util.units import Quantity
from tests.support import builders as k8s
from tests.support import node_pools, unequal

NODES = [k8s.node("a", cpu="8", zone="x"), k8s.node("b", cpu="4", zone="y"), k8s.node("c", cpu="2", zone="z")]


def build_unblocker(*objects, **options):
    start = SimulationStart(resolve_case(k8s.snapshot(*objects)))
    return Unblocker(start.state, start.case.model, start.case.profile, **options)


def propose(*objects, failures=((0,),), **options):
    return build_unblocker(*objects, **options).propose_for_nodes(failures)


def list_steps(proposal):
    return [(step.remedy, step.like, step.times) for step in proposal.steps]


def app(name, on, cpu="1", **options):
    return k8s.running(k8s.deployment(f"shop/{name}", cpu=cpu, **options), on)


def spread(name, key=k8s.ZONE):
    rule = {"maxSkew": 1, "topologyKey": key, "whenUnsatisfiable": "DoNotSchedule"}
    return {"topologySpreadConstraints": [rule | {"labelSelector": {"matchLabels": {"app": name}}}]}


def test_there_is_no_proposal_if_all_pods_fit():
    assert propose(*NODES, *app("web", "ab")) is None


def test_a_setting_comes_before_a_node_and_a_node_is_added_for_what_it_leaves():
    web, batch = app("web", "abc", cpu="100m", pod_spec=spread("web")), app("batch", "a", cpu="6")
    proposal = propose(*NODES, *web, *batch, failures=[(1,), (0,)])
    assert list_steps(proposal) == [(Remedy.HONOR_TAINTS, "", 1), (Remedy.ADD_NODE, "a", 1)]
    assert [(step.name, step.blocker) for step in proposal.steps] == [
        ("shop/web", ""),
        ("shop/batch", "blocked by CPU"),
    ]
    assert ([patch.name for patch in proposal.patches], proposal.remains) == (["web"], "")


def test_a_drain_names_a_setting_only_for_the_workload_that_needs_it():
    web = app("web", "aabbcc", cpu="100m", pod_spec=spread("web", "kubernetes.io/hostname"))
    batch = app("batch", "a", cpu="6")
    plan = gxsim.drain(k8s.snapshot(*NODES, *web, *batch), "a", advise=False)
    remedies = {row.pod.split("-")[0]: row.remedy for row in plan.obstacles.records()}
    assert [step.remedy for step in remedies["shop/web"].steps] == [Remedy.HONOR_TAINTS, Remedy.ADD_NODE]
    assert [step.remedy for step in remedies["shop/batch"].steps] == [Remedy.ADD_NODE]
    assert [patch.name for patch in remedies["shop/web"].patches] == ["web"]
    assert remedies["shop/web"].covers(remedies["shop/batch"])  # the fix for web includes the node


def test_no_setting_is_offered_if_a_small_node_keeps_the_spread_uneven():
    proposal = propose(*NODES, *app("web", "ab", cpu="3", pod_spec=spread("web")), failures=[(1,)])
    assert not proposal.has_step(Remedy.HONOR_TAINTS)


def test_each_pool_gets_nodes_for_its_own_pods(tmp_path):
    pools = dict(zip("abcd", "ppqq", strict=True))
    nodes = [k8s.node(name, cpu="4", labels={"pool": pool}) for name, pool in pools.items()]
    web = app("web", "ab", cpu="4", pod_spec={"nodeSelector": {"pool": "p"}})
    api = app("api", "cd", cpu="4", pod_spec={"nodeSelector": {"pool": "q"}})
    start = SimulationStart(resolve_case(k8s.write_list(tmp_path / "cluster.json", k8s.snapshot(*nodes, *web, *api))))
    proposal = Unblocker(start.state, start.case.model, start.case.profile).propose_for_nodes([(0, 2)])
    assert {step.like: (step.name, step.times) for step in proposal.steps} == {
        "a": ("shop/web", 1),
        "c": ("shop/api", 1),
    }


def test_the_spread_of_an_operator_is_not_edited():
    owned = {"ownerReferences": [k8s.owner_reference("Widget", "web", "uid")]}
    proposal = propose(*NODES, *app("web", "abc", cpu="100m", pod_spec=spread("web"), metadata=owned))
    assert list_steps(proposal) == [(Remedy.SEPARATE_NODE, "a", 1)]


def test_as_many_nodes_are_added_as_the_pods_need():
    proposal = propose(*NODES, *app("web", "aab", cpu="4"), failures=[(0, 1)])
    assert list_steps(proposal) == [(Remedy.ADD_NODE, "a", 1), (Remedy.ADD_NODE, "b", 1)]
    assert str(proposal).count("shop/web") == 1


def test_the_node_of_another_fix_counts():
    unblocker = build_unblocker(*NODES, *app("web", "a", cpu="6"))
    assert unblocker.propose([Unavailability((0,))]).like == "a"
    assert unblocker.propose([Unavailability((0,))], added=["a"]) is None


@pytest.mark.parametrize(("is_zonal", "remedy"), [(False, Remedy.VOLUME_NODE), (True, Remedy.FAILED_VOLUME_ZONE)])
def test_a_volume_gets_a_node_in_its_zone_unless_that_has_failed(is_zonal, remedy):
    unblocker = build_unblocker(*NODES, *unequal.zonal_store("y"), disruption=NodeDisruption.FAILURE)
    proposal = unblocker.propose([Unavailability((1,), is_zonal)])
    assert (proposal.remedy, proposal.like) == (remedy, "" if is_zonal else "b")
    assert ("out-of-service" in proposal.remains) != is_zonal


def test_a_pod_without_a_volume_gets_a_node_outside_the_failed_zone():
    unblocker = build_unblocker(NODES[1], *app("web", "b"))
    assert unblocker.propose([Unavailability((0,), is_zonal=True)]).remedy is Remedy.FAILED_ZONE


def in_zones(operator, *zones):
    terms = [{"matchExpressions": [{"key": k8s.ZONE, "operator": operator, "values": list(zones)}]}]
    required = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": terms}}
    return {"affinity": {"nodeAffinity": required}}


@pytest.mark.parametrize(
    ("pod_spec", "remedy"),
    [
        ({"nodeSelector": {k8s.ZONE: "x"}}, Remedy.ONE_ZONE),
        (in_zones("In", "x"), Remedy.ONE_ZONE),
        (in_zones("In", "x", "empty"), Remedy.FAILED_ZONE),
        (in_zones("NotIn", "y", "z"), Remedy.FAILED_ZONE),
    ],
)
def test_a_node_in_another_zone_is_proposed_only_if_the_pod_would_select_it(pod_spec, remedy):
    unblocker = build_unblocker(*NODES, *k8s.running(k8s.deployment("shop/web", pod_spec=pod_spec), ["a"]))
    assert unblocker.propose([Unavailability((0,), is_zonal=True)]).remedy is remedy


def test_nodes_that_do_not_help_are_taken_back():
    """The old pod stays Terminating on the failed node, and keeps its replacement out of that zone."""
    web = app("web", "abc", pod_spec={"affinity": k8s.anti_affinity("web", k8s.ZONE)})
    proposal = propose(*NODES, *web)
    assert list_steps(proposal) == [(Remedy.NO_NODE_HELPS, "", 1)]
    assert (proposal.blocker, proposal.remains) == ("blocked by anti-affinity", "")
    assert propose(*NODES, *web, disruption=NodeDisruption.DRAIN).like == "a"


def test_workloads_that_share_a_listed_decision_do_not_count_against_its_limit(monkeypatch):
    monkeypatch.setattr(unblock, "MAX_DECISIONS", 1)
    objects = [*NODES]
    for name in ("api", "web"):
        objects += app(name, "abc", cpu="100m", pod_spec={"affinity": k8s.anti_affinity(name, k8s.ZONE)})
    proposal = propose(*objects)
    assert list_steps(proposal) == [(Remedy.NO_NODE_HELPS, "", 1)]
    assert ("the same holds for" in proposal.blocker, proposal.remains) == (True, "")


def test_a_cleared_failure_is_not_tried_again_while_its_nodes_stay(monkeypatch):
    monkeypatch.setattr(unblock, "MAX_TRIALS", 3)
    web, batch = app("web", "abc", cpu="100m", pod_spec=spread("web")), app("batch", "a", cpu="6")
    proposal = propose(*NODES, *web, *batch, failures=[(1,), (0,)])
    assert ([step.remedy for step in proposal.steps], proposal.remains) == ([Remedy.HONOR_TAINTS, Remedy.ADD_NODE], "")


def test_failures_beyond_the_budget_are_counted(monkeypatch):
    monkeypatch.setattr(unblock, "MAX_TRIALS", 2)
    web = app("web", "abc", pod_spec={"affinity": k8s.anti_affinity("web")})
    proposal = propose(*NODES, *web, failures=[(0,), (1,), (2,)], disruption=NodeDisruption.DRAIN)
    assert (proposal.like, proposal.remains) == ("c", "2 other node failures may need more")


def test_placeholder_pods_get_no_node():
    spare = app("spare", "a", cpu="6", pod_spec={"priority": -1, "priorityClassName": "spare"})
    assert propose(*NODES, k8s.priority_class("spare", -1), *spare) is None


@pytest.mark.parametrize(("limit", "needed"), [("100", None), ("12", "20 CPU")])
def test_an_autoscaled_pool_needs_no_fix_until_it_reaches_its_limit(limit, needed):
    nodes = [node_pools.karpenter_node(name) for name in "abc"]
    pool = node_pools.node_pool(limits={"cpu": limit})
    proposal = propose(*nodes, pool, *app("web", "abc", cpu="3"), failures=[(0, 1)])
    assert (proposal and (proposal.remedy, proposal.changes[0].new)) == (needed and (Remedy.POOL_SIZE, needed))


def test_capacity_for_a_failure_does_not_count_on_the_repair_of_a_fixed_pool():
    nodes = [node_pools.eks_node(name, "apps", {}, cpu=cpu) for name, cpu in zip("ab", "42", strict=True)]
    objects = [*nodes, *app("web", "ab", cpu="1500m")]
    assert propose(*objects) is None
    assert list_steps(propose(*objects, awaits_repair=False)) == [(Remedy.ADD_NODE, "a", 1)]


def test_the_plan_of_size_is_named_only_if_it_passes_the_trial():
    objects = [*NODES, *app("web", "aab", cpu="4")]
    for planned, named in [("aa", [("a", 2)]), ("c", [("a", 1), ("b", 1)])]:
        proposal = propose(*objects, failures=[(0, 1)], sizer=planned.__iter__)
        assert [(step.like, step.times) for step in proposal.steps] == named


def test_pods_that_are_pending_today_take_new_nodes_first():
    objects = [*NODES, *app("web", "a", cpu="6")]
    assert list_steps(propose(*objects)) == [(Remedy.ADD_NODE, "a", 1)]
    assert list_steps(propose(*objects, k8s.pod("shop/waiting", cpu="7"))) == [(Remedy.ADD_NODE, "a", 2)]


def test_a_node_in_a_failed_zone_does_not_help_against_that_failure():
    nodes = [k8s.node("a", cpu="4", zone="x"), k8s.node("b", cpu="5", zone="y")]
    unblocker = build_unblocker(*nodes, *app("web", "ab", cpu="3"))
    proposal = unblocker.propose([Unavailability((1,), is_zonal=True), Unavailability((0,), is_zonal=True)])
    assert [(step.like, step.times) for step in proposal.steps] == [("a", 1), ("b", 1)]


def test_explain_counts_the_nodes_for_all_pods_of_its_workload_and_no_other():
    web, batch = k8s.deployment("shop/web", 3, cpu="6"), k8s.deployment("shop/batch", 2, cpu="20")
    assert list_steps(gxsim.explain([*NODES, web, batch], "web").fix) == [(Remedy.ADD_NODE, "a", 2)]


def test_explain_offers_a_setting_before_a_node():
    tainted = k8s.node("d", cpu="4", zone="w")
    tainted["spec"] = {"taints": [{"key": "dedicated", "effect": "NoSchedule"}]}
    web = k8s.deployment("shop/web", 4, cpu="100m", pod_spec=spread("web"))
    assert list_steps(gxsim.explain([*NODES, tainted, web], "web").fix) == [(Remedy.HONOR_TAINTS, "", 1)]


@pytest.mark.parametrize(("limit", "value"), [("MAX_TRIALS", 4), ("MAX_SHARED_MOVES", 4 * 6)])
def test_a_workload_beyond_the_shared_budget_gets_a_first_step_that_says_so(monkeypatch, limit, value):
    monkeypatch.setattr(unblock, limit, value)
    unblocker = build_unblocker(*NODES, *app("web", "aaaabb", cpu="2"))
    after = simulate_rescheduling(unblocker.state, (0, 1), unblocker.profile)
    cause = Unschedulable.of_pod(after.state, after.pending[0].pod, after.pending[0].fit_error, (0, 1))
    workloads = WorkloadUnblocker(unblocker)
    first, second = workloads.propose(cause), workloads.propose(cause)
    assert (first.times, first.remains) == (2, unblock.MAY_OVERBUY)
    assert (second.times, second.remains) == (1, unblock.UNCHECKED)


@pytest.mark.slow
def test_the_chooser_and_the_planner_add_as_many_nodes_as_the_loop():
    objects = k8s.snapshot(*NODES, *app("web", "aab", cpu="4"), k8s.service("shop/web"))
    result = gxsim.lose(objects, ["a", "b"])
    assert result.tables["advice"].columns["options"][0].startswith("--with node=a --with node=b")
    assert "Add a node like a and a node like b" in result.tables["root_causes"].columns["remedy"][0]


def test_nothing_is_rescheduled_for_a_failure_without_pending_pods(monkeypatch):
    objects = k8s.snapshot(*NODES, *app("web", "ab"), k8s.service("shop/web"))
    monkeypatch.setattr(unblock, "CopyMarket", None)
    assert gxsim.lose(objects, "a", advise=False).propose_for_pending() is None


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(6))
def test_the_nodes_for_a_drain_let_all_its_pods_move(seed):
    workers = unequal.unequal_workers(random.Random(seed))
    cores = {node["metadata"]["name"]: int(node["status"]["allocatable"]["cpu"]) for node in workers}
    objects = [*workers, *app("web", [name for name in cores for _ in range(cores[name] // 2)], cpu="1800m")]

    def list_remedies(*added):
        plan = gxsim.drain(k8s.snapshot(*objects, *added), ["w0", "w1"], with_range=False, advise=False)
        return {obstacle.remedy for obstacle in plan.obstacles.records()}

    [proposal] = list_remedies()
    models = [step.like for step in proposal.steps for _ in range(step.times)]
    added = [k8s.node(f"new{number}", cpu=str(cores[like])) for number, like in enumerate(models)]
    assert not list_remedies(*added)
    assert list_remedies(*added[:-1])


def test_fixes_for_one_namespace_agree_on_its_quotas():
    def raising(quota, **limits):
        amounts = {resource: Quantity(Fraction(amount)) for resource, amount in limits.items()}
        return Proposal(Remedy.RAISE_QUOTA, details={"limits": ""}, quota_limits={quota: amounts})

    fixes = [raising("shop/q", pods=4, cpu=6), raising("shop/q", pods=9, cpu=2), raising("blog/q", pods=20)]
    texts = [str(raise_quota_for_all(fix, fixes)) for fix in fixes]
    assert texts[0] == texts[1] == "Raise the ResourceQuota shop/q to at least cpu=6 and pods=9"
    assert texts[2] == "Raise the ResourceQuota blog/q to at least pods=20"
    other = Proposal(Remedy.SECOND_NODE, "shop/web")
    assert raise_quota_for_all(other, fixes) is other


def test_the_nodes_for_an_earlier_failure_stay_if_the_trials_run_out(monkeypatch):
    monkeypatch.setattr(unblock, "MAX_TRIALS", 3)
    proposal = propose(*NODES, *app("web", "aab", cpu="4"), failures=[(0,), (0, 1)])
    assert (proposal.new_nodes, proposal.is_complete) == (["a"], False)


@pytest.mark.parametrize(("are_assumed", "new_nodes"), [(False, ("a", "a")), (True, ())])
def test_the_nodes_for_the_victims_of_a_preemption_are_counted_unless_nodes_are_assumed(are_assumed, new_nodes):
    case = resolve_case([*NODES, k8s.deployment("shop/web", 3, cpu="6")])
    if are_assumed:
        nodes = tuple(replace(node, source=assumed_nodes.SOURCE) for node in case.cluster.nodes)
        case = replace(case, cluster=replace(case.cluster, nodes=nodes))
    state = SimulationStart(case).state
    lacking = [row for row, owner in enumerate(state.owners) if owner.kind == "Deployment"]
    shared = SharedUnblocker(Unblocker(state, case.model, case.profile), lacking)
    cause = Preempted("shop/web", Preemptor(ObjectRef("Deployment", "shop", "api")))
    assert shared.propose_for_preemption(cause) == propose_for_preemption(cause._replace(new_nodes=new_nodes))
