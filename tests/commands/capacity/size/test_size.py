"""``gxsim size``: its results compared with an exhaustive search, ``place`` and ``whatif``, and its output."""

import functools
import itertools
import json
import math
import os
import shlex

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.capacity.sizing import mix_search, node_removal_search
from gxsim.analysis.capacity.sizing.repacking import unbind_movable_pods
from gxsim.analysis.fit.buying import buyer
from gxsim.analysis.fit.buying.offers import _list_existing_shapes
from gxsim.analysis.fit.packing import kinds
from gxsim.cli import app
from gxsim.kube.scheduler import Framework
from gxsim.util.progress import watch_steps
from tests.support import builders
from tests.support.answers import advice
from tests.support.cases.capacity import FOUR, HOST, QUOTA, RULES, ZONE, constrained_deployment, write_apps
from tests.support.cases.remediation import deployment, running, write
from tests.support.sampling import examples

EXAMPLES = int(os.environ.get("GXSIM_SIZE_EXAMPLES", examples(25)))
WORKLOADS = st.lists(st.tuples(st.integers(1, 2), st.integers(1, 3), st.sampled_from(RULES)), min_size=2, max_size=3)


@pytest.fixture
def asked():
    def ask(file, words):
        result = CliRunner().invoke(app, ["size", "-f", str(file), *shlex.split(words)])
        if isinstance(result.exception, gxsim.ScenarioError):
            return 2, str(result.exception)
        return result.exit_code, " ".join(result.output.split())

    return ask


def added(answer):
    return {(row["shape"], row["zone"]): row["nodes"] for row in answer.rows_of("scheduler")}


@pytest.mark.parametrize(("requests", "shapes"), [({}, ["like=b"]), ({"example.com/fpga": 1}, ["like=a", "like=b"])])
def test_only_a_requested_resource_makes_another_shape(requests, shapes):
    amounts = {"cpu": "4", "memory": "8Gi", "pods": "110"}
    nodes = [
        {"apiVersion": "v1", "kind": "Node", "metadata": {"name": name}, "status": {"allocatable": amounts | extra}}
        for name, extra in (("a", {"example.com/fpga": "1"}), ("b", {}))
    ]
    spec = {"containers": [{"name": "app", "image": "app", "resources": {"limits": requests}}]}
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "app"}, "spec": spec}
    assert _list_existing_shapes(gxsim.cluster(*nodes, pod).case.cluster) == shapes


def fits_somehow(case):
    """Whether the filters of the scheduler let all pods in, in any order and on any nodes."""
    seen = set()

    def search(state):
        framework, pods = Framework(state, case.profile), state.pending_pods()
        for pod in {int(state.pod_owner[pod]): pod for pod in pods}.values():
            for node in framework.feasible(pod).nonzero()[0].tolist():
                places = [*zip(state.pod_owner.tolist(), state.pod_node.tolist(), strict=True)]
                places[pod] = places[pod][0], node
                if (key := tuple(sorted(places))) not in seen:
                    seen.add(key)
                    Framework(after := state.copy(), case.profile).bind(pod, node)
                    if search(after):
                        return True
        return not pods

    return search(unbind_movable_pods(case))


def exhaustive_and_found(folder, workloads, lost):
    """The least cost by ``fits_somehow``, also with *lost* nodes less; those of the plans of ``size``; its bound."""
    file = write_apps(
        folder, *(constrained_deployment(name, *one) for name, one in zip("abc", workloads, strict=False))
    )
    shapes = {"cpu=3,memory=8Gi,zone=a,volumes=1,name=small": 3, "cpu=5,memory=8Gi,zone=b,volumes=2,name=large": 4}
    costs = {counts: 3 * counts[0] + 4 * counts[1] for counts in itertools.product(range(3), repeat=2)}

    @functools.cache
    def fits(counts):
        nodes = [f"{shape},count={count}" for shape, count in zip(shapes, counts, strict=True) if count]
        return bool(nodes) and fits_somehow(gxsim.load(file, nodes))

    def is_enough(small, large):
        return all(
            fits(left) for left in ((small - lost, large), (small, large - lost), (small, large)) if min(left) >= 0
        )

    least = next((costs[counts] for counts in sorted(costs, key=costs.get) if is_enough(*counts)), math.inf)
    answer = gxsim.size(
        file, [f"{shape},price={price},max=2" for shape, price in shapes.items()], survive=f"node={lost}"
    )
    plans = {plan: [row for row in answer.mixes.rows() if row["plan"] == plan] for plan in ("scheduler", "packing")}
    if answer.passed:
        assert gxsim.place(file, [row["option"].split()[1] for row in plans["scheduler"]]).waiting == 0
    return (
        least,
        *(sum(row["cost_per_month"] for row in rows) / 730 or math.inf for rows in plans.values()),
        answer.bound,
    )


