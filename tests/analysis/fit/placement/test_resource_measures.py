"""Incremental results for many node failures equal those computed separately for each."""

import dataclasses
import json
import os
import weakref
from collections import Counter
from collections.abc import Callable
from pathlib import Path
from typing import Any
from unittest.mock import patch

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

import gxsim
from gxsim.analysis.base.runs import parallel as each_loss
from gxsim.analysis.capacity.copies.free_capacity import (
    Capacity,
    CapacityAfterFailures,
    SearchOptions,
    count_capacity,
    find_attached_volumes,
)
from gxsim.analysis.capacity.copies.requested_increment import build_replica_increment, median_pod
from gxsim.analysis.fit.engines.reschedule import simulate_rescheduling
from gxsim.analysis.fit.engines.trial import TrialScheduler
from gxsim.analysis.fit.placement.increments import PodIncrement, StatefulSetIncrement
from gxsim.analysis.fit.placement.replacement_admission import (
    find_newly_rejected_replacements,
    find_rejected_replacements,
)
from gxsim.analysis.fit.placement.resource_measures import RequestRewriter, resource_measures
from gxsim.analysis.fit.sampling import choose_node_sets
from gxsim.commands.capacity.headroom.headroom import compute_headroom
from gxsim.kube.controllers.workloads.stateful_set import POD_NAME_LABEL
from gxsim.kube.scheduler import SchedulerProfile
from gxsim.kube.scheduler.signatures import Signatures
from gxsim.kube.state import ClusterState, pod_workload_key
from gxsim.kube.state.label_index import NodeLookup
from gxsim.model.k8s.cluster import Claim, Cluster, CSINode, Volume, Workload
from gxsim.model.k8s.metrics import HostUsage, MeasuredUsage, Usage
from gxsim.model.k8s.pod import PodAffinity, PodAffinityTerm, PodTemplate
from gxsim.model.k8s.selectors import LabelSelector, NodeSelector, NodeSelectorTerm, Requirement
from gxsim.model.spec.model import Model
from gxsim.util.gc_tuning import collector_paused
from tests.support.model_builders import (
    HOSTNAME,
    LOCAL_PATH,
    ZONE,
    apart,
    clusters,
    deployment,
    node,
    running,
    spread,
    stateful_set,
    template,
    templates,
)
from tests.support.sampling import examples

USAGE = Usage(namespace="default", workload="app-0", cpu_milli=300, memory_bytes=2**28, source="test")
MODEL = Model(usage=(USAGE,), host_usage=(HostUsage(cpu_milli=200, memory_bytes=2**27, source="test"),))
EBS = "ebs.csi.aws.com"
QUOTA = {"metadata": {"name": "quota", "namespace": "default"}, "spec": {"hard": {"pods": "12"}}}


def answer(found: Capacity) -> tuple[object, ...]:
    return found.fits, found.limited_by, found.by_node.tolist()


def with_metrics(state: ClusterState) -> ClusterState:
    """*state* where every other pod was measured, each with a usage of its own."""
    rows = range(0, len(state.pod_names), 2)
    pods = {state.pod_key(pod): dataclasses.replace(USAGE, cpu_milli=70 * pod) for pod in rows}
    state.cluster = dataclasses.replace(state.cluster, measured=MeasuredUsage(pods=pods))
    return state


@pytest.mark.slow
@settings(max_examples=examples(25))
@given(clusters(), templates("more") | templates("app-0"), st.booleans())
def test_room_after_a_loss_is_that_of_its_state_alone(cluster: Cluster, pod: PodTemplate, has_quota: bool) -> None:
    state = with_metrics(running(dataclasses.replace(cluster, quotas=(QUOTA,) * has_quota)))
    increment, measures, search = (
        PodIncrement(name="more", single=pod),
        resource_measures(MODEL),
        SearchOptions(max_copies=8),
    )
    shared = CapacityAfterFailures(state, increment, measures, search)
    for lost in (*choose_node_sets(state, 1), *choose_node_sets(state, 2, 2)):
        loss, held = simulate_rescheduling(state, lost), find_attached_volumes(state, lost)
        alone = [count_capacity(loss.state, increment, counting, search, lost=lost, held=held) for counting in measures]
        assert [*map(answer, shared.after(loss))] == [*map(answer, alone)]


