"""An edit of an operator's resource takes effect, or is a gap."""

import math

import pytest

import gxsim
from gxsim.analysis.fixes.edits.revisions import apply_changes
from gxsim.analysis.inputs.case import resolve_case
from tests.support import builders as k8s
from tests.support.cases import operator_clusters as ops
from tests.support.cases import remedy_clusters as clusters
from tests.support.cases.remedy_clusters import DELETE_BOTH, load, worst_downtime_s


def edit(case, *assignments):
    return apply_changes(case, {"set": list(assignments)})


def list_new_gaps(before, after):
    return [note.subject for note in after.notes if note.gap and note not in before.notes]


def list_pods(case, namespace):
    return sorted(pod.name for pod in case.cluster.pods if pod.template.namespace == namespace)


@pytest.mark.parametrize(
    ("objects", "assignment", "node"),
    [
        (clusters.longhorn_client(DELETE_BOTH), "setting/node-down-pod-deletion-policy:value=do-nothing", "a"),
        (clusters.ceph_client(3), "cephblockpool/fast:spec.replicated.size=2", "a"),
        (clusters.longhorn_client(DELETE_BOTH, "bc"), "volume/pv-files:spec.numberOfReplicas=1", "b"),
    ],
    ids=["Longhorn's policy", "Ceph's pool", "Longhorn's copies"],
)
def test_a_setting_of_a_storage_system_reaches_the_running_pods(objects, assignment, node):
    case = load(*objects)
    changed = edit(case, assignment)
    assert worst_downtime_s(case, "shop", node) < worst_downtime_s(changed, "shop", node) == math.inf
    assert list_new_gaps(case, changed) == []


def test_a_later_edit_keeps_the_setting():
    changed = edit(
        load(*clusters.ceph_client()), "cephblockpool/fast:spec.replicated.size=3", "shop/web:spec.paused=false"
    )
    assert worst_downtime_s(changed, "shop", "a") == 0


def test_new_instances_of_a_saved_cluster_are_like_the_running_one():
    case = load(*clusters.cnpg())
    changed = edit(case, "pg/cluster/main:spec.instances=3")
    pods = [pod for pod in changed.cluster.pods if pod.template.namespace == "pg"]
    assert sorted((pod.name, pod.template.requests["cpu"]) for pod in pods) == [(f"main-{n}", 2000) for n in (1, 2, 3)]
    assert list_new_gaps(case, changed) == []


def test_the_objects_of_a_manifest_are_generated_again():
    spec = {"instances": 1, "storage": {"size": "1Gi", "storageClass": "disks"}}
    case = gxsim.load(
        [*clusters.NODES, clusters.DISKS, k8s.resource("Cluster", "pg/main", "postgresql.cnpg.io/v1", spec=spec)]
    )
    assert list_pods(edit(case, "pg/cluster/main:spec.instances=2"), "pg") == ["main-1", "main-2"]


@pytest.mark.parametrize(("instances", "pods"), [(1, ["acid-0"]), (3, ["acid-0", "acid-1", "acid-2"])])
def test_a_manifest_beside_a_snapshot_scales_the_workload_of_its_resource(instances, pods):
    manifest = k8s.resource("postgresql", "pg/acid", "acid.zalan.do/v1", spec={"numberOfInstances": instances})
    assert list_pods(resolve_case(load(*clusters.zalando("ab"), also=[manifest])), "pg") == pods


def test_a_namesake_that_the_operator_does_not_manage_is_not_scaled():
    manifest = k8s.resource("postgresql", "pg/acid", "acid.zalan.do/v1", spec={"numberOfInstances": 3})
    case = resolve_case(load(*clusters.store("pg/acid", "postgres:17"), also=[manifest]))
    assert list_pods(case, "pg") == ["acid-0"]


@pytest.mark.parametrize(
    ("objects", "target", "field"),
    [
        (clusters.zalando(), "pg/postgresql/acid", "spec.resources.requests.cpu"),
        (clusters.cnpg(), "pg/cluster/main", "spec.replicas"),
        (clusters.ceph_client(), "cephblockpool/fast", "spec.erasureCoded.dataChunks"),
        (
            [*ops.longhorn(), ops.longhorn_setting("default-replica-count", "3")],
            "setting/default-replica-count",
            "value",
        ),
    ],
)
def test_a_field_that_nothing_reads_is_a_gap(objects, target, field):
    case = load(*objects)
    changed = edit(case, f"{target}:{field}=2")
    [gap] = list_new_gaps(case, changed)
    assert field in gap
    assert list_pods(changed, "pg") == list_pods(case, "pg")


def test_a_label_is_no_gap():
    case = load(*clusters.zalando())
    assert list_new_gaps(case, edit(case, "pg/postgresql/acid:metadata.labels.team=a")) == []