@pytest.mark.slow
@settings(max_examples=EXAMPLES)
@given(WORKLOADS)
def test_the_best_packing_is_that_of_an_exhaustive_search(tmp_path_factory, workloads):
    least, scheduled, packed, bound = exhaustive_and_found(tmp_path_factory.mktemp("size"), workloads, 0)
    assert (bound, min(scheduled, packed)) == pytest.approx((least, least))


@pytest.mark.slow
@settings(max_examples=EXAMPLES // 3)
@given(WORKLOADS)
def test_the_best_packing_with_one_node_less_is_that_of_an_exhaustive_search(tmp_path_factory, workloads):
    least, scheduled, packed, bound = exhaustive_and_found(tmp_path_factory.mktemp("size"), workloads, 1)
    least = min(least, scheduled)  # a pod runs on when the one that it has to be near is lost
    if any("spread" in rule for *_, rule in workloads):  # for which no packing is sought
        assert bound <= least + 1e-6
    else:
        assert (bound, min(scheduled, packed)) == pytest.approx((least, least))


def test_the_cheapest_mix_is_proven_and_has_a_runner_up(tmp_path):
    shapes = ["cpu=8,memory=32Gi,price=0.38", "cpu=16,memory=64Gi,price=0.64"]
    answer = gxsim.size(write_apps(tmp_path, constrained_deployment("web", 20, 2)), shapes)
    assert (added(answer), answer.is_proven) == ({("cpu=16", ""): 2, ("cpu=8", ""): 1}, True)
    assert (answer.cost_of("scheduler"), answer.cost_of("next best")) == pytest.approx((1.66, 1.78))


def test_where_the_scheduler_needs_more_than_a_packing_both_are_said(tmp_path):
    answer = gxsim.size(
        write_apps(tmp_path, constrained_deployment("a", 4, 1), constrained_deployment("b", 1, 4)), FOUR
    )
    assert {row["plan"]: row["nodes"] for row in answer.mixes.rows()} == {"scheduler": 5, "packing": 2, "preemption": 2}
    assert (answer.bound, answer.is_proven) == (2, False)


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("options", "nodes"),
    [
        ({}, 3),
        ({"survive": "node"}, 4),
        ({"survive": "node=2"}, 5),
        ({"survive": "zone"}, 5),
        ({"growth": "50%"}, 5),
        ({"scale": "web=4"}, 1),
        ({"max_replicas": True}, 6),
    ],
)
def test_losses_and_growth_take_nodes(tmp_path, options, nodes):
    target = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}
    scaler = {"apiVersion": "autoscaling/v2", "kind": "HorizontalPodAutoscaler", "metadata": {"name": "web"}}
    file = write_apps(
        tmp_path, constrained_deployment("web", 12, 1), scaler | {"spec": {"maxReplicas": 24, "scaleTargetRef": target}}
    )
    answer = gxsim.size(file, FOUR, **options)
    assert (sum(answer.mixes.columns["nodes"]), answer.bound) == (nodes, nodes)


def test_daemon_sets_take_their_part_of_each_node(tmp_path):
    agent = constrained_deployment("agent", 1, 1) | {"kind": "DaemonSet"}
    del agent["spec"]["replicas"]
    assert gxsim.size(write_apps(tmp_path, agent, constrained_deployment("web", 12, 1)), FOUR).mixes.columns[
        "nodes"
    ] == [4]


@pytest.mark.slow
def test_nodes_of_the_input_stay_or_can_go(tmp_path):
    case = gxsim.load(write_apps(tmp_path, constrained_deployment("web", 6, 1)), f"{FOUR},count=5,price=0.1EUR")
    fewer = gxsim.size(case)
    assert (fewer.mixes.columns["shape"], fewer.cost_of("remove")) == (["node-4", "node-3"], pytest.approx(0.2))
    assert gxsim.whatif(case, remove_node=fewer.mixes.columns["shape"]).after.waiting == 0
    assert added(gxsim.size(case, scale="web=22")) == {("like node-0", ""): 1}
    assert added(gxsim.size(case, "cpu=8,memory=32Gi", new_nodes=True)) == {("cpu=8", ""): 2}


