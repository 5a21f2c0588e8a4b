"""The trials that follow an answer of size or headroom, or a fix. These tests need no control plane."""

from dataclasses import replace
from pathlib import Path

import pytest

from tests.e2e.generator import (
    SUBJECT,
    ZONE,
    Action,
    Kind,
    NodeUsage,
    Question,
    Series,
    copy_node,
    generate_action,
    generate_cluster,
)
from tests.e2e.kubelets import HOSTNAME
from tests.e2e.prediction import run_gxsim_in_process
from tests.e2e.promise_trials import PATCH_COMMAND, PATCHES, ask_for_promise, read_advice, read_size, read_whatif
from tests.e2e.promises import Breach, Observation, Promise, find_broken_promises, list_warned, summarise_promises
from tests.e2e.scoring import Outcome
from tests.e2e.trial import SNAPSHOT, PromiseTrial, load_trial, predict_again, save_trial

RECORDED_CLUSTER = ["-f", Path(__file__).parent / "recordings" / "drain-preempts-bystander" / SNAPSHOT]
UNAFFECTED = Outcome(downtime_s={}, still_down=[], pending={})
BRIEF_OUTAGE = replace(UNAFFECTED, downtime_s={"web": 3.0})
PERMANENT_OUTAGE = replace(UNAFFECTED, downtime_s={"web": 30.0}, still_down=["web"])
TWO_PENDING, PREEMPTION = replace(UNAFFECTED, pending={"web": 2}), replace(UNAFFECTED, deleted={"batch": 1})
ALL_FIT, WARNED = Promise(all_pods_fit=True), Promise(all_pods_fit=True, may_be_pending=["web"])
USAGES = [
    NodeUsage("most-cpu", pods=4, free_milli=300, movable_milli=(700, 700, 700)),
    NodeUsage("largest-pod", pods=2, free_milli=1100, movable_milli=(1400,)),
    NodeUsage("most-pods", pods=20, free_milli=0),
    NodeUsage("single-replica", pods=2, free_milli=600, movable_milli=(200,), single_replicas=1),
]


@pytest.mark.parametrize(
    ("promise", "observation", "breaches"),
    [
        (ALL_FIT, Observation(outcome=BRIEF_OUTAGE), []),
        (ALL_FIT, Observation(outcome=TWO_PENDING), [Breach.PENDING]),
        (ALL_FIT, Observation(outcome=TWO_PENDING, pinned={"web": 2}), []),
        (ALL_FIT, Observation(outcome=TWO_PENDING, pinned={"web": 1}), [Breach.PENDING]),
        (WARNED, Observation(outcome=TWO_PENDING), []),
        (WARNED, Observation(outcome=replace(UNAFFECTED, pending={"web": 1, "api": 1})), [Breach.PENDING]),
        (Promise(more_replicas=3), Observation(outcome=UNAFFECTED, one_more=TWO_PENDING), []),
        (Promise(more_replicas=3), Observation(outcome=UNAFFECTED, one_more=PREEMPTION), []),
        (Promise(more_replicas=0), Observation(outcome=UNAFFECTED, one_more=UNAFFECTED), [Breach.TOO_LOW]),
        (Promise(more_replicas=3), Observation(outcome=TWO_PENDING, one_more=TWO_PENDING), [Breach.TOO_HIGH]),
        (Promise(more_replicas=3), Observation(outcome=PREEMPTION, one_more=UNAFFECTED), [Breach.TOO_HIGH]),
        (Promise(stay_up=["web"]), Observation(outcome=TWO_PENDING), []),
        (Promise(stay_up=["api"]), Observation(outcome=PERMANENT_OUTAGE), []),
        (Promise(stay_up=["web"]), Observation(outcome=BRIEF_OUTAGE), [Breach.OUTAGE]),
        (Promise(recover=["web"]), Observation(outcome=BRIEF_OUTAGE), []),
        (Promise(recover=["web"]), Observation(outcome=PERMANENT_OUTAGE), [Breach.NO_RECOVERY]),
        (Promise(stay_up=["web"]), Observation(outcome=UNAFFECTED, pending_before={"web": 1}), [Breach.FIX_STALLS]),
        (Promise(stay_up=["web"]), Observation(rejection="invalid patch"), [Breach.NO_ANSWER]),
        (Promise(failure="exit code 70"), None, [Breach.NO_ANSWER]),
    ],
)
def test_broken_promises(promise, observation, breaches):
    assert [breach for breach, _ in find_broken_promises(promise, observation)] == breaches


