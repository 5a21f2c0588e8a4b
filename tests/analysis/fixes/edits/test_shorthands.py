"""Each value of ``--with`` edits what it names, and nothing else."""

import pytest

import gxsim
from gxsim.analysis.fixes.edits.shorthands import uncordon
from gxsim.loader.files.documents import Document
from tests.support import builders as b

NODES = [b.node("small", cpu="2", ready=True), b.node("large", cpu="8", ready=True)]


def test_uncordon_leaves_other_nodes_cordoned():
    cordoned = [Document(node | {"spec": {"unschedulable": True}}, "nodes.yaml") for node in NODES]
    assert [node.value["spec"]["unschedulable"] for node in uncordon("large", cordoned)] == [True, False]


def test_a_standby_keeps_every_volume_but_the_pvcs():
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}, {"name": "tmp", "emptyDir": {}}]
    mounts = [{"name": volume["name"], "mountPath": f"/{volume['name']}"} for volume in volumes]
    web = b.deployment("shop/web", containers=[b.container(volumeMounts=mounts)], pod_spec={"volumes": volumes})
    changed = gxsim.cluster([*NODES, web, b.pvc("shop/data")], changes="standby=shop/web")
    [standby] = (obj.value for obj in changed.case.objects if obj.value["metadata"]["name"] == "web-standby")
    spec = standby["spec"]["template"]["spec"]
    assert (spec["volumes"], spec["containers"][0]["volumeMounts"]) == (volumes[1:], mounts[1:])


def test_toleration_leaves_other_workloads_alone():
    running = [*b.running(b.deployment("shop/web"), ["small"]), *b.running(b.deployment("shop/cart"), ["large"])]
    cluster = gxsim.cluster(b.snapshot(*NODES, *running), changes="toleration=shop/web").case.cluster
    shortened = {
        workload.name.partition("-")[0]
        for workload in cluster.workloads
        if any(toleration.toleration_s == 30 for toleration in workload.template.tolerations)
    }
    assert shortened == {"web"}


def test_a_misspelt_option_is_rejected():
    with pytest.raises(TypeError, match="'scael'"):
        gxsim.cluster(NODES).change(scael="shop/web=2")