def uneven_nodes(folder):
    """Seven nodes; three hold the pods, but after a loss a large pod finds no room among the small ones."""
    return gxsim.load(
        write_apps(folder, constrained_deployment("a", 9, 1), constrained_deployment("b", 1, 3)), f"{FOUR},count=7"
    )


@pytest.mark.slow
def test_a_packing_frees_more_nodes_than_the_scheduler_does(tmp_path):
    answer = gxsim.size(uneven_nodes(tmp_path))
    gone = {row["shape"] for row in answer.rows_of("remove if packed")}
    assert (len(gone), answer.most_saved) == (3, 3)
    assert len(answer.rows_of("remove")) < 3


@pytest.mark.slow
def test_ctrl_c_keeps_the_nodes_that_can_go_so_far(tmp_path, monkeypatch):
    delete_node = node_removal_search._delete_node

    def only_once(state, *rest):
        if not state.node_exists.all():
            raise KeyboardInterrupt
        return delete_node(state, *rest)

    monkeypatch.setattr(node_removal_search, "_delete_node", only_once)
    answer = gxsim.size(uneven_nodes(tmp_path))
    assert (answer.is_interrupted, answer.mixes.columns["plan"]) == (True, ["remove"])


@pytest.mark.slow
def test_many_nodes_are_found_to_the_finest_share_and_packed_by_patterns(tmp_path, monkeypatch):
    for module, limit in ((kinds, "MAX_GREEDY_PODS"), (mix_search, "MAX_GREEDY_PODS"), (mix_search, "MAX_TRIAL_PODS")):
        monkeypatch.setattr(module, limit, 0)  # as for some thousand pods
    monkeypatch.setattr(buyer, "PRECISION", 0.05)
    cpus = enumerate(["700m", "1900m", "1100m", "2300m", "1300m"] * 3)
    file = write_apps(
        tmp_path,
        constrained_deployment("apart", 9, 1, "apart"),
        *(constrained_deployment(f"w{n}", 8, cpu) for n, cpu in cpus),
    )
    answer = gxsim.size(file, FOUR)
    nodes = {row["plan"]: row["nodes"] for row in answer.mixes.rows()}
    assert answer.bound <= nodes["packing"] <= answer.bound + 1
    assert gxsim.place(file, f"{FOUR},count={nodes['scheduler']}").waiting == 0
    assert gxsim.place(file, f"{FOUR},count={int(0.95 * nodes['scheduler'])}").waiting


def test_ctrl_c_keeps_the_mix_so_far_whose_gap_was_shown(tmp_path, monkeypatch):
    shown = []

    def stop(*_):
        shown.append(current().subject)
        raise KeyboardInterrupt

    monkeypatch.setattr(mix_search, "find_resilient_packing", stop)
    with watch_steps() as current:
        answer = gxsim.size(
            write_apps(tmp_path, constrained_deployment("a", 4, 1), constrained_deployment("b", 1, 4)), FOUR
        )
    assert (answer.is_interrupted, answer.mixes.columns["nodes"], shown) == (True, [5], ["node mixes, gap 60.0%"])


@pytest.mark.slow
def test_a_pod_that_is_pending_for_good_in_a_snapshot_needs_no_node(tmp_path):
    spec = {"containers": [{"name": "a", "image": "a"}], "nodeSelector": {"pool": "gone"}}
    stuck = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "stuck", "namespace": "shop", "uid": "1"}}
    file = write(
        tmp_path / "c.json", [*running([deployment()]), stuck | {"spec": spec, "status": {"phase": "Pending"}}]
    )
    for answer in (gxsim.size(file), gxsim.size(file, FOUR, new_nodes=True)):
        assert answer.passed
        assert answer.unplaceable == ("shop/stuck",)


@pytest.mark.slow
def test_a_pod_that_names_its_node_keeps_that_one_and_no_other(tmp_path):
    pinned = constrained_deployment("pinned", 1, 1)
    pinned["spec"]["template"]["spec"]["nodeSelector"] = {HOST: "n-3"}
    answer = gxsim.size(
        write_apps(tmp_path, pinned, constrained_deployment("a", 2, 1)), node_shapes=f"{FOUR},count=4,name=n"
    )
    assert (len(answer.rows_of("remove")), answer.is_proven, len(answer.waiting_pods)) == (2, True, 1)
    assert "n-3" not in answer.mixes.columns["shape"]


