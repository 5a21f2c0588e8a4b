"""The Model, the Placement and the Suite follow a store that has the annotation gxsim/replaces."""

from dataclasses import replace

import pytest

import gxsim
from gxsim.analysis.failures.outage.impact_classes import ImpactClassifier
from gxsim.analysis.failures.targets.applications import Applications
from gxsim.analysis.fit.placement.place import place_case
from gxsim.analysis.fixes.edits.revisions import apply_changes
from gxsim.analysis.inputs.gaps.growth_gaps import find_unmatched_growth_notes
from gxsim.errors import ScenarioError
from gxsim.loader.scenario.replaced_entries import follow_replacements
from gxsim.model.base.notes import NO_EFFECT
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.replacement import REPLACES
from gxsim.model.spec.ledger import Ledger
from tests.support import builders as b
from tests.support.saved_forms import save_forms

BASE = [b.node("n1", cpu="2"), b.node("n2", cpu="4"), b.node("n3", cpu="8"), b.storage_class("local")]
OLD = b.stateful_set("shop/db", 1, storage=b.pvc_spec("10Gi", storageClassName="local"))
NEW = b.resource(
    "Cluster",
    "shop/db-ha",
    "postgresql.cnpg.io/v1",
    metadata={"annotations": {REPLACES: "db"}},
    spec={"instances": 3, "storage": {"size": "10Gi", "storageClass": "local"}},
)
DB = {"namespace": "shop", "workload": "db"}
ENTRIES = {
    "usage": [DB | {"cpu": "300m", "memory": "1Gi"}, DB | {"workload": "*", "cpu": "10m", "memory": "1Mi"}],
    "growth": [DB | {"name": "rows", "ordinal": 0, "perDay": ["1G", "1G"]}],
    "backups": [DB | {"name": "dump", "every": "6h", "keep": 3, "restore": ["1m", "2m"]}],
    "stores": [DB | {"name": "single"}],
    "impactClasses": [{"namespace": "shop", "name": "db", "class": "critical"}],
    "needs": [{"from": "StatefulSet/db", "to": "External/kms.example.com"}],
}


def load(tmp_path, *objects, **entries):
    return gxsim.load(b.write_yaml(tmp_path / "in.yaml", [*BASE, *objects, b.document("Model", **ENTRIES | entries)]))


def test_entries_apply_to_both_stores_while_the_old_one_runs(tmp_path):
    case = load(tmp_path, OLD, NEW)
    model = case.model
    assert [entry.workload for entry in model.usage] == ["db", "db-ha", "*"]
    assert [(entry.workload, entry.ordinal) for entry in model.growth] == [("db", 0), ("db-ha", None)]
    assert [entry.workload for entry in model.backups] == ["db", "db-ha"]
    assert [entry.name for entry in model.impact_classes] == ["db", "db-ha"]
    assert [entry.workload for entry in model.stores] == ["db"]
    assert [need.workload for need in model.needs] == ["StatefulSet/db"]
    assert follow_replacements(model, case.cluster) == model


def test_entries_about_a_retired_store_move_to_the_new_one(tmp_path):
    case = load(tmp_path, NEW)
    model = case.model
    assert [entry.workload for entry in (*model.usage, *model.growth, *model.backups)] == [
        "db-ha",
        "*",
        "db-ha",
        "db-ha",
    ]
    assert not model.stores
    assert [need.workload for need in model.needs] == ["shop/StatefulSet/db-ha"]
    assert not [note for note in case.notes if note.category == NO_EFFECT]
    assert not list(find_unmatched_growth_notes(place_case(case).state, model))


def test_an_entry_for_the_new_store_takes_precedence(tmp_path):
    own = DB | {"workload": "db-ha", "name": "rows", "perDay": ["2G", "2G"]}
    case = load(tmp_path, NEW, growth=[*ENTRIES["growth"], own])
    assert [entry.per_day_bytes[0] for entry in case.model.growth] == [2 * 10**9]