@st.composite
def with_web(draw: st.DrawFn) -> Cluster:
    """A cluster with the workload ``web``, and perhaps something that tells its later replicas from the first."""
    cluster = draw(clusters())
    by_name = PodAffinityTerm(HOSTNAME, LabelSelector((Requirement(POD_NAME_LABEL, "In", ("web-2",)),)), ("default",))
    odd = template("web", 100, 64, pod_anti_affinity=PodAffinity(required=(by_name,)))
    by_zone = template("web", 100, 64, pod_anti_affinity=apart("web", ZONE))
    pod = draw(templates("web") | templates("web") | st.sampled_from([odd, by_zone]))
    web = draw(st.sampled_from([deployment, stateful_set, stateful_set]))("web", 1, pod)
    network = dataclasses.replace(LOCAL_PATH, provisioner=EBS)
    limits = tuple(CSINode(name=each.name, limits={EBS: draw(st.sampled_from([1, 2, 25]))}) for each in cluster.nodes)
    free = Volume(name="free", storage_class="local", size_bytes=2**30, access_modes=("ReadWriteOnce",))
    variants: list[dict[str, Any]] = [
        {},
        {"storage_classes": (network,), "csi_nodes": limits},
        {"storage_classes": (dataclasses.replace(network, binding_mode="Immediate"),)},
        {"storage_classes": (dataclasses.replace(network, provisioner="nfs.csi.k8s.io", binding_mode="Immediate"),)},
        {
            "storage_classes": (dataclasses.replace(LOCAL_PATH, provisioner="kubernetes.io/no-provisioner"),),
            "volumes": tuple(dataclasses.replace(free, name=f"free-{i}") for i in range(6)),
        },
        {"claims": (Claim(namespace="default", name="data-web-3", storage_class="gone", size_bytes=2**30),)},
    ]
    return dataclasses.replace(cluster, workloads=(*cluster.workloads, web), **draw(st.sampled_from(variants)))


@pytest.mark.slow
@settings(max_examples=examples(80))
@given(with_web(), st.booleans(), st.sampled_from([3, 30]), st.sampled_from([(), (), ("cpu",)]))
def test_copies_that_are_counted_are_as_many_as_are_placed(
    cluster: Cluster, has_quota: bool, most: int, ignored: tuple[str, ...]
) -> None:
    state = running(dataclasses.replace(cluster, quotas=(QUOTA,) * has_quota))
    web, measures = cluster.workloads[-1], resource_measures(MODEL)
    search = SearchOptions(profile=SchedulerProfile(ignored_resources=frozenset(ignored)), max_copies=most)
    other = (
        StatefulSetIncrement(name="web", workload=web)
        if web.claim_templates
        else PodIncrement(name="web", single=web.template)
    )
    loss = simulate_rescheduling(state, choose_node_sets(state, 1, 1)[0])
    for increment in (build_replica_increment(state, "web"), other):
        counted = CapacityAfterFailures(state, increment, measures, dataclasses.replace(search, by_node=False))
        placed = [count_capacity(loss.state, increment, counting, search, lost=loss.nodes) for counting in measures]
        assert [answer(found)[:2] for found in counted.after(loss)] == [answer(found)[:2] for found in placed]


@pytest.mark.parametrize("make", [deployment, stateful_set])
def test_replicas_with_volumes_or_hosts_of_their_own_are_not_placed_after_a_loss(make: Callable[..., Workload]) -> None:
    web = make("web", 1, template("web", 100, 64, pod_anti_affinity=apart("web")))
    state = running(Cluster(nodes=tuple(map(node, "abcd")), workloads=(web,), storage_classes=(LOCAL_PATH,)))
    rooms = CapacityAfterFailures(
        state, build_replica_increment(state, "web"), resource_measures(MODEL), SearchOptions(by_node=False)
    )
    with patch("gxsim.analysis.capacity.copies.free_capacity._CopyFitter._place_copies") as placed:
        found = rooms.after(simulate_rescheduling(state, (3,)))
    assert ([each.fits for each in found], placed.call_count) == ([2] * 4, 0)