@pytest.mark.slow
def test_a_network_disk_outlives_its_node_and_needs_another_in_its_zone(tmp_path):
    database = constrained_deployment("db", 2, 1, "zones apart") | {"kind": "StatefulSet"}
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    database["spec"] |= {"serviceName": "db", "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": claim}]}
    file, shapes = write_apps(tmp_path, database), [f"{FOUR},zone={zone},name={zone}" for zone in "ab"]
    answer = gxsim.size(file, node_shapes=[f"{shape},count=1" for shape in shapes], survive="node")
    assert sorted((row["zone"], row["nodes"]) for row in answer.rows_of("scheduler")) == [("a", 1), ("b", 1)]
    assert not answer.waiting_pods


@pytest.mark.slow
def test_many_cheap_nodes_go_where_that_saves_more_than_a_dear_one(tmp_path):
    shapes = ["cpu=16,memory=64Gi,price=1,count=2,name=big", f"{FOUR},price=0.6,count=5,name=small"]
    answer = gxsim.size(write_apps(tmp_path, constrained_deployment("a", 12, 1)), node_shapes=shapes)
    assert (answer.cost_of("remove"), answer.is_proven) == (pytest.approx(3), True)


def test_an_own_price_without_a_currency_compares_with_list_prices(tmp_path):
    answer = gxsim.size(
        write_apps(tmp_path, constrained_deployment("a", 12, 1)), ["m6i.xlarge,price=0.1", "m6i.4xlarge"]
    )
    assert [(row["nodes"], row["cost_per_month"], row["currency"]) for row in answer.rows_of("scheduler")] == [
        (4, 292, "USD")
    ]
    assert "prices without a currency" in {note.subject for note in answer.notes}


def test_nodes_with_data_in_a_host_path_stay(tmp_path):
    own = constrained_deployment("a", 3, 1)
    spec = own["spec"]["template"]["spec"]
    spec["volumes"] = [{"name": "data", "hostPath": {"path": "/data"}}]
    spec["containers"][0]["volumeMounts"] = [{"name": "data", "mountPath": "/data"}]
    answer = gxsim.size(write_apps(tmp_path, own), node_shapes=f"{FOUR},count=3")
    assert (len(answer.mixes), answer.is_proven, "/data" in answer.removal.refusal) == (0, False, True)


def test_a_node_stays_whose_pod_a_lowered_quota_would_refuse(tmp_path):
    (tmp_path / "quota.json").write_text(json.dumps(QUOTA | {"spec": {"hard": {"pods": "2"}}}))
    running = gxsim.cluster(write_apps(tmp_path, constrained_deployment("a", 3, 1)), node_shapes=f"{FOUR},count=3")
    answer = running.apply(tmp_path / "quota.json").size().answer
    assert (answer.rows_of("remove"), "exceeded quota" in answer.removal.refusal) == ([], True)


@pytest.mark.slow
def test_plans_by_requests_name_the_node_whose_pods_use_more_memory_than_it_has(tmp_path):
    usage = [{"namespace": "default", "workload": "a", "source": "test", "cpu": "100m", "memory": "10Gi"}]
    model = {"apiVersion": "gxsim/v1alpha1", "kind": "Model", "metadata": {"name": "m"}, "spec": {"usage": usage}}
    (tmp_path / "model.json").write_text(json.dumps(model))
    case = gxsim.load(
        [write_apps(tmp_path, constrained_deployment("a", 3, 1)), tmp_path / "model.json"], f"{FOUR},count=3"
    )
    assert gxsim.size(case).rows_of("remove") == []
    assert gxsim.size(case, FOUR, new_nodes=True).addition.counts == (3,)  # fewer would be worse than today
    without_nodes = [write_apps(tmp_path, constrained_deployment("a", 3, 1)), tmp_path / "model.json"]
    assert gxsim.size(without_nodes, FOUR).overuse[1:3] == ("memory", 30 / 16)
    assert gxsim.optimise(case).overuse[1:3] == ("memory", 20 / 16)


