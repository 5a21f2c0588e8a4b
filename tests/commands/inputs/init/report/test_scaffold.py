"""What ``gxsim init`` writes loads, runs and passes the JSON Schemas, which agree with the loader."""

import json
import os
import re
import shlex
import shutil
from functools import cache
from pathlib import Path

import pytest
from check_jsonschema.formats import FormatOptions
from check_jsonschema.parsers import ParserSet
from check_jsonschema.regex_variants import RegexImplementation, RegexVariantName
from check_jsonschema.schema_loader import SchemaLoader
from json_schema import SPECS, schema_text
from typer.testing import CliRunner

import gxsim
from gxsim.cli import app
from gxsim.commands.inputs.init.report.scaffold_files import schema_name
from gxsim.loader.files.reader import read_documents, read_one
from gxsim.loader.scenario.kinds import read_kind
from tests.support import builders as b
from tests.support.paths import ROOT

SHOP = ROOT / "docs" / "example" / "shop.yaml"
SHAPE = "count=3,cpu=8,memory=32Gi"
PARSERS = ParserSet()
APP = """\
apiVersion: apps/v1
kind: Deployment
metadata: {name: "1e3", namespace: "no"}
spec:
  selector: {matchLabels: {app: a}}
  template: {metadata: {labels: {app: a}}, spec: {containers: [{name: a, image: "${IMAGE}"}]}}
---
apiVersion: v1
kind: Service
metadata: {name: "null", namespace: "no"}
spec: {selector: {app: a}, ports: [{port: 80}]}
"""


@cache
def validator(kind):
    regex = RegexImplementation(RegexVariantName.default)  # that of editors
    loader = SchemaLoader(str(ROOT / "gxsim" / "schemas" / schema_name(kind)))
    return loader.get_validator("-", {}, FormatOptions(regex_impl=regex), regex, False)


def complaints(file):
    document = PARSERS.parse_file(file, "yaml")
    return [error.message for error in validator(document["kind"]).iter_errors(document)]


@pytest.fixture
def folder(tmp_path, monkeypatch):
    shutil.copy(SHOP, tmp_path)
    monkeypatch.chdir(tmp_path)
    return tmp_path


@pytest.mark.parametrize("kind", SPECS)
def test_the_stored_schemas_are_current(kind):
    assert (ROOT / "gxsim" / "schemas" / schema_name(kind)).read_text() == schema_text(kind), "run `make docs`"


@pytest.mark.slow
def test_the_files_of_the_repository_pass_their_schemas():
    kinds = re.compile(rf"^kind: ({'|'.join(SPECS)})$", re.MULTILINE)
    files = [
        file
        for name in ("scenarios", "docs", "benchmarks", "gxsim/loader/operators/profiles")
        for file in (ROOT / name).rglob("*.yaml")
    ]
    files += (ROOT / "tests" / "released").rglob("plan.yaml")
    patches = ROOT / "scenarios" / "gx" / "overlays"  # no whole documents; loading their scenarios checks them
    files = [file for file in files if patches not in file.parents]
    read = read_documents([file for file in files if kinds.search(file.read_text())])
    documents = [document for document in read if document.kind in SPECS]
    assert {document.kind for document in documents} == SPECS.keys()
    assert not [(doc.source, e.message) for doc in documents for e in validator(doc.kind).iter_errors(doc.value)]


def usage(**fields):
    return {"usage": [{"namespace": "a", "workload": "b", "cpu": 1, "memory": "1Gi", "source": "c", **fields}]}