def test_a_pattern_for_both_names_loses_its_ordinal_and_counts_once(tmp_path):
    growth = [ENTRIES["growth"][0] | {"workload": "db*", "ordinal": ordinal} for ordinal in (0, 1)]
    assert [(entry.workload, entry.ordinal) for entry in load(tmp_path, NEW, growth=growth).model.growth] == [
        ("db*", None)
    ]


def test_a_namesake_in_another_namespace_is_not_followed(tmp_path):
    growth = [ENTRIES["growth"][0] | {"namespace": "test"}]
    case = load(tmp_path, NEW, b.stateful_set("test/db", 1), growth=growth)
    assert [(entry.namespace, entry.workload) for entry in case.model.growth] == [("test", "db")]
    assert [need.workload for need in case.model.needs] == ["StatefulSet/db"]


def test_a_store_that_is_applied_later_is_followed(tmp_path):
    case = load(tmp_path, OLD)
    changed = apply_changes(case, {"apply": b.write_yaml(tmp_path / "new.yaml", [NEW])})
    assert [entry.workload for entry in changed.model.growth] == ["db", "db-ha"]


def test_a_chart_may_annotate_its_pods(tmp_path):
    new = b.stateful_set("shop/cache", 3)
    new["spec"]["template"]["metadata"]["annotations"] = {REPLACES: "db, db-replicas"}
    replacements = load(tmp_path, new).cluster.replacements
    assert [(entry.old, entry.new) for entry in replacements] == [("db", "cache"), ("db-replicas", "cache")]


def test_a_document_without_metadata_replaces_nothing(tmp_path):
    kind_config = {"apiVersion": "kind.x-k8s.io/v1alpha4", "kind": "Cluster", "name": "test"}
    assert not load(tmp_path, OLD, kind_config).cluster.replacements


def test_a_need_for_a_service_with_the_name_of_the_old_store_stays(tmp_path):
    clients = [b.deployment("shop/web", 1), b.service("shop/db", selector={"cnpg.io/cluster": "db-ha"})]
    case = load(tmp_path, NEW, *clients, needs=[{"from": "Deployment/web", "to": "db"}])
    assert [need.to for need in case.model.needs] == ["db"]


@pytest.mark.parametrize(("event_peer", "expected"), [("fabric/peer0", "fabric/peers"), ("fabric/peer1",) * 2])
def test_the_event_peer_follows_the_service_that_replaces_it(tmp_path, event_peer, expected):
    shared = b.with_metadata(b.service("fabric/peers"), annotations={REPLACES: "peer0"})
    case = load(tmp_path, OLD, shared)
    ledger = Ledger(name="main", rate=1, endorsers={"org": ("fabric/peer0",)}, event_peer=event_peer, orderers="raft")
    assert follow_replacements(replace(case.model, ledgers=(ledger,)), case.cluster).ledgers[0].event_peer == expected


def test_a_placement_may_list_the_pods_of_a_retired_store_only(tmp_path):
    def place(pod):
        placement = b.document("Placement", pods=[{"namespace": "shop", "pod": pod, "node": "n1"}])
        return place_case(load(tmp_path, NEW, placement))

    assert len(place("db-0").state.bound_pods()) == 3
    with pytest.raises(ScenarioError, match="not in the manifests"):
        place("web-0")


def test_a_suite_may_name_the_old_store(tmp_path):
    case = load(tmp_path, NEW, b.deployment("shop/web", 1))
    applications = Applications(ImpactClassifier(case, place_case(case).state))
    assert {"shop/db", "app:db", "app:shop/db"} <= {*applications.names(ObjectRef("Service", "shop", "db-ha-rw"))}
    assert not {"shop/db", "app:db"} & {*applications.names(ObjectRef("Deployment", "shop", "web"))}


@pytest.mark.slow
def test_the_annotation_survives_saving(tmp_path):
    for form in save_forms(tmp_path, [b.write_yaml(tmp_path / "in.yaml", [*BASE, OLD, NEW])]):
        cluster = gxsim.load(form.paths).cluster
        [replacement] = cluster.replacements
        assert {replacement.old, replacement.new} == {workload.name for workload in cluster.workloads}