def test_the_disk_that_a_shape_is_taken_to_have_is_named_where_pods_request_some(tmp_path):
    own = constrained_deployment("a", 2, 1)
    own["spec"]["template"]["spec"]["containers"][0]["resources"]["requests"]["ephemeral-storage"] = "60Gi"
    assert "disks of new nodes" in {note.subject for note in gxsim.size(write_apps(tmp_path, own), FOUR).notes}


def test_the_architecture_in_a_file_of_shapes_counts(tmp_path):
    web = constrained_deployment("web", 1, 1)
    web["spec"]["template"]["spec"]["nodeSelector"] = {"kubernetes.io/arch": "amd64"}
    headings = "type,arch,allocatable_cpu_milli,allocatable_memory_mib,price_per_hour"
    (tmp_path / "own.csv").write_text(f"{headings}\ncheap,arm64,4000,8192,1\ndear,amd64,4000,8192,2\n")
    assert gxsim.size(write_apps(tmp_path, web), shapes_file=tmp_path / "own.csv").mixes.columns["shape"][0] == "dear"


def test_shapes_come_from_a_file_too(tmp_path):
    (tmp_path / "own.csv").write_text(
        "type;allocatable_cpu_milli;allocatable_memory_mib;price_per_hour\r\nS;4000;8192;0,5\r\n"
    )
    answer = gxsim.size(write_apps(tmp_path, constrained_deployment("web", 6, 1)), shapes_file=tmp_path / "own.csv")
    assert (added(answer), answer.cost_of("scheduler")) == ({("S", ""): 2}, 1.0)


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("objects", "words", "code", "said"),
    [
        (
            [constrained_deployment("web", 4, 1, "zones apart")],
            FOUR,
            1,
            "because of anti-affinity",
        ),
        ([constrained_deployment("web", 4, 1, "zone a")], FOUR, 1, f"label:{ZONE}=a"),
        ([constrained_deployment("web", 4, 1, "zone a")], f"{FOUR},label:{ZONE}=a", 0, "1 node of cpu=4"),
        ([constrained_deployment("web", 9, 1), QUOTA], FOUR, 1, "rejects 5 pods"),
        (
            [constrained_deployment("web", 6, 1, "host spread")],
            f"{FOUR} --survive node",
            0,
            "to survive a node failure",
        ),
        ([], FOUR, 2, "the input has no pods"),
        ([constrained_deployment("web", 1, 1)], "m6i.xlarg", 2, "did you mean 'm6i.xlarge'"),
        ([constrained_deployment("web", 1, 1)], f"{FOUR} --survive rack", 2, "expected node, node=2"),
    ],
)
def test_what_cannot_be_is_named(asked, tmp_path, objects, words, code, said):
    result = asked(write_apps(tmp_path, *objects), f"--shape {words}")
    assert (result[0], said in result[1]) == (code, True), result


def with_one_disk(folder, replicas, cpu):
    claim = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data"}}
    claim["spec"] = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    db = constrained_deployment("db", replicas, cpu)
    db["spec"]["template"]["spec"]["volumes"] = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
    return write_apps(folder, claim, db)


@pytest.mark.slow_variations
@pytest.mark.parametrize("present", ["", f"--node-shape {FOUR},count=2", f"--node-shape {FOUR},count=6"])
def test_pods_that_cannot_attach_their_disk_come_first_and_fail_the_plan(tmp_path, asked, present):
    code, text = asked(with_one_disk(tmp_path, 1, 3), f"--shape {FOUR} --scale db=4 {present} -q")
    assert (code, text.startswith("DEGRADED 3 pods of default/db")) == (1, True)


@pytest.mark.parametrize(("max_cpu", "passed"), [("2", True), ("500m", False)])
def test_a_plan_fails_if_admission_rejects_pods(tmp_path, max_cpu, passed):
    limits = [{"type": "Container", "max": {"cpu": max_cpu}}]
    limit_range = builders.resource("LimitRange", "default/limits", spec={"limits": limits})
    apps = write_apps(tmp_path, limit_range, builders.deployment("default/web", 2, cpu="1"), builders.pod("other/tool"))
    answer = gxsim.size(apps, FOUR)
    assert (answer.state is not None, answer.passed) == (True, passed)


def test_pods_that_share_a_disk_on_one_node_pass(tmp_path):
    assert gxsim.size(with_one_disk(tmp_path, 3, 1), FOUR).passed


