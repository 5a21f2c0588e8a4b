"""When manifests get made-up nodes, and which of their pods are kept apart there."""

from dataclasses import replace

import pytest

from gxsim.analysis.inputs.case import resolve_case
from gxsim.analysis.inputs.gaps.assumed_cluster import (
    has_assumed_nodes,
    lacks_nodes,
    notes_on_chosen_nodes,
    on_assumed_nodes,
    with_nodes_assumed,
)
from gxsim.kube.state import ClusterState
from gxsim.model.base.notes import NoteCode
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.control_plane import ControlPlane
from gxsim.model.spec.placement import Placement
from tests.support import builders as b
from tests.support.cases.small_states import node, three_nodes


def load(*objects):
    return resolve_case(list(objects))


@pytest.fixture(scope="module")
def manifests():
    return load(
        b.stateful_set("shop/db", storage=b.pvc_spec(storageClassName="absent")), b.pod("shop/bare", phase=None)
    )


def with_cluster(case, **fields):
    return replace(case, cluster=replace(case.cluster, **fields))


def test_any_sign_of_real_nodes_keeps_every_case_as_it_is(manifests):
    for real in (
        with_cluster(manifests, nodes=(node("a"),)),
        with_cluster(manifests, pods=(*manifests.cluster.pods, replace(manifests.cluster.pods[0], uid="1"))),
        with_cluster(manifests, pods_of_absent_nodes=manifests.cluster.pods),
        replace(manifests, placement=Placement()),
        replace(manifests, model=replace(manifests.model, control_plane=ControlPlane(servers=("a",)))),
    ):
        assert not lacks_nodes(real)
        assert with_nodes_assumed(real) is real
        assert on_assumed_nodes(manifests, real)[0] is manifests


def test_a_workload_or_a_bare_pod_needs_nodes(manifests):
    emptied = [{"pods": ()}, {"workloads": ()}, {"pods": (), "workloads": ()}]
    assert [lacks_nodes(with_cluster(manifests, **fields)) for fields in emptied] == [True, True, False]


def test_one_note_on_the_nodes_replaces_those_on_storage_classes(manifests):
    assumed = with_nodes_assumed(manifests)
    others = [note for note in manifests.notes if "StorageClass" not in note.missing]
    assert len(others) < len(manifests.notes)
    assert (assumed.notes[0].code, list(assumed.notes[1:])) == (NoteCode.ASSUMED_NODES, others)
    assert {"NodeResourcesFit", "PodTopologySpread"} & set(assumed.profile.scores) == {"PodTopologySpread"}


def test_only_the_failure_of_some_assumed_nodes_is_a_gap(manifests):
    state = ClusterState(with_nodes_assumed(manifests).cluster)
    gaps = [len(list(notes_on_chosen_nodes(state, range(count)))) for count in (0, 1, len(state.nodes))]
    assert gaps == [0, 1, 0]
    assert list(notes_on_chosen_nodes(three_nodes(), [0])) == []
    assert not has_assumed_nodes(Cluster())


def test_workloads_that_back_each_other_up_form_groups():
    def app(name, **labels):
        return [b.deployment(f"shop/{name}", labels={"app": name, **labels}), b.service(f"shop/{name}")]

    def need(source, target, **fields):
        return {"from": f"shop/Deployment/{source}", "to": target, "source": "test", **fields}

    needs = [need("client", f"shop/Service/{name}", group="caches") for name in ("east", "west")]
    needs += [need("east", "shop/Service/alone"), need("client", "ConsensusGroup/raft")]
    group = {"name": "raft", "namespace": "shop", "podSelector": {"role": "voter"}}
    objects = [*app("blue", tier="web"), *app("green", tier="web"), b.service("shop/web", selector={"tier": "web"})]
    objects += [*app("first", role="voter"), *app("second", role="voter")]
    objects += [obj for name in ("client", "east", "west", "alone") for obj in app(name)]
    [case] = on_assumed_nodes(load(*objects, b.document("Model", needs=needs, consensusGroups=[group])))
    names = [[name for _, _, name in group] for group in case.profile.redundancy_groups]
    assert names == [["blue", "green"], ["east", "west"], ["first", "second"]]