def test_the_state_after_a_loss_goes_with_the_loss() -> None:
    """Also without a search for cycles, which is rare: else the pods of all losses would be held."""
    web = deployment("web", 2, template("web", 100, 64, pod_anti_affinity=apart("web")))
    database = stateful_set("db", 2, template("db", 100, 64, topology_spread_constraints=spread("db", ZONE)))
    state = running(Cluster(nodes=tuple(map(node, "abc")), workloads=(web, database), storage_classes=(LOCAL_PATH,)))
    with collector_paused():
        left = [
            weakref.ref(simulate_rescheduling(state, lost).state)
            for lost in (*choose_node_sets(state, 1), *choose_node_sets(state, 2))
        ]
        assert not any(after() for after in left)


requirements = st.builds(
    Requirement,
    st.sampled_from([HOSTNAME, ZONE, "absent"]),
    st.sampled_from(["In", "In", "NotIn", "Exists"]),
    st.lists(st.sampled_from("abc"), max_size=2).map(tuple),
)
names = requirements.map(lambda requirement: dataclasses.replace(requirement, key="metadata.name"))
terms = st.builds(
    NodeSelectorTerm,
    st.lists(requirements, max_size=2).map(tuple),
    st.lists(names, max_size=1).map(tuple),
)


@pytest.mark.slow
@settings(max_examples=examples(100))
@given(st.lists(terms, max_size=3).map(tuple).map(NodeSelector))
def test_the_index_finds_the_nodes_that_a_selector_matches(selector: NodeSelector) -> None:
    nodes = [node(name, zone=zone) for name, zone in zip("abcd", "baab", strict=True)]
    matching = [row for row, each in enumerate(nodes) if selector.matches(each.name, each.labels)]
    assert list(NodeLookup(nodes).selected(selector)) == matching


def test_a_new_label_changes_what_is_selected_in_that_state_alone() -> None:
    state = ClusterState(Cluster(nodes=(node("a"), node("b"))))
    in_zone = NodeSelector((NodeSelectorTerm((Requirement(ZONE, "In", ("a",)),)),))
    assert state.node_lookup.selected(in_zone) == (0, 1)
    twin = state.copy()
    twin.relabel(0, {ZONE: "b"})
    assert (state.node_lookup.selected(in_zone), twin.node_lookup.selected(in_zone)) == ((0, 1), (1,))


def calls_of_headroom(nodes: int) -> Counter[str]:
    """How often headroom asks for the amounts of a template, and whether a node reaches a volume."""
    workloads = [stateful_set(f"db-{i}", 1, template(f"db-{i}", 100, 64)) for i in range(nodes)]
    workloads += [deployment("web", nodes, template("web", 100, 64, pod_anti_affinity=apart("web")))]
    cluster = Cluster(
        nodes=tuple(node(f"node-{i}") for i in range(nodes)), workloads=tuple(workloads), storage_classes=(LOCAL_PATH,)
    )
    state = running(cluster)
    with (
        patch.object(ClusterState, "request_vector", autospec=True, side_effect=ClusterState.request_vector) as amounts,
        patch.object(Requirement, "matches", autospec=True, side_effect=Requirement.matches) as matches,
        patch("gxsim.commands.capacity.headroom.headroom.shape_table"),
        patch("gxsim.analysis.fit.sampling.MAX_NODE_SETS", nodes),
    ):
        assert compute_headroom(state, median_pod(state)).fits
    on_hosts = sum(call.args[0].key == HOSTNAME for call in matches.call_args_list)
    return Counter(amounts=amounts.call_count, matches=on_hosts)


@pytest.mark.slow
def test_twice_the_nodes_and_losses_ask_twice_as_much() -> None:
    small, large = calls_of_headroom(8), calls_of_headroom(16)
    assert all(0 < large[name] < 2.3 * small[name] for name in ("amounts", "matches"))


def test_losses_share_the_indexes_of_a_state_that_no_scheduler_has_seen() -> None:
    workloads = tuple(deployment(name, 2, template(name, 100, 64)) for name in "xyz")
    placed = running(Cluster(nodes=tuple(map(node, "abcd")), workloads=workloads))
    state = RequestRewriter(resource_measures(MODEL)[1]).state(placed)  # bound like the pods of a snapshot
    with patch.object(Signatures, "register", autospec=True, side_effect=Signatures.register) as numbered:
        for lost in choose_node_sets(state, 2):
            simulate_rescheduling(state, lost)
    assert numbered.call_count == len(state.templates)