@pytest.mark.slow
def test_a_lowered_quota_keeps_only_the_nodes_of_its_pods_where_no_removal_is_played(tmp_path, monkeypatch):
    monkeypatch.setattr(node_removal_search, "DRAIN_WORK", 0)
    running = gxsim.cluster(write_apps(tmp_path, constrained_deployment("a", 3, 1)), node_shapes=f"{FOUR},count=4")
    for pods, removed in (("2", 1), ("3", 2)):
        (quota := tmp_path / f"{pods}.json").write_text(json.dumps(QUOTA | {"spec": {"hard": {"pods": pods}}}))
        answer = running.apply(quota).size().answer
        assert (len(answer.rows_of("remove")), "exceeded quota" in answer.removal.refusal) == (removed, pods == "2")


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("words", "is_named"),
    [
        ("size --grow 30%", True),
        ("size --grow default=30%", True),
        ("size --grow 30% --grow db=30%", False),
        ("size --grow web=30%", False),
        ("whatif --grow 30%", True),
        ("size --growth 30%", False),
    ],
)
def test_workloads_that_do_not_grow_are_named(tmp_path, words, is_named):
    file = write_apps(
        tmp_path, constrained_deployment("web", 1, 1), constrained_deployment("db", 1, 1) | {"kind": "StatefulSet"}
    )
    text = CliRunner().invoke(app, [*words.split(), "-f", str(file), "--node-shape", f"{FOUR},count=2"]).output
    assert text
    assert ("growth skips StatefulSet default/db" in " ".join(text.split())) == is_named


def test_shapes_that_differ_have_different_names_in_different_zones(tmp_path):
    shapes = [f"{FOUR},zone=a,max=1", "cpu=4,memory=32Gi,zone=b,max=1"]
    answer = gxsim.size(write_apps(tmp_path, constrained_deployment("web", 2, 3)), shapes)
    assert answer.mixes.columns["shape"] == ["cpu=4,memory=16Gi", "cpu=4,memory=32Gi"]


def test_the_place_of_a_daemon_set_in_the_manifests_does_not_matter(tmp_path):
    agent = constrained_deployment("agent", 1, 1) | {"kind": "DaemonSet"}
    del agent["spec"]["replicas"]
    pods = [
        constrained_deployment("large", 1, 3),
        constrained_deployment("small", 4, 1),
        constrained_deployment("late", 1, 2),
    ]
    last, first = (gxsim.size(write_apps(tmp_path, *order), FOUR) for order in ([*pods, agent], [agent, *pods]))
    assert [*last.mixes.rows()] == [*first.mixes.rows()]
    assert last.state.pod_names == first.state.pod_names


@pytest.mark.slow
def test_a_spread_that_counts_a_lost_zone_is_named_with_what_to_change(tmp_path):
    file = write_apps(tmp_path, constrained_deployment("web", 3, 1, "spread"))
    answer = gxsim.size(file, f"{FOUR},max=1", survive="zone")
    assert (answer.passed, "nodeTaintsPolicy: Honor" in advice(answer)[0]) == (False, True)


def test_whatif_in_python_names_the_workloads_that_do_not_grow(tmp_path):
    file = write_apps(
        tmp_path, constrained_deployment("web", 1, 1), constrained_deployment("db", 1, 1) | {"kind": "StatefulSet"}
    )
    answer = gxsim.whatif(file, f"{FOUR},count=2", grow="30%")
    assert "growth skips StatefulSet default/db" in [note.subject for note in answer.notes]


@pytest.mark.slow_variations
@pytest.mark.parametrize("order", [*itertools.permutations(range(3))])
def test_a_pod_may_stand_before_the_pod_that_it_has_to_be_near(tmp_path, order):
    chain = [
        constrained_deployment("db", 1, 1),
        constrained_deployment("api", 1, 1, "near", "db"),
        constrained_deployment("web", 2, 1, "near", "api"),
    ]
    file = write_apps(tmp_path, *(chain[index] for index in order))
    assert not gxsim.place(file, f"{FOUR},count=3").state.pending_pods()
    assert added(gxsim.size(file, FOUR)) == {("cpu=4", ""): 1}


def test_a_pod_stays_pending_where_the_pod_that_it_has_to_be_near_leaves_no_room(tmp_path):
    file = write_apps(tmp_path, constrained_deployment("web", 3, 1, "near", "db"), constrained_deployment("db", 1, 2))
    assert len(gxsim.place(file, f"{FOUR},count=3").state.pending_pods()) == 1


