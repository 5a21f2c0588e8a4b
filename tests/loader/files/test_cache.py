"""Parts shared by two inputs are read once, with the same result as reading each input alone."""

import json
import os

import pytest
import yaml

import gxsim
from gxsim.errors import ScenarioError
from gxsim.loader.apply import admission, updates
from gxsim.loader.files.cache import shared_load_cache
from gxsim.loader.files.files import LARGE_BYTES
from gxsim.loader.files.reader import read_documents
from tests.support.cases.diffs import NODES, WEB

LIMITS = """\
---
{apiVersion: v1, kind: LimitRange, metadata: {name: usual, namespace: shop},
 spec: {limits: [{type: Container, defaultRequest: {memory: 1Gi}}]}}
"""
ONE = WEB.replace("replicas: 2", "replicas: 1")
TWICE = ONE.replace("replicas: 1", "replicas: 2\n  replicas: 1")
UNKNOWN = ONE.replace("replicas: 1", "replica: 1")


def said(case):
    workloads = [(one.source, one.replicas, one.template.manifest) for one in case.cluster.workloads]
    return workloads, case.cluster.nodes, case.notes, case.digests, [one.source for one in case.objects]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("old", "new"),
    [
        (ONE, ONE),
        (ONE, f"# a comment\n{ONE}"),
        (ONE, ONE.replace("replicas: 1", "replicas: true")),
        (ONE, ONE + LIMITS),
        (TWICE, TWICE),
        (UNKNOWN, UNKNOWN),
    ],
    ids=["equal", "other lines", "true is not 1", "other defaults", "a key twice", "an unknown field"],
)
def test_the_second_input_is_as_if_it_were_read_alone(tmp_path, old, new):
    for name, text in (("old.yaml", old), ("new.yaml", new)):
        (tmp_path / name).write_text(f"{text}---\n{NODES}")
    with shared_load_cache():
        gxsim.load(tmp_path / "old.yaml")
        second = gxsim.load(tmp_path / "new.yaml")
    assert said(second) == said(gxsim.load(tmp_path / "new.yaml"))


def test_equal_files_share_their_templates(tmp_path):
    for name in ("old.yaml", "new.yaml"):
        (tmp_path / name).write_text(WEB)
    with shared_load_cache():
        old, new = (gxsim.load(tmp_path / name).cluster.workloads[0] for name in ("old.yaml", "new.yaml"))
    assert old.template is new.template


def beside_snapshot(folder, *texts):
    """The inputs of each of *texts* beside one snapshot of ONE, which is large enough to be read once."""
    objects = [*filter(None, yaml.safe_load_all(ONE + NODES))]
    for number, obj in enumerate(objects):
        obj["metadata"]["uid"] = str(number)
    (snapshot := folder / "snapshot.json").write_text(
        json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}) + " " * LARGE_BYTES
    )
    for number, text in enumerate(texts):
        (folder / f"{number}.yaml").write_text(text)
    return [[snapshot, folder / f"{number}.yaml"] for number in range(len(texts))]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("old", "new"),
    [(ONE, WEB), (WEB, WEB), (UNKNOWN, UNKNOWN), (ONE.replace("  replicas: 1\n", ""),) * 2],
    ids=["another manifest", "a change", "an unknown field", "a field that is kept"],
)
def test_the_second_input_beside_a_snapshot_is_as_if_it_were_read_alone(tmp_path, old, new):
    first, second = beside_snapshot(tmp_path, old, new)
    with shared_load_cache():
        gxsim.load(first)
        case = gxsim.load(second)
    assert said(case) == said(gxsim.load(second))


def test_a_manifest_that_changes_nothing_is_applied_once(tmp_path, monkeypatch):
    applied, apply = [], updates.apply_manifest
    monkeypatch.setattr(updates, "apply_manifest", lambda live, obj: applied.append(obj["kind"]) or apply(live, obj))
    with shared_load_cache():
        cases = [gxsim.load(inputs) for inputs in beside_snapshot(tmp_path, ONE, ONE)]
    assert applied.count("Deployment") == 1
    assert not any(case.cluster.applied_kinds for case in cases)