@pytest.mark.slow
def test_whatif_does_not_lose_a_node_again_for_its_difference(tmp_path: Path) -> None:
    (tmp_path / "pod.yaml").write_text(
        "apiVersion: v1\nkind: Pod\nmetadata: {name: p}\nspec: {containers: [{name: a, image: a}]}\n"
    )
    with patch.object(TrialScheduler, "failing") as again:
        found = gxsim.whatif(tmp_path, node_shapes="count=3,cpu=4,memory=8Gi", add_node="cpu=4,memory=8Gi")
    assert (len(found.difference.survival), again.call_count) == (4, 0)


@pytest.mark.slow
@pytest.mark.parametrize(("ignored", "pending"), [([], 1), (["example.com/gpu"], 0)])
def test_losses_follow_the_configuration_of_the_scheduler(tmp_path: Path, ignored: list[str], pending: int) -> None:
    """Each of two nodes has one GPU and a pod that uses it."""
    pod = {"containers": [{"name": "a", "image": "a", "resources": {"limits": {"example.com/gpu": 1}}}]}
    labels = {"app": "web"}
    web = {
        "replicas": 2,
        "selector": {"matchLabels": labels},
        "template": {"metadata": {"labels": labels}, "spec": pod},
    }
    size = {"allocatable": {"cpu": 4, "memory": "8Gi", "pods": 9, "example.com/gpu": 1}}
    profile = {"pluginConfig": [{"name": "NodeResourcesFit", "args": {"ignoredResources": ignored}}]}
    documents = [
        *({"apiVersion": "v1", "kind": "Node", "metadata": {"name": name}, "status": size} for name in "ab"),
        {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"}, "spec": web},
    ]
    cluster, scheduler = tmp_path / "cluster.yaml", tmp_path / "scheduler.yaml"
    cluster.write_text("\n---\n".join(map(json.dumps, documents)))
    header = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}
    scheduler.write_text(json.dumps({**header, "profiles": [profile]}))
    changed = gxsim.whatif(cluster, scheduler=scheduler, add_node="cpu=4,memory=8Gi").tables
    found = [
        (gxsim.diff(cluster, cluster, scheduler=scheduler).survival, "new_pending"),
        (changed["survival"], "old_pending"),
        (changed["emptying"], "pending"),
        (gxsim.simulate(gxsim.load(cluster, scheduler=scheduler)).tables["headroom"], "pending"),
    ]
    assert [max(row[column] or 0 for row in table.rows()) for table, column in found] == [pending] * 4


@pytest.mark.slow
def test_workers_give_the_same_headroom_as_one_process(monkeypatch: pytest.MonkeyPatch) -> None:
    web = deployment("web", 3, template("web", 300, 64, pod_anti_affinity=apart("web")))
    state = running(Cluster(nodes=tuple(node(name, 1000 * i) for i, name in enumerate("abcd", 1)), workloads=(web,)))
    alone = list(compute_headroom(state, median_pod(state), MODEL).fits.rows())
    monkeypatch.setattr(each_loss, "SAMPLE_S", 0.0)
    monkeypatch.setattr(each_loss, "FORK_S", 1e-9)
    monkeypatch.setattr(each_loss, "SPAWN_S", 1e-9)
    monkeypatch.setattr("joblib.cpu_count", lambda: 2)
    assert each_loss.map_failures(lambda lost: os.getpid(), [(0,)] * 4)[-1] != os.getpid()
    assert list(compute_headroom(state, median_pod(state), MODEL).fits.rows()) == alone


@pytest.mark.slow
@settings(max_examples=examples(25))
@given(clusters(), st.lists(st.sampled_from(["200m", "500m"]), min_size=2, max_size=2), templates("app-0"))
def test_replacements_that_are_judged_alike_are_not_newly_refused(
    cluster: Cluster, minima: list[str], edited: PodTemplate
) -> None:
    old = running(cluster)
    new = old.copy()
    new.update_template(int(new.pod_owner[0]), edited)
    for state, least in zip((old, new), minima, strict=True):
        limits = {"metadata": QUOTA["metadata"], "spec": {"limits": [{"type": "Pod", "min": {"cpu": least}}]}}
        state.cluster = dataclasses.replace(cluster, limit_ranges=(limits,))
    before, after = (
        {pod_workload_key(state, pod) for pod in find_rejected_replacements(state)} for state in (old, new)
    )
    assert {row.workload.split()[1] for row in find_newly_rejected_replacements(old, new)} == after - before
