"""A Scenario extends its ``base`` with ``patches``, and each field keeps its source location."""

import gzip
import ipaddress
import json
import re
import shutil
import subprocess
from pathlib import Path
from typing import Any

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.cli import app
from gxsim.errors import ScenarioError
from gxsim.loader.case import Case, load_case
from gxsim.loader.files.documents import Document
from gxsim.loader.scenario.kinds import bundled_folder
from tests.support.messages import Like
from tests.support.paths import TESTS

CLUSTER = """\
apiVersion: v1
kind: Node
metadata: {name: a}
status: {allocatable: {cpu: "4", memory: 8Gi, pods: "110"}}
---
apiVersion: v1
kind: Node
metadata: {name: b}
status: {allocatable: {cpu: "4", memory: 8Gi, pods: "110"}}
---
apiVersion: v1
kind: Service
metadata: {name: db, namespace: shop}
spec:
  selector: {app: db}
  ports: [{name: sql, port: 5432}, {name: metrics, port: 9187}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db, namespace: shop}
spec:
  serviceName: db
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      tolerations: [{key: one, operator: Exists}]
      containers:
        - name: db
          image: postgres:16
          env: [{name: A, value: "1"}, {name: B, value: "2"}]
          resources: {requests: {cpu: "1", memory: 1Gi}}
"""
OWN = "apiVersion: gxsim/v1alpha1\nkind: {}\nspec:\n  {}\n"
DB = "apiVersion: apps/v1\nkind: StatefulSet\nmetadata: {name: db, namespace: shop}\n"
SERVICE = "apiVersion: v1\nkind: Service\nmetadata: {name: db, namespace: shop}\n"
POD = ("spec", "template", "spec")
LARGE = """\
spec:
  template:
    spec:
      containers:
        - name: db
          resources:
            requests: {cpu: "9"}
"""


def own(kind: str, *fields: str) -> str:
    return OWN.format(kind, "\n  ".join(fields))