def test_an_edit_in_a_notebook_admits_only_the_workloads_that_it_changes(tmp_path, monkeypatch):
    (tmp_path / "cluster.yaml").write_text(f"{WEB}---\n{NODES}")
    cluster, admitted = gxsim.cluster(tmp_path / "cluster.yaml"), []
    admit = admission.with_admitted_template
    monkeypatch.setattr(
        admission, "with_admitted_template", lambda obj, *rest: admitted.append(obj) or admit(obj, *rest)
    )
    assert cluster.add_nodes("m6i.xlarge", 1).case
    assert not admitted
    assert cluster.scale("web", 3).case
    assert admitted


def write_large(file, name, *, written_s):
    metadata = {"name": name, "annotations": {"text": "x" * LARGE_BYTES}}
    file.write_text(json.dumps({"apiVersion": "v1", "kind": "Namespace", "metadata": metadata}))
    os.utime(file, (written_s, written_s))


def test_a_large_file_is_read_once(tmp_path):
    write_large(file := tmp_path / "large.json", "one", written_s=1)
    digests = {}, {}
    with shared_load_cache():
        first, second = (read_documents([file], one) for one in digests)
    assert first[0] is second[0]
    assert digests[0] == digests[1] != {}


@pytest.mark.parametrize(("name", "written_s"), [("two", 2), ("three", 1)], ids=["as long", "at the same time"])
def test_a_large_file_that_was_rewritten_is_read_anew(tmp_path, name, written_s):
    write_large(file := tmp_path / "large.json", "one", written_s=1)
    with shared_load_cache():
        read_documents([file])
        write_large(file, name, written_s=written_s)
        assert read_documents([file])[0].value["metadata"]["name"] == name


def documents_of(file):
    notes = []
    try:
        documents = read_documents([file], notes=notes)
    except ScenarioError as error:
        return str(error)
    return [(one.value, one.source, one.at(["data", "b"])) for one in documents], notes


MAP = "kind: ConfigMap\ndata:\n  a: x\n  b: y\n"
STREAMS = {
    "equal parts": f"{MAP}---\n{MAP}---\n{MAP}",
    "empty parts": f"---\n# nothing\n---\n\n--- # a comment\n{MAP}---\n",
    "a value after the marker": f"{MAP}--- {{data: {{a: x,\n  b: y}}}}\n",
    "an alias": f"{MAP}---\ndata:\n  a: &x {{c: d}}\n  b: *x\n",
    "an alias of another document": f"data: &x {{b: y}}\n---\n{MAP}other: *x\n",
    "a version": f"{MAP}...\n%YAML 1.1\n---\n{MAP}",
    "a tag": f"{MAP}...\n%TAG !k! tag:yaml.org,2002:\n---\ndata:\n  b: !k!int '1'\n",
    "CRLF": f"{MAP}---\n{MAP}".replace("\n", "\r\n"),
    "CR": f"{MAP}---\n".replace("\n", "\r") + f"{MAP}---\n{MAP}",
    "a marker in a block": f"data:\n  a: |+\n    ---\n    x\n\n  b: |+\n    ---\n\n---\n{MAP}",
    "a marker in quotes": f'data:\n  a: "x\n---\n  y"\n---\n{MAP}',
    "a key of dashes": f"{MAP}---x: y\n",
    "a key twice": f"{MAP}---\n{MAP}  b: z\n",
    "an error": f"{MAP}---\n{MAP} c: [\n",
}


@pytest.mark.parametrize("text", STREAMS.values(), ids=STREAMS)
def test_a_stream_that_is_read_in_parts_has_the_documents_and_lines_of_the_whole(tmp_path, text):
    (tmp_path / "old.yaml").write_bytes(f"{MAP}---\n{MAP}".encode())
    (file := tmp_path / "new.yaml").write_bytes(text.encode())
    with shared_load_cache():
        read_documents([tmp_path / "old.yaml"])
        in_parts = documents_of(file)
    assert in_parts == documents_of(file)