@pytest.mark.parametrize(
    ("kind", "spec", "is_valid"),
    [
        *(("Scenario", {"horizon": one}, True) for one in ("1h30m", "10 Minutes", "1.5d", "5MS")),
        *(("Scenario", {"horizon": one}, False) for one in (60, "60", "1M", "5x", "-1h", "0s", 0, True)),
        *(("Scenario", one, False) for one in ({"horizn": "1h"}, {"seed": "1"}, {"seed": -1}, {"ties": "first"})),
        *(("Scenario", {"expect": [one]}, False) for one in ("pendng == 0", "unavailable < 1s", "pending")),
        *(("Model", usage(memory=one), True) for one in ("64 GiB", "1e9", 2**30)),
        *(("Model", usage(memory=one), False) for one in ("64GB", "-1Gi", "much", ["1Gi"])),
        ("Model", {"usage": [{"namespace": "a"}]}, False),
        ("Model", {"network": None}, True),
        ("Placement", {"pods": [{"namespace": "a", "pod": "b", "nod": "c"}]}, False),
    ],
)
def test_schema_and_loader_agree(kind, spec, is_valid, tmp_path):
    (file := tmp_path / "file.json").write_text(
        json.dumps({"apiVersion": "gxsim/v1alpha1", "kind": kind, "spec": spec})
    )
    assert (not complaints(file)) == is_valid
    if is_valid:
        read_kind(read_one(file), kind)
    else:
        with pytest.raises(gxsim.ScenarioError):
            read_kind(read_one(file), kind)


@pytest.mark.parametrize(
    ("fault", "is_valid"),
    [
        ({"kind": "NodeChaos", "action": "node-stop", "at": "2:30 pm"}, True),
        ({"kind": "NodeChoas", "action": "node-stop"}, False),
        ({"kind": "NodeChaos", "action": "pod-kill"}, False),
        ({"kind": "NodeChaos", "action": "node-stop", "parameters": {"latency": "1s"}}, False),
        ({"kind": "NetworkChaos", "action": "delay", "parameters": {"latency": "1s"}}, True),
        ({"kind": "NetworkChaos", "action": "delay", "parameters": {"latency": "slow"}}, False),
        ({"kind": "Workflow", "action": "serial", "steps": [{"kind": "PodChaos", "action": "pod-kil"}]}, False),
    ],
)
def test_the_schema_knows_the_actions_and_parameters_of_faults(fault, is_valid):
    document = {"apiVersion": "gxsim/v1alpha1", "kind": "Scenario", "spec": {"faults": [fault]}}
    assert validator("Scenario").is_valid(document) == is_valid


@pytest.mark.slow
def test_the_files_run_from_any_folder_and_name_what_the_cluster_has(folder, monkeypatch):
    starter = gxsim.init("shop.yaml", "a/b")
    assert starter.node == "worker-2"
    monkeypatch.chdir(folder / "a")
    case = gxsim.load("b/scenario.yaml")
    assert {one.argument for one in case.scenario.expect} == {"", "shop/web", "shop/cart", "shop/postgres"}
    assert {need.label for need in case.model.needs} == {"inferred"}
    assert case.model.usage == case.model.growth == case.model.populations == ()
    without_model = gxsim.run([folder / "shop.yaml", "b/scenario.yaml", _empty_model(folder)], advise=False)
    assert gxsim.run(case, advise=False).table("services").equals(without_model.table("services"))
    for file in map(Path, ("b/model.yaml", "b/scenario.yaml")):
        assert not complaints(file)
        assert (file.parent / file.read_text().splitlines()[0].partition("$schema=")[2]).is_file()


def _empty_model(folder):
    (folder / "empty.yaml").write_text("{apiVersion: gxsim/v1alpha1, kind: Model, spec: {}}")
    return folder / "empty.yaml"


@pytest.mark.slow
def test_each_example_is_valid_alone_and_all_run_together(folder):
    starter = gxsim.init("shop.yaml")
    example = re.compile(r"^( +)# ", re.MULTILINE)
    for file, kind in ((starter.model, "Model"), (starter.scenario, "Scenario")):
        text = file.read_text()
        for match in example.finditer(text):
            file.write_text(text[: match.start()] + match[1] + text[match.end() :])
            read_kind(read_one(file), kind)
        file.write_text(example.sub(r"\1", text))
        assert not complaints(file)
    case = gxsim.load(starter.scenario)
    assert [growth.workload for growth in case.model.growth] == ["postgres"]
    assert not [note for note in case.notes if "model.yaml" in note.source]
    gxsim.run(case, advise=False)


