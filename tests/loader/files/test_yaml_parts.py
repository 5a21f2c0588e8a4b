"""Parsing a large YAML List item by item gives the same result as parsing it whole."""

import tracemalloc

import pytest

from gxsim.errors import ScenarioError
from gxsim.loader.files import files, yaml_documents
from gxsim.loader.files.reader import read_documents


def pod(name, more=""):
    metadata = f"  metadata:\n    name: {name}\n    uid: {name}\n"
    return f"- apiVersion: v1\n  kind: Pod\n{metadata}  spec:\n    nodeName: worker-1\n{more}"


def listed(*items, kind="List"):
    return f"apiVersion: v1\nitems:\n{''.join(items)}kind: {kind}\nmetadata:\n  resourceVersion: ''\n"


TEXTS = {
    "kubectl": listed(pod("a"), pod("b"), pod("c")),
    "windows": listed(pod("a"), pod("b")).replace("\n", "\r\n"),
    "items first and last": f"kind: List\napiVersion: v1\nitems:\n{pod('a')}{pod('b')}".rstrip(),
    "typed": listed("- metadata: {name: a, uid: a}\n  spec:\n    nodeName: x\n", kind="PodList"),
    "appended": listed(pod("a")) + listed(pod("b"), pod("c")),
    "several documents": f"{listed(pod('a'))}---\n{listed(pod('b'))}",
    "comments": listed(pod("a"), "# - not an item\n\n", pod("b")),
    "block": listed(pod("a", "    hostname: |+\n      - x\n\n"), pod("b")),
    "dash in quotes": listed(pod("a"), pod("b", '    hostname: "x\n- y"\n'), pod("c")),
    "key in quotes": listed(pod("a", '    hostname: "x\nkind: y"\n'), pod("c")),
    "aliases": listed(pod("a", "    hostname: &h x\n"), pod("b", "    hostname: *h\n"), pod("c")),
    "repeated key": listed(pod("a"), pod("b", "    nodeName: worker-2\n")),
    "list in a list": listed(pod("a"), "- kind: List\n  items:\n  - {kind: Pod, apiVersion: v1}\n", pod("b")),
    "no object": listed(pod("a"), "- text\n", pod("b")),
    "no list": f"kind: Basket\napiVersion: v1\nitems:\n{pod('a')}",
    "broken": listed(pod("a"), pod("b", "    hostname: [\n"), pod("c")),
    "cut off": f"apiVersion: v1\nitems:\n{pod('a')}",
}


def outcome(file):
    notes = []
    try:
        found = read_documents([file], notes=notes)
    except ScenarioError as error:
        return str(error)
    return [(one.value, one.source, one.at(("spec", "nodeName"))) for one in found], notes


@pytest.mark.parametrize("name", TEXTS)
def test_objects_lines_notes_and_errors_are_those_of_the_whole_text(tmp_path, monkeypatch, name):
    (file := tmp_path / "cluster.yaml").write_bytes(TEXTS[name].encode())
    whole = outcome(file)
    for module in (files, yaml_documents):
        monkeypatch.setattr(module, "LARGE_BYTES", 0)
    assert outcome(file) == whole


@pytest.mark.slow
def test_the_nodes_of_a_large_list_are_never_held(tmp_path):
    labels = "    nodeSelector:\n" + "".join(f"      label-{number}: {'x' * 40}\n" for number in range(60))
    (file := tmp_path / "cluster.yaml").write_text(listed(*(pod(f"p{number}", labels) for number in range(320))))
    read_documents([file])
    tracemalloc.start()
    try:
        read_documents([file])
        peak_bytes = tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()
    assert files.LARGE_BYTES < peak_bytes < 3 * file.stat().st_size