def with_disk_in_zone_b(folder, zone_label, selected):
    """Nodes in the zones a and b, and a pod whose volume selects the labels of the second."""
    nodes = []
    for zone in "ab":
        labels = {key: "eu" if key.endswith("region") else zone for key in (zone_label, *selected)}
        metadata = {"name": f"in-{zone}", "labels": labels | {HOST: f"in-{zone}"}}
        status = {"allocatable": {"cpu": "4", "memory": "16Gi", "pods": "110"}}
        nodes.append({"apiVersion": "v1", "kind": "Node", "metadata": metadata, "status": status})
    terms = [{"matchExpressions": [{"key": key, "operator": "In", "values": [labels[key]]} for key in selected]}]
    both = {"accessModes": ["ReadWriteOnce"], "storageClassName": "disk"}
    disk = both | {"capacity": {"storage": "1Gi"}, "csi": {"driver": "ebs.csi.aws.com", "volumeHandle": "v"}}
    disk |= {"claimRef": {"name": "data", "namespace": "default"}}
    disk |= {"nodeAffinity": {"required": {"nodeSelectorTerms": terms}}}
    volume = {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "pv"}, "spec": disk}
    claim = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data"}}
    claim["spec"] = both | {"resources": {"requests": {"storage": "1Gi"}}, "volumeName": "pv"}
    db = constrained_deployment("db", 1, 1)
    db["spec"]["template"]["spec"]["volumes"] = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
    return write_apps(
        folder, *nodes, volume, claim | {"status": {"phase": "Bound"}}, db, constrained_deployment("web", 1, 1)
    )


FORMER_ZONE, FORMER_REGION = (f"failure-domain.beta.kubernetes.io/{name}" for name in ("zone", "region"))


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("zone_label", "selected"),
    [
        (ZONE, ["topology.ebs.csi.aws.com/zone"]),
        (ZONE, [ZONE, "topology.kubernetes.io/region"]),
        (FORMER_ZONE, [FORMER_ZONE, FORMER_REGION]),
    ],
)
@pytest.mark.parametrize(
    ("options", "shape"),
    [
        ({"new_nodes": True, "shapes": FOUR, "survive": "node=0"}, "cpu=4"),
        ({"survive": "node", "shapes": FOUR}, "cpu=4"),
        ({"new_nodes": True, "survive": "node=0"}, "like in-b"),
    ],
)
def test_new_nodes_reach_the_disks_of_their_zone(tmp_path, zone_label, selected, options, shape):
    answer = gxsim.size(with_disk_in_zone_b(tmp_path, zone_label, selected), **options)
    assert (answer.passed, added(answer)) == (True, {(shape, "b"): 1})


@pytest.mark.slow
def test_a_zone_by_its_former_label_is_lost_as_any_other(tmp_path):
    files = (with_disk_in_zone_b(tmp_path, label, [label]) for label in (ZONE, FORMER_ZONE))
    current, former = (added(gxsim.size(file, FOUR, survive="zone", scale="web=6")) for file in files)
    assert (current, sum(current.values())) == (former, 2)


@pytest.mark.slow
def test_pods_spread_over_new_nodes_by_the_former_zone_label(tmp_path):
    file = with_disk_in_zone_b(tmp_path, FORMER_ZONE, [FORMER_REGION])
    apart = json.dumps(constrained_deployment("apart", 2, 1, "zones apart")).replace(ZONE, FORMER_ZONE)
    (tmp_path / "apart.json").write_text(apart)
    answer = gxsim.size([file, tmp_path / "apart.json"], FOUR, new_nodes=True)
    assert added(answer) == {("cpu=4", "a"): 1, ("cpu=4", "b"): 1}


@pytest.mark.slow
def test_pods_of_a_growth_wait_for_new_nodes_and_preempt_none(tmp_path, asked):
    web, logs = constrained_deployment("web", 9, 1), constrained_deployment("logs", 1, "200m") | {"kind": "DaemonSet"}
    del logs["spec"]["replicas"]
    web["spec"]["template"]["spec"]["priorityClassName"] = "high"
    high = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": "high"}, "value": 1000}
    file = write_apps(tmp_path, high, logs, web)
    code, text = asked(file, f"--node-shape {FOUR},count=3 --growth 30%")
    assert (code, text.startswith("AT RISK For this growth, add 1 node ")) == (0, True)