def test_a_warning_is_listed_only_if_it_came_true():
    assert list_warned(WARNED, Observation(outcome=TWO_PENDING)) == ["web"]
    assert list_warned(WARNED, Observation(outcome=UNAFFECTED)) == []
    assert list_warned(ALL_FIT, Observation(outcome=TWO_PENDING)) == []


def test_only_a_tested_promise_counts_as_kept():
    results = [
        (ALL_FIT, Observation(outcome=UNAFFECTED)),
        (WARNED, Observation(outcome=TWO_PENDING)),
        (ALL_FIT, Observation(outcome=TWO_PENDING)),
        (Promise(failure="exit code 70"), None),
        (Promise(new_nodes=["worker-1"]), None),
    ]
    assert summarise_promises(results, unscored=1)[:3] == [
        "Promises kept: 2 of 5 trials",
        "Of those, with Pending pods that a warning named: 1",
        "Answers with nothing to test: 1",
    ]


@pytest.mark.parametrize("observation", [None, Observation(outcome=UNAFFECTED, one_more=PREEMPTION)])
def test_a_saved_trial_keeps_its_answer(tmp_path, observation):
    setup = {"seed": 1, "series": "headroom", "kubernetes": "v1.34.3", "cpu_load": 0.9}
    action, promise = Action(kind=Kind.SCALE_UP), Promise(more_replicas=2)
    trial = PromiseTrial(**setup, action=action, promise=promise, observation=observation)
    save_trial(trial, tmp_path)
    assert load_trial(tmp_path) == predict_again(tmp_path) == trial


# ---- reading answers ------------------------------------------------------------------------------------------------


def test_size_promises_only_the_plan_that_the_scheduler_achieves():
    mixes = [
        {"plan": "scheduler", "shape": "like worker-2", "nodes": 2},
        {"plan": "packing", "shape": "like worker-3", "nodes": 1},
    ]
    tables = {"mixes": mixes, "order_shortages": [{"workload": "web"}]}
    assert read_size({"passed": True, "tables": tables}) == replace(WARNED, new_nodes=["worker-2", "worker-2"])
    assert not read_size({"passed": False, "tables": tables}).is_testable


def test_only_simulated_fixes_with_a_patch_are_promised():
    def advise(service, options, downtime_s=0.0, is_tried=True):
        return {"object": service, "options": options, "none_with_change_s": downtime_s, "is_tried": is_tried}

    advice = [
        advise("web", "--with node=worker-1 --with replica=web"),
        advise("api", "--with node=worker-1 --with node=worker-1", downtime_s=15.0),
        advise("unpatched", "--with replica=db"),
        advise("manual", "--with standby=web"),
        advise("still-down", "--with replica=web", downtime_s=None),
        advise("proposed", "--with node=worker-2", is_tried=False),
    ]
    assert read_advice({"tables": {"advice": advice}}, {"web.yaml": "web"}) == Promise(
        new_nodes=["worker-1", "worker-1"], patches=["web.yaml"], stay_up=["web"], recover=["api"]
    )