@pytest.mark.slow
def test_names_stay_text_in_yaml_and_in_the_printed_command(folder):
    (folder / (name := "it's: #1 ${IMAGE}\u2028.yaml")).write_text(APP)
    words = ["init", "-f", name, "--out=-a b", "--node-shape", f"{SHAPE},name=1e3,zone=on", "--set-var", "IMAGE=a;b"]
    next_step = CliRunner().invoke(app, words, catch_exceptions=False).stdout.partition("Next: ")[2]
    command = next_step.partition("gxsim ")[2].replace("\\\n", "").replace("GXSIM_REDACTED", "app")
    printed = (
        CliRunner().invoke(app, [*shlex.split(command), "-o", "json", "--no-advise"], catch_exceptions=False).stdout
    )
    assert "no_endpoint(no/null)" in printed


@pytest.mark.slow
def test_the_files_do_no_harm_in_the_folder_of_the_cluster(folder):
    before = gxsim.place(".")
    gxsim.init(".")
    for paths in (".", "scenario.yaml"):
        after = gxsim.place(paths)
        assert [*after.pods().rows()] == [*before.pods().rows()]
        assert [note.subject for note in after.notes] == [note.subject for note in before.notes]
    scenario = Path("scenario.yaml").read_text()
    assert gxsim.init(".", force=True).scenario.read_text() == scenario


@pytest.mark.parametrize("name", ["scenario.yaml", "gxsim-schemas/model.schema.json"])
def test_a_file_that_is_there_is_replaced_only_by_force(folder, name):
    (folder / "gxsim-schemas").mkdir()
    (folder / name).write_text("mine")
    with pytest.raises(gxsim.ScenarioError, match=f"{name}: .*force"):
        gxsim.init("shop.yaml")
    assert (folder / name).read_text() == "mine"
    assert not (folder / "model.yaml").exists()
    gxsim.init("shop.yaml", force=True)
    assert (folder / name).read_text() != "mine"


def test_what_cannot_be_named_or_run_is_refused_and_nothing_is_written(folder):
    (folder / "app.yaml").write_text(APP)
    (folder / "shop.yaml").rename("model.yaml")
    for paths, problem in (("-", "^-: "), ("app.yaml", "no node"), ("model.yaml", "^model.yaml: ")):
        with pytest.raises(gxsim.ScenarioError, match=problem):
            gxsim.init(paths, force=True)
    assert sorted(os.listdir()) == ["app.yaml", "model.yaml"]


@pytest.mark.parametrize(("kind", "owner"), [("Node", "worker-1"), ("ReplicaSet", "lone-7d9f8c6b5d")])
def test_the_usage_of_a_pod_without_its_workload_gets_no_note(folder, kind, owner):
    version = "v1" if kind == "Node" else "apps/v1"
    metadata = {"name": "lone-a", "namespace": "shop", "uid": "a", "labels": {"pod-template-hash": "7d9f8c6b5d"}}
    metadata["ownerReferences"] = [{"apiVersion": version, "kind": kind, "name": owner, "uid": "b", "controller": True}]
    spec = {"nodeName": "worker-1", "containers": [{"name": "a", "image": "a"}]}
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec, "status": {"phase": "Running"}}
    Path("pod.json").write_text(json.dumps(pod))
    starter = gxsim.init(["shop.yaml", "pod.json"])
    starter.model.write_text(starter.model.read_text().replace("    # {namespace", "    {namespace"))
    case = gxsim.load(starter.scenario)
    assert any(entry.workload.startswith("lone") for entry in case.model.usage)
    assert not [note for note in case.notes if "model.yaml" in note.source]


def test_the_model_has_no_external_host_from_a_secret(folder):
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "queue", "namespace": "shop"}}
    secret["stringData"] = {"QUEUE_URL": "amqp://otter.example.com:5672"}
    env = [{"name": "MAIL_HOST", "value": "mail.example.com"}]
    main = b.container(env=env, envFrom=[{"secretRef": {"name": "queue"}}])
    path = b.write_yaml(folder / "app.yaml", [secret, b.deployment("shop/web", containers=[main])])
    gxsim.init(path, folder / "out", node_shapes=SHAPE)
    model = (folder / "out" / "model.yaml").read_text()
    assert ("mail.example.com" in model, "otter" in model) == (True, False)