@pytest.fixture(autouse=True)
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The working directory has ``base/scenario.yaml`` with its files."""
    monkeypatch.chdir(tmp_path)
    Path("base").mkdir()
    Path("base/cluster.yaml").write_text(CLUSTER)
    place = "latitude: 1, longitude: 1, source: chosen"
    users = f"populations: [{{name: asia, rate: 5, {place}}}, {{name: emea, rate: 6, {place}}}]"
    Path("base/model.yaml").write_text(own("Model", users))
    Path("base/placement.yaml").write_text(own("Placement", "pods: [{namespace: shop, pod: db-0, node: a}]"))
    stated = ("manifests: [cluster.yaml]", "model: model.yaml", "placement: placement.yaml")
    Path("base/scenario.yaml").write_text(own("Scenario", *stated, "horizon: 1m", "expect: [pending == 0]"))


def scenario(patch: str, *fields: str) -> str:
    Path("patch.yaml").write_text(patch)
    Path("day.yaml").write_text(own("Scenario", "base: base/scenario.yaml", "patches: [patch.yaml]", *fields))
    return "day.yaml"


def document_of(case: Case, kind: str) -> Document:
    return next(document for document in case.objects if document.kind == kind)


def of_pod(fields: str) -> str:
    return f"{DB}spec: {{template: {{spec: {{{fields}}}}}}}\n"


def test_a_base_gives_its_cluster_but_not_what_it_plays() -> None:
    case = load_case(scenario(of_pod("")))
    assert (len(case.cluster.nodes), len(case.model.populations), case.placement is not None) == (2, 2, True)
    assert (case.scenario.expect, case.scenario.horizon_s) == ((), 86400)
    files = ("cluster", "model", "placement", "scenario")
    assert [*case.digests] == [*(f"base/{name}.yaml" for name in files), "day.yaml", "patch.yaml"]


@pytest.mark.parametrize(
    ("patch", "field", "expected"),
    [
        (
            "env: [{name: B, value: x}, {name: C}]",
            "env",
            [{"name": "C"}, {"name": "A", "value": "1"}, {"name": "B", "value": "x"}],
        ),
        ("env: [{name: A, $patch: delete}]", "env", [{"name": "B", "value": "2"}]),
        ("env: [{$patch: replace}, {name: B}]", "env", [{"name": "B"}]),
        ("env: null", "env", None),
        ("resources: {requests: {cpu: null}}", "resources", {"requests": {"memory": "1Gi"}}),
        ("resources: {$patch: replace, limits: {cpu: 2}}", "resources", {"limits": {"cpu": 2}}),
    ],
)
def test_a_container_is_merged_as_by_kustomize(patch: str, field: str, expected: Any) -> None:
    case = load_case(scenario(of_pod(f"containers: [{{name: db, {patch}}}]")))
    (container,) = document_of(case, "StatefulSet").value["spec"]["template"]["spec"]["containers"]
    assert (container["image"], container.get(field)) == ("postgres:16", expected)


def test_lists_without_a_key_are_replaced_and_ports_of_a_service_merge_by_port() -> None:
    ports = SERVICE + "spec: {ports: [{port: 9187, targetPort: 1}]}\n"
    case = load_case(scenario(of_pod("tolerations: [{key: two, operator: Exists}]") + "---\n" + ports))
    assert [
        one["key"] for one in document_of(case, "StatefulSet").value["spec"]["template"]["spec"]["tolerations"]
    ] == ["two"]
    assert [port.get("targetPort") for port in document_of(case, "Service").value["spec"]["ports"]] == [None, 1]


def test_a_field_stands_in_the_patch_or_in_the_original_wherever_its_item_moves() -> None:
    patch = DB + LARGE.replace("        - name: db", "        - {name: new, image: new}\n        - name: db")
    db = document_of(load_case(scenario(patch)), "StatefulSet")
    assert db.at((*POD, "containers", 0, "image")) == "patch.yaml:8"
    assert db.at((*POD, "containers", 1, "resources", "requests", "cpu")) == "patch.yaml:11"
    assert db.at((*POD, "containers", 1, "resources", "requests", "memory")) == "base/cluster.yaml:32"
    assert db.at((*POD, "containers", 1, "image")) == "base/cluster.yaml:30"


def test_patches_change_nodes_delete_objects_and_merge_model_and_placement() -> None:
    patches = [
        "apiVersion: v1\nkind: Node\nmetadata: {name: a}\nstatus: {allocatable: {cpu: 2}}\n",
        SERVICE + "$patch: delete\n",
        own("Model", "populations: [{$patch: merge}, {name: asia, rate: 1}]"),
        own("Placement", "pods: [{namespace: shop, pod: db-0, node: b}]"),
    ]
    case = load_case(scenario("---\n".join(patches)))
    assert document_of(case, "Node").value["status"]["allocatable"] == {"cpu": 2, "memory": "8Gi", "pods": "110"}
    assert not case.cluster.services
    assert [(users.name, users.rate) for users in case.model.populations] == [("asia", 1), ("emea", 6)]
    assert case.placement
    assert [placed.node for placed in case.placement.pods] == ["b"]


def test_a_model_that_the_user_names_is_not_patched_and_a_note_says_so() -> None:
    case = load_case([scenario(own("Model", "populations: []")), "base/model.yaml"])
    assert len(case.model.populations) == 2
    assert "Model patch in patch.yaml" in [note.subject for note in case.notes]


def test_an_overlay_is_not_changed_by_the_patches_of_the_base() -> None:
    scenario(DB + LARGE)
    Path("db.yaml").write_text(CLUSTER.rpartition("---\n")[2])
    Path("later.yaml").write_text(own("Scenario", "base: day.yaml", "overlays: [db.yaml]"))
    day, later = (load_case(name).cluster.workloads[0].source for name in ("day.yaml", "later.yaml"))
    assert (day, later) == ("base/cluster.yaml:18", "db.yaml:1")
    assert (
        load_case("later.yaml").objects[-1].value["spec"] == document_of(load_case("base"), "StatefulSet").value["spec"]
    )


def test_patches_in_a_folder_of_manifests_are_no_manifests() -> None:
    Path("base/patch.yaml").write_text(DB + LARGE)
    Path("base/scenario.yaml").write_text(own("Scenario", "manifests: [.]", "patches: [patch.yaml]"))
    for given in ("base", "base/scenario.yaml"):
        assert [document.kind for document in load_case(given).objects] == ["Node", "Node", "Service", "StatefulSet"]


@pytest.mark.parametrize(
    ("patch", "message"),
    [
        (
            DB.replace("db", "bd"),
            "patch.yaml:3: metadata.name: ...StatefulSet shop/bd...'shop/db'?",
        ),
        (DB.replace(", namespace: shop", ""), "did you mean StatefulSet shop/db?"),
        ("spec: {}", "patch.yaml:1: expected a patch"),
        (DB + "$patch: delet", "patch.yaml:4: $patch: unknown value 'delet'; did you mean 'delete'?"),
        (of_pod("containers: [{image: x}]"), "merge key: name"),
        (of_pod("containers: [{name: dbs, $patch: delete}]"), "'dbs'...'db'?"),
        (of_pod("tolerations: [{key: one, $patch: delete}]"), "this list is replaced as a whole"),
        (
            own("Model", "populations:", "- {$patch: merge}", "- {name: emea, rat: 1}"),
            "patch.yaml:6: spec.populations[1].rat: unknown",
        ),
        (own("Placement", "pods: [{namespace: shop, pod: db-0, node: c}]"), "patch.yaml:4: spec.pods[0].node"),
        (own("Scenario", "horizon: 1h"), "a Scenario cannot be patched"),
    ],
)
def test_a_wrong_patch_is_an_error_with_its_line(patch: str, message: str) -> None:
    with pytest.raises(ScenarioError) as error:
        load_case(scenario(patch))
    assert str(error.value) == Like(f"...{message}...")


@pytest.mark.parametrize(
    ("base", "message"),
    [
        ("day.yaml", "day.yaml > day.yaml"),
        ("gx/node-los", "did you mean 'gx/node-loss'?"),
        ("base/model.yaml", "base/model.yaml contains a Model"),
        ("base", "got the folder 'base'"),
    ],
)
def test_a_wrong_base_is_an_error_with_its_line(base: str, message: str) -> None:
    Path("day.yaml").write_text(own("Scenario", f"base: {base}"))
    with pytest.raises(ScenarioError, match=rf"day\.yaml:4: spec\.base: .*{re.escape(message)}"):
        load_case("day.yaml")


@pytest.mark.slow
def test_files_of_a_bundled_base_are_named_alike_in_every_installation() -> None:
    Path("day.yaml").write_text(own("Scenario", "base: gx"))
    assert {"day.yaml", "gxsim/scenarios/gx.yaml", "gxsim/scenarios/gx/model.yaml"} < load_case(
        "day.yaml"
    ).digests.keys()


def test_a_copy_of_the_bundled_scenarios_builds_on_itself() -> None:
    Path("gx").mkdir()
    Path("gx.yaml").write_text(own("Scenario", "base: base/scenario.yaml"))
    Path("day.yaml").write_text(own("Scenario", "base: gx"))
    assert len(load_case("day.yaml").cluster.nodes) == 2


@pytest.mark.slow
def test_the_findings_of_diff_point_at_the_patch() -> None:
    result = CliRunner().invoke(app, ["diff", "base/scenario.yaml", scenario(DB + LARGE), "--sarif", "out.sarif"])
    place = json.loads(Path("out.sarif").read_text())["runs"][0]["results"][0]["locations"][0]["physicalLocation"]
    assert (result.exit_code, place["artifactLocation"]["uri"], place["region"]["startLine"]) == (1, "patch.yaml", 10)


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("git"), reason="needs git")
def test_diff_with_git_reads_the_earlier_patch() -> None:
    scenario(of_pod(""))
    for words in ("init -q", "add .", "-c user.name=a -c user.email=a@example.org commit -qm first"):
        subprocess.run(["git", *words.split()], check=True)
    result = CliRunner().invoke(app, ["diff", "--base", "HEAD", "-f", scenario(DB + LARGE)])
    assert (result.exit_code, "patch.yaml:10" in result.stdout) == (1, True)


def test_init_builds_on_a_patched_scenario() -> None:
    starter = gxsim.init(scenario(SERVICE + "$patch: delete\n---\n" + own("Model", "populations: []")), "new")
    assert not load_case(starter.scenario).cluster.services


@pytest.mark.slow
def test_run_reports_the_incident_record_and_the_sources_of_expectations() -> None:
    incident = "incident: {happened: db was down., differs: It had two pods, source: diary}"
    expect = "expect: [{that: pending == 1, source: page 3}, missing == 0]"
    result = CliRunner().invoke(
        app, ["run", scenario(of_pod(""), "horizon: 1m", incident, expect), "-v", "--out", "out"]
    )
    document = json.loads(Path("out/result.json").read_text())
    assert document["recorded"] == [Like("...db was down...diary..."), Like("...It had two pods...")]
    assert [verdict.get("source") for verdict in document["verdicts"]] == ["page 3", None]
    for text in (result.stdout, Path("out/report.html").read_text()):
        assert all(fact in text for fact in ("db was down", "It had two pods", "page 3"))


@pytest.mark.slow
def test_no_bundled_file_or_recorded_snapshot_has_a_public_address() -> None:
    texts = [file.read_text(encoding="utf-8") for file in bundled_folder().rglob("*") if file.is_file()]
    snapshots = (TESTS / "truth" / "snapshot").glob("*.json.gz")
    texts += [gzip.decompress(file.read_bytes()).decode() for file in snapshots]
    found = {
        address for text in texts for address in re.findall(r"(?<![\w.§])\d{1,3}(?:\.\d{1,3}){3}(?!\w|\.\d)", text)
    }
    assert [address for address in found if ipaddress.ip_address(address).is_global] == []


@pytest.mark.slow
def test_a_deleted_node_is_not_taken_for_a_typing_error(tmp_path: Path) -> None:
    (tmp_path / "delete.yaml").write_text("{apiVersion: v1, kind: Node, metadata: {name: srv1117946}, $patch: delete}")
    file = tmp_path / "three-nodes.yaml"
    file.write_text("{apiVersion: gxsim/v1alpha1, kind: Scenario, spec: {base: gx, patches: [delete.yaml]}}")
    (note,) = (note for note in load_case([str(file)]).notes if note.subject.startswith("nodeUsage"))
    assert (note.first, note.reason) == (False, "no such node in the input")