@pytest.mark.parametrize(
    ("rule", "fix", "new_nodes"),
    [
        ("not-ready", "Add a node like worker-1 and 2 nodes like worker-3 for web", ["worker-1", *["worker-3"] * 2]),
        ("not-ready", "Relax its constraints (it stays Pending even with more nodes like worker-1)", []),
        ("node-loss", "Add a node like worker-1 for web", []),
    ],
)
def test_whatif_promises_the_nodes_for_pods_that_do_not_start(rule, fix, new_nodes):
    promise = read_whatif({"tables": {"findings": [{"rule": rule, "fix": fix}] * 2}})
    assert (promise.new_nodes, promise.is_testable) == (new_nodes, bool(new_nodes))


@pytest.mark.slow
def test_the_real_answer_of_headroom_is_read(tmp_path):
    promise = ask_for_promise(Question.HEADROOM, None, RECORDED_CLUSTER, tmp_path, run_gxsim_in_process)
    assert promise == Promise(more_replicas=14)


@pytest.mark.slow
def test_the_real_answer_of_size_is_read(tmp_path):
    promise = ask_for_promise(Question.SIZE, None, RECORDED_CLUSTER, tmp_path, run_gxsim_in_process)
    assert promise.all_pods_fit
    assert promise.new_nodes == ["worker-2"]


@pytest.mark.slow
def test_the_real_fix_of_lose_is_read(tmp_path):
    action = Action(kind=Kind.NODE_FAILURE, node="worker-4")
    promise = ask_for_promise(Question.FIX, action, RECORDED_CLUSTER, tmp_path, run_gxsim_in_process)
    assert "shop/app-10" in promise.stay_up
    for name in promise.patches:
        assert PATCH_COMMAND.search((tmp_path / PATCHES / name).read_text())[1].endswith(name)


@pytest.mark.slow
def test_the_real_fix_of_whatif_is_read(tmp_path):
    manifest = {"metadata": {"namespace": "shop", "name": SUBJECT}, "spec": {"replicas": 35}}
    action = Action(kind=Kind.SCALE_UP, manifest=manifest)
    promise = ask_for_promise(Question.FIX, action, RECORDED_CLUSTER, tmp_path, run_gxsim_in_process)
    assert promise.all_pods_fit
    assert len(promise.new_nodes) > 1


# ---- generating trials ----------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("series", "seed", "node"),
    [
        (Series(Question.SIZE), 0, "most-cpu"),
        (Series(Question.SIZE), 1, "largest-pod"),
        (Series(Question.FIX), 0, "single-replica"),
        (Series(is_dense=True), 0, "most-pods"),
    ],
)
def test_each_series_picks_the_node_that_tests_it(series, seed, node):
    assert generate_action(seed, {}, [], USAGES, series).node == node


def test_the_changes_of_fix_trials_do_not_fit():
    container = {"resources": {"requests": {"cpu": "500m"}}}
    subject = {"spec": {"replicas": 2, "template": {"spec": {"containers": [container]}}}}
    scale_up, rollout = (generate_action(seed, subject, [], USAGES, Series(Question.FIX)).manifest for seed in (2, 3))
    assert scale_up["spec"]["replicas"] > 2 + 3  # three more pods fit
    assert rollout["spec"]["template"]["spec"]["containers"][0]["resources"]["requests"]["cpu"] == "1200m"


@pytest.mark.parametrize("seed", range(5))
def test_only_dense_clusters_have_over_ten_pods_per_node(seed):
    def count_pods_per_node(series):
        objects = generate_cluster(seed, "v1.34.3", series)
        pods = sum(obj["spec"]["replicas"] for obj in objects if obj["kind"] in ("Deployment", "StatefulSet"))
        return pods / sum(obj["kind"] == "Node" for obj in objects)

    assert count_pods_per_node(Series()) < 10 < count_pods_per_node(Series(is_dense=True))


def test_a_new_node_has_the_size_and_zone_of_its_model():
    node = generate_cluster(0, "v1.34.3")[1]
    new_node = copy_node(node, "new-1")
    assert new_node["status"] == node["status"]
    assert new_node["metadata"]["labels"].items() >= {ZONE: "b", HOSTNAME: "new-1"}.items()
