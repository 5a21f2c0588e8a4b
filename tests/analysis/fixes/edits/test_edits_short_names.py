"""``--set`` and ``--scale`` find objects by their names, and by the short names that kubectl has for their kinds."""

import pytest

from gxsim.analysis.fixes.edits.edits import parse_edits
from gxsim.errors import ScenarioError
from gxsim.kube.apiserver.kinds import KINDS
from gxsim.loader.files.documents import Document
from tests.support import builders as b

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


def test_an_unknown_name_is_answered_with_the_workloads_of_its_namespace() -> None:
    objects = [b.node("small"), b.deployment("shop/web"), b.deployment("shop/cart"), b.deployment("bank/ledger")]
    (edit,) = parse_edits({"scale": "shop/nothing-alike=3"})
    with pytest.raises(ScenarioError) as error:
        edit.apply([Document(value, "cluster.yaml") for value in objects])
    named = [name for name in ("small", "shop/web", "shop/cart", "bank/ledger") if name in str(error.value)]
    assert named == ["shop/web", "shop/cart"]


def test_a_bare_name_is_only_a_workload() -> None:
    (edit,) = parse_edits({"set": "web:metadata.labels.team=blue"})
    with pytest.raises(ScenarioError, match="there is no 'web'"):
        edit.apply([Document(b.service("shop/web"), "cluster.yaml")])


def test_only_a_default_namespace_is_dropped_from_a_name() -> None:
    documents = [Document(b.deployment(key, 1), "cluster.yaml") for key in ("shop/web", "db/postgres")]
    (edit,) = parse_edits({"scale": "shop/db/postgres=3"})
    assert [document.value["spec"]["replicas"] for document in edit.apply(documents)] == [1, 3]
    (edit,) = parse_edits({"scale": "db/web=3"})
    with pytest.raises(ScenarioError, match="there is no 'db/web'"):
        edit.apply(documents)
