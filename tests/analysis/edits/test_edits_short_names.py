"""``--set`` finds objects by the short names that kubectl has for their kinds."""

import pytest

from gxsim.analysis.edits.edits import parse_edits
from gxsim.kube.apiserver.kinds import KINDS
from gxsim.loader.files.documents import Document

SHORT_NAMES = {
    "pvc": "PersistentVolumeClaim",
    "pv": "PersistentVolume",
    "sc": "StorageClass",
    "hpa": "HorizontalPodAutoscaler",
    "pdb": "PodDisruptionBudget",
    "quota": "ResourceQuota",
    "limits": "LimitRange",
    "pc": "PriorityClass",
    "netpol": "NetworkPolicy",
    "ns": "Namespace",
    "svc": "Service",
}


@pytest.mark.parametrize(("short", "kind"), SHORT_NAMES.items())
def test_a_kind_is_found_by_each_of_its_names(short: str, kind: str) -> None:
    documents = [
        Document({"apiVersion": KINDS[own].api_versions[0], "kind": own, "metadata": {"name": "d"}}, "cluster.yaml")
        for own in SHORT_NAMES.values()
    ]
    for word in (short, kind, KINDS[kind].qualified_plural):
        (edit,) = parse_edits({"set": f"{word}/d:metadata.labels.team=blue"})
        assert [new.value["kind"] for new in edit.apply(documents) if "labels" in new.value["metadata"]] == [kind]