@pytest.mark.slow
@pytest.mark.parametrize("nodes", [(), f"{FOUR},count=2"])
def test_a_small_growth_adds_one_replica_to_the_plan(tmp_path, nodes):
    file = write_apps(tmp_path, *(constrained_deployment(f"w{number}", 1, 1) for number in range(7)))
    assert len(gxsim.size(file, FOUR, node_shapes=nodes, grow="1%").state.bound_pods()) == 8


@pytest.mark.slow_variations
@pytest.mark.parametrize(("unavailable", "removed"), [(0, 0), (1, 2)])
def test_a_pdb_that_allows_no_eviction_keeps_its_nodes(tmp_path, unavailable, removed):
    web = constrained_deployment("web", 4, 1)
    spec = {"maxUnavailable": unavailable, "selector": web["spec"]["selector"]}
    budget = {"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": {"name": "keep"}, "spec": spec}
    answer = gxsim.size(write_apps(tmp_path, web, budget), node_shapes=f"{FOUR},count=4")
    assert len(answer.rows_of("remove")) == removed


def test_no_label_is_advised_for_pods_that_select_a_node_by_its_name(tmp_path):
    pinned = constrained_deployment("pinned", 5, 1)
    pinned["spec"]["template"]["spec"]["nodeSelector"] = {HOST: "old-0"}
    answer = gxsim.size(write_apps(tmp_path, pinned), f"{FOUR},max=3", node_shapes=f"{FOUR},name=old,count=2")
    (fix,) = advice(answer)
    assert (answer.passed, "old-0" in fix, "label:" in fix) == (False, True, False)


def with_disks(name, replicas):
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    objects = constrained_deployment(name, replicas, "500m") | {"kind": "StatefulSet"}
    objects["spec"]["volumeClaimTemplates"] = [{"metadata": {"name": "data"}, "spec": claim}]
    return objects


TWO_IN_EACH_ZONE = [f"{FOUR},count=2,zone={zone},name={zone}" for zone in "abc"]


@pytest.mark.slow
def test_disks_that_the_start_makes_keep_their_zones_in_the_best_packing(tmp_path):
    answer = gxsim.size(write_apps(tmp_path, with_disks("db", 3)), node_shapes=TWO_IN_EACH_ZONE)
    assert (answer.is_enough, len(answer.mixes), answer.is_proven) == (True, 0, True)


@pytest.mark.slow_variations
def test_disks_that_the_start_makes_keep_their_zones_on_new_nodes(tmp_path):
    answer = gxsim.size(write_apps(tmp_path, with_disks("db", 3)), FOUR, node_shapes=TWO_IN_EACH_ZONE, new_nodes=True)
    assert added(answer) == {("cpu=4", zone): 2 for zone in "abc"}  # Each disk has a spare node in its zone today.


@pytest.mark.slow
def test_no_packing_is_offered_that_moves_a_new_disk_to_another_zone(tmp_path):
    answer = gxsim.size(write_apps(tmp_path, with_disks("db", 3)), FOUR, survive=["node", "zone"])
    assert (answer.passed, answer.is_proven, answer.rows_of("packing")) == (True, False, [])


def test_a_number_is_no_failure_to_survive():
    with pytest.raises(gxsim.ScenarioError, match="expected node"):
        gxsim.size([constrained_deployment("web", 1, 1)], survive=0)


@pytest.mark.parametrize("is_stuck", [True, False])
def test_a_daemon_set_pod_that_is_pending_on_a_full_node_does_not_rule_out_every_plan(is_stuck):
    nodes = builders.snapshot(builders.node("a", cpu="2"), builders.node("b", cpu="3"))
    web = builders.running(builders.deployment("shop/web", cpu="1"), "aab" if is_stuck else "abb")
    *agents, agent = builders.running(builders.daemon_set("ops/agent", cpu="500m"), "ba")
    if is_stuck:
        term = {"matchFields": [{"key": "metadata.name", "operator": "In", "values": [agent["spec"].pop("nodeName")]}]}
        required = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}
        agent["spec"]["affinity"], agent["status"] = {"nodeAffinity": required}, {"phase": "Pending"}
    result = gxsim.size([*nodes, *web, *agents, agent], survive="node")
    assert sum(row["nodes"] for row in result.rows_of("scheduler")) == 1
    assert result.unplaceable == (("ops/agent",) if is_stuck else ())
