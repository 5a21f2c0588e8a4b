"""Test the advice for a rollout that leaves a pod Pending beside its local volume."""

import pytest

import gxsim
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.commands.changes.review.findings import NOT_READY
from tests.support import builders
from tests.support.cases.web_app import saved

RULE = "{topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: db}}}"
APART = f"db:spec.template.spec.affinity.podAntiAffinity={{requiredDuringSchedulingIgnoredDuringExecution: [{RULE}]}}"
LOCAL_PATH = {
    "apiVersion": "storage.k8s.io/v1",
    "kind": "StorageClass",
    "metadata": {"name": "local-path"},
    "provisioner": "rancher.io/local-path",
    "volumeBindingMode": "WaitForFirstConsumer",
}
CLAIM = {
    "storageClassName": "local-path",
    "accessModes": ["ReadWriteOnce"],
    "resources": {"requests": {"storage": "1Gi"}},
}


@pytest.mark.slow_variations
@pytest.mark.parametrize(("has_volume", "remedy"), [(False, Remedy.SEPARATE_NODE), (True, Remedy.SCHEDULING_RULES)])
def test_a_new_node_is_advised_only_if_the_pod_can_move(tmp_path, has_volume, remedy):
    db = builders.workload("StatefulSet", "shop/db", 2)
    if has_volume:
        db["spec"]["volumeClaimTemplates"] = [{"metadata": {"name": "data"}, "spec": CLAIM}]
    result = gxsim.whatif(saved(tmp_path, "cluster.json", builders.node("a"), LOCAL_PATH, db), set=APART)
    assert [finding.fix.remedy for finding in result.review.all_findings if finding.rule == NOT_READY] == [remedy]
