"""Parsing files into documents: line numbers, lists, Kubernetes' scalar rules and located errors."""

import gzip
import hashlib
import io
import json
import re
import tarfile
import zipfile
from pathlib import Path

import pytest
import yaml

from gxsim.errors import ScenarioError
from gxsim.loader.files.documents import Document
from gxsim.loader.files.files import LARGE_BYTES, read_texts
from gxsim.loader.files.reader import read_documents, read_one
from gxsim.model.base.notes import Note
from tests.support import builders
from tests.support.messages import Like


def written(folder: Path, name: str, text: str) -> Path:
    return builders.write_text(folder / name, text)


def refusal(path: Path) -> str:
    with pytest.raises(ScenarioError) as caught:
        read_documents([path])
    return str(caught.value).replace(str(path), path.name)


def test_a_document_knows_the_line_of_a_nested_field(tmp_path: Path) -> None:
    path = written(tmp_path, "a.yaml", "kind: A\nspec:\n  list:\n    - name: x\n      size: 3\n")
    document = read_one(path)
    assert document.at(("spec", "list", 0, "size")) == f"{path}:5"
    assert document.at(("spec", "list", 7, "none")) == f"{path}:4"


def test_lists_are_opened_and_typed_lists_give_their_items_a_kind(tmp_path: Path) -> None:
    text = "apiVersion: v1\nkind: PodList\nitems:\n- metadata: {name: a}\n- metadata: {name: b}\n"
    found = read_documents([written(tmp_path, "a.yaml", text)])
    assert [(d.value["kind"], d.value["metadata"]["name"], d.line) for d in found] == [("Pod", "a", 4), ("Pod", "b", 5)]


def test_empty_documents_and_byte_order_marks_are_no_documents(tmp_path: Path) -> None:
    found = read_documents([written(tmp_path, "a.yaml", "\ufeff---\n---\nkind: A\n---\n")])
    assert [d.value for d in found] == [{"kind": "A"}]


SCALARS = """
date: 2025-11-17
time: 12:30:45
port: 8080
mode: 0644
matcher: =
commit: 12e3
share: .5
quoted: '1e3'
8080: yes
on: ~
"""


def test_scalars_are_read_as_kubernetes_reads_them(tmp_path: Path) -> None:
    document = read_one(written(tmp_path, "a.yaml", SCALARS))
    assert document.value == {
        "date": "2025-11-17",
        "time": "12:30:45",
        "port": 8080,
        "mode": 420,
        "matcher": "=",
        "commit": 12000,
        "share": 0.5,
        "quoted": "1e3",
        "8080": True,
        "true": None,
    }


def test_json_and_standard_input_are_read(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("sys.stdin", io.StringIO("kind: B\n"))
    found = read_documents([written(tmp_path, "a.json", '{"kind": "A"}'), "-"])
    assert [d.value["kind"] for d in found] == ["A", "B"]


def test_a_folder_is_read_in_name_order(tmp_path: Path) -> None:
    written(tmp_path, "b.yaml", "n: 2\n")
    written(tmp_path, "a.yml", "n: 1\n")
    written(tmp_path, "c.txt", "n: 3\n")
    assert [d.value["n"] for d in read_documents([tmp_path])] == [1, 2]


def test_digests_are_of_the_files_text(tmp_path: Path) -> None:
    digests: dict[str, str] = {}
    path = written(tmp_path, "a.yaml", "n: 1\n")
    read_documents([path], digests)
    assert digests == {str(path): hashlib.sha256(b"n: 1\n").hexdigest()}


def test_the_last_value_of_a_key_given_twice_holds_and_is_noted(tmp_path: Path) -> None:
    notes: list[Note] = []
    path = written(tmp_path, "a.yaml", "kind: A\nspec: 1\nspec: 2\n")
    (document,) = read_documents([path], notes=notes)
    assert document.value["spec"] == 2
    assert [(note.subject, note.source) for note in notes] == [("spec", f"{path}:3")]


def test_a_value_that_contains_itself_is_refused_with_its_line(tmp_path: Path) -> None:
    path = tmp_path / "loop.yaml"
    path.write_text("kind: Scenario\nspec:\n  faults:\n    - &a {name: a, steps: [*a]}\n")
    with pytest.raises(ScenarioError, match=r"loop\.yaml:4: .*alias"):
        read_documents([path])


def test_an_anchor_may_be_set_again(tmp_path: Path) -> None:
    text = "a: &x one\nb: *x\nc: &x two\nd: *x\n---\ne: &x three\n"
    values = [document.value for document in read_documents([written(tmp_path, "a.yaml", text)])]
    assert values == [{"a": "one", "b": "one", "c": "two", "d": "two"}, {"e": "three"}]


def test_merged_mappings_give_what_is_not_given(tmp_path: Path) -> None:
    text = "base: &base {a: 1, b: 1}\nfull:\n  <<: *base\n  b: 2\nboth:\n  <<: [{c: 3}, *base]\n"
    value = read_one(written(tmp_path, "a.yaml", text)).value
    assert (value["full"], value["both"]) == ({"a": 1, "b": 2}, {"a": 1, "b": 1, "c": 3})


def test_broken_yaml_and_json_say_where(tmp_path: Path) -> None:
    assert refusal(written(tmp_path, "a.yaml", "a: [1\nb: 2\n")).startswith("a.yaml:2: invalid YAML: ")
    assert refusal(written(tmp_path, "a.json", '{"a": 1,\n}')).startswith("a.json:2: invalid JSON: ")


def test_a_tag_of_another_program_is_no_more_than_text(tmp_path: Path) -> None:
    """As in goyaml.v2 (resolve.go); mkdocs.yml and CloudFormation have such tags, and nothing they name may run."""
    path = written(tmp_path, "a.yaml", "a: !!python/object/apply:os.getcwd []\nb: !Ref x\nc: !!int '3'\n")
    assert read_one(path).value == {"a": [], "b": "x", "c": 3}


@pytest.mark.parametrize("text", ['{"a": 1}\n%s\n', '%s\n{\n  "a": 1\n}\n'], ids=["after", "before"])
def test_a_message_of_kubectl_among_the_objects_is_named(tmp_path: Path, text: str) -> None:
    message = "Warning: v1 ComponentStatus is deprecated in v1.19+"
    found = refusal(written(tmp_path, "a.json", text % message))
    assert found == Like(f"...2>&1...{message}")


def test_a_missing_file_names_the_nearest_one(tmp_path: Path) -> None:
    written(tmp_path, "nodes.yaml", "a: 1\n")
    text = refusal(tmp_path / "node.yaml")
    assert text.startswith("node.yaml: no such file or folder; did you mean ")
    assert text.endswith("nodes.yaml'?")


def test_a_comment_in_a_windows_code_page_is_read(tmp_path: Path) -> None:
    (tmp_path / "a.yaml").write_bytes(b"kind: A  # M\xfcller\n")
    assert [document.value for document in read_documents([tmp_path / "a.yaml"])] == [{"kind": "A"}]


def test_binary_files_and_empty_folders_are_refused(tmp_path: Path) -> None:
    (tmp_path / "a.yaml").write_bytes(b"\x89PNG\r\n\x1a\n\0\0\0\rIHDR")
    assert refusal(tmp_path / "a.yaml") == Like("a.yaml...invalid YAML...")
    (tmp_path / "sub").mkdir()
    assert refusal(tmp_path / "sub") == Like("sub: ....yaml, .yml, .json...")


PODS = """{"kind": "PodList", "apiVersion": "v1",
 "items": [
  {"metadata": {"name": "a"}},
  {"metadata":
    {"name": "b"}}]}
"""


def names(documents: list[Document]) -> list[tuple[str, str, int]]:
    return [(d.value["kind"], d.value["metadata"]["name"], d.line) for d in documents]


def test_items_and_fields_of_json_know_their_lines(tmp_path: Path) -> None:
    path = written(tmp_path, "a.json", PODS)
    found = read_documents([path])
    assert names(found) == [("Pod", "a", 3), ("Pod", "b", 4)]
    assert found[1].at(("metadata", "name")) == f"{path}:5"
    assert found[1].at(("spec", "nodeName")) == f"{path}:4"


def test_json_values_one_after_the_other_are_all_read(tmp_path: Path) -> None:
    one = '{"kind": "A", "metadata": {"name": "x"}}\n'
    path = written(tmp_path, "a.json", one + PODS + one)
    assert names(read_documents([path])) == [("A", "x", 1), ("Pod", "a", 4), ("Pod", "b", 5), ("A", "x", 7)]


LIST = "apiVersion: v1\nitems:\n- kind: Pod\n  metadata:\n    name: {}\nkind: List\nmetadata:\n  resourceVersion: ''\n"
OBJECT = "apiVersion: v1\nkind: Node\nmetadata:\n  uid: u\n  name: {}\n"
KIND_FIRST = "kind: Node\napiVersion: v1\nmetadata:\n  uid: u\n  name: {}\n"


@pytest.mark.parametrize(
    ("parts", "lines"),
    [
        pytest.param((LIST, LIST, LIST), {"a": 3, "b": 11, "c": 19}, id="lists"),
        pytest.param((OBJECT, LIST, OBJECT), {"a": 1, "b": 8, "c": 14}, id="objects and a list"),
        pytest.param((OBJECT, KIND_FIRST, OBJECT), {"a": 1, "b": 6, "c": 11}, id="keys in another order"),
    ],
)
def test_yaml_appended_without_a_separator_is_all_read(
    tmp_path: Path, parts: tuple[str, ...], lines: dict[str, int]
) -> None:
    """What ``kubectl get -o yaml >> FILE`` leaves after several calls."""
    notes: list[Note] = []
    text = "".join(part.format(name) for part, name in zip(parts, "abc", strict=True))
    found = read_documents([written(tmp_path, "a.yaml", text)], notes=notes)
    assert {one.value["metadata"]["name"]: one.line for one in found} == lines
    assert {one.at(("metadata", "name")) for one in found} == {
        f"{tmp_path / 'a.yaml'}:{number}"
        for number, line in enumerate(text.splitlines(), 1)
        if line.strip().startswith("name:")
    }
    assert notes == []


def test_manifests_without_a_separator_are_refused(tmp_path: Path) -> None:
    """kubectl reads them as one object, whose last keys hold, so that the first one is never applied."""
    text = "".join(part.format(name).replace("  uid: u\n", "") for part, name in ((OBJECT, "a"), (KIND_FIRST, "b")))
    with pytest.raises(ScenarioError, match=r"a\.yaml:5: .*---"):
        read_documents([written(tmp_path, "a.yaml", text)])


def test_a_number_of_many_digits_is_text(tmp_path: Path) -> None:
    (document,) = read_documents([written(tmp_path, "a.yaml", f"replicas: {'9' * 6000}")])
    assert document.value == {"replicas": "9" * 6000}


@pytest.mark.parametrize("repeated", ["kind", "apiVersion", "metadata"])
@pytest.mark.parametrize("at", range(5))
def test_a_key_given_twice_begins_no_other_object(tmp_path: Path, repeated: str, at: int) -> None:
    fields = {"apiVersion": "v1", "kind": "Pod", "metadata": "{name: a}", "spec": "{}"}
    given = [f"{key}: {value}\n" for key, value in fields.items()]
    given.insert(at, f"{repeated}: {fields[repeated]}\n")
    notes: list[Note] = []
    (document,) = read_documents([written(tmp_path, "a.yaml", "".join(given))], notes=notes)
    assert document.value == {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a"}, "spec": {}}
    assert [note.subject for note in notes] == [repeated]


def test_empty_lists_hold_nothing(tmp_path: Path) -> None:
    assert read_documents([written(tmp_path, "a.json", '{"kind": "PodList", "items": null}')]) == []
    assert read_documents([written(tmp_path, "a.yaml", "kind: List\nitems: []\n")]) == []


@pytest.mark.parametrize("suffix", ["json", "yaml"])
def test_one_page_of_a_list_is_not_taken_for_all_of_it(tmp_path: Path, suffix: str) -> None:
    def page(name: str, **metadata: object) -> Path:
        items = [{"metadata": {"name": name}}]
        value = {
            "kind": "NodeList",
            "apiVersion": "v1",
            "metadata": {"resourceVersion": "9", **metadata},
            "items": items,
        }
        path = tmp_path / f"{name}.{suffix}"
        path.write_text(json.dumps(value) if suffix == "json" else yaml.safe_dump(value))
        return path

    first, second = page("a", **{"continue": "eyJ2", "remainingItemCount": 2}), page("b", **{"continue": "eyJ3"})
    with pytest.raises(ScenarioError, match=r"nodes.* 2 .*metadata\.continue.* kubectl get nodes"):
        read_documents([first, second])
    assert [document.value["metadata"]["name"] for document in read_documents([first, second, page("c")])] == [
        "a",
        "b",
        "c",
    ]


def test_bare_arrays_are_lists_whose_kind_may_be_told_by_the_name_of_folder_or_file(tmp_path: Path) -> None:
    (tmp_path / "pods").mkdir()
    written(tmp_path / "pods", "jobs.json", '[{"metadata": {"name": "a"}}]')
    written(tmp_path, "storage-classes.json", '[{"metadata": {"name": "b"}}, {"kind": "A", "metadata": {"name": "c"}}]')
    written(tmp_path, "nodes.yaml", "- metadata: {name: d}\n")
    assert names(read_documents([tmp_path])) == [
        ("Node", "d", 1),
        ("Pod", "a", 1),
        ("StorageClass", "b", 1),
        ("A", "c", 1),
    ]


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-32"])
def test_unicode_in_any_encoding_is_read(tmp_path: Path, encoding: str) -> None:
    (tmp_path / "a.yaml").write_bytes("kind: A\r\nname: Müller\r\n".encode(encoding))
    (tmp_path / "a.json").write_bytes('{"kind": "A", "name": "Müller"}'.encode(encoding))
    assert [d.value for d in read_documents([tmp_path])] == [{"kind": "A", "name": "Müller"}] * 2


def archive_of(folder: Path, name: str, mode: str) -> Path:
    path = folder / name
    with tarfile.open(path, mode) as archive:  # type: ignore[call-overload]
        for member in ("b/pods.json", "b/notes.txt", "b/._pods.json"):
            info = tarfile.TarInfo(member)
            info.size = len(PODS)
            archive.addfile(info, io.BytesIO(PODS.encode()))
    return path


def test_archives_are_opened_whatever_their_name(tmp_path: Path) -> None:
    zipped = tmp_path / "bundle.zip"
    with zipfile.ZipFile(zipped, "w") as archive:
        archive.writestr("b/pods.json", PODS)
    packed = [archive_of(tmp_path, "b.tar.gz", "w:gz"), archive_of(tmp_path, "b.tar", "w"), zipped]
    packed.append(packed[0].rename(tmp_path / "bundle"))
    for path in packed[1:]:
        found = read_documents([path])
        assert names(found) == [("Pod", "a", 3), ("Pod", "b", 4)]
        assert found[0].source == f"{path}/b/pods.json:3"
    (tmp_path / "pods.json.gz").write_bytes(gzip.compress(PODS.encode()))
    assert len(read_documents([tmp_path / "pods.json.gz"])) == 2


def test_files_that_end_in_the_middle_say_so(tmp_path: Path) -> None:
    path = written(tmp_path, "a.json", PODS[:-20])
    assert refusal(path) == Like("a.json:5: ...truncated...")
    packed = archive_of(tmp_path, "b.tar.gz", "w:gz")
    packed.write_bytes(packed.read_bytes()[:-30])
    assert refusal(packed) == Like("b.tar.gz: ...truncated...")


def test_archives_in_a_folder_are_noted_not_opened(tmp_path: Path) -> None:
    archive_of(tmp_path, "b.tar.gz", "w:gz")
    assert refusal(tmp_path) == Like(".../b.tar.gz: ... -f ...")
    written(tmp_path, "a.json", PODS)
    notes: list[Note] = []
    assert len(read_documents([tmp_path], notes=notes)) == 2
    assert [note.subject for note in notes] == [str(tmp_path / "b.tar.gz")]


def test_the_logs_that_a_cluster_dump_prints_are_passed_over(tmp_path: Path) -> None:
    logs = (
        "==== START logs for container c of pod d/p ====\n{ not json\n==== END logs for container c of pod d/p ====\n"
    )
    assert len(read_documents([written(tmp_path, "dump.txt", PODS + logs + PODS)])) == 4
    end = "Cluster info dumped to standard output\n"
    assert len(read_documents([written(tmp_path, "dump.json", PODS + logs + end)])) == 2


def test_a_cluster_dump_without_kinds_says_what_to_run_instead(tmp_path: Path) -> None:
    """Before version 1.14 kubectl printed its internal types, which have no names for JSON."""
    dump = '{\n    "selfLink": "/api/v1/nodes",\n    "Items": [\n        {"name": "a", "Spec": {}}\n    ]\n}\n'
    assert "kubectl get nodes,pods," in refusal(written(tmp_path, "dump.txt", dump))


def test_yaml_that_ends_in_the_middle_says_so(tmp_path: Path) -> None:
    text = "apiVersion: v1\nitems:\n- kind: Pod\n  metadata:\n    name: a\n    namespace: shop\n"
    for end, line in ((text, 7), (text + "    labels:\n      app", 8), (text + '    uid: "9f2', 7)):
        assert re.match(rf"a\.yaml:{line}: .*truncated", refusal(written(tmp_path, "a.yaml", end)))


def test_an_empty_file_says_that_its_command_has_failed(tmp_path: Path) -> None:
    assert refusal(written(tmp_path, "a.yaml", "\n")) == Like("a.yaml...empty...")
    assert read_documents(["/dev/null"]) == []


def test_overlays_are_read_only_where_they_are_named(tmp_path: Path) -> None:
    (tmp_path / "overlays" / "prod").mkdir(parents=True)
    written(tmp_path / "overlays" / "prod", "a.yaml", "n: 1\n")
    written(tmp_path, "b.yaml", "n: 2\n")
    notes: list[Note] = []
    assert [d.value["n"] for d in read_documents([tmp_path], notes=notes)] == [2]
    assert notes[0].reason.endswith(f"-f {tmp_path / 'overlays' / 'prod'}")
    assert [d.value["n"] for d in read_documents([tmp_path / "overlays"])] == [1]


def test_fields_that_json_gives_twice_are_noted(tmp_path: Path) -> None:
    notes: list[Note] = []
    path = written(tmp_path, "a.json", '{"kind": "A",\n "spec": {"n": 1,\n  "n": 2}}')
    assert read_documents([path], notes=notes)[0].value["spec"] == {"n": 2}
    assert [(note.subject, note.source) for note in notes] == [("spec.n", f"{path}:3")]


@pytest.mark.parametrize(
    ("text", "said"),
    [
        (
            "NAME    READY   STATUS\nweb-1   1/1     Running\n",
            "...kubectl get...gxsim snapshot",
        ),
        (
            "Name:         web-1\nNamespace:    shop\n",
            "...kubectl describe...gxsim snapshot",
        ),
        ("Error from server (Forbidden): nodes is forbidden\n", "...kubectl...Error from server"),
    ],
)
def test_what_kubectl_prints_for_people_is_told_from_objects(tmp_path: Path, text: str, said: str) -> None:
    assert refusal(written(tmp_path, "a.yaml", text)) == Like(f"a.yaml: {said}...")


def test_templates_and_addresses_say_how_to_bring_their_objects(tmp_path: Path) -> None:
    text = "kind: A\nmetadata:\n  name: {{ .Release.Name }}\n"
    assert refusal(written(tmp_path, "a.yaml", text)).endswith("into -f -, or leave it out with --exclude")
    assert refusal(Path("https://example.com/a.yaml")).endswith("curl -sL URL | gxsim … -f -")


def test_a_stream_of_a_server_that_lacks_its_last_line_end_is_noted(tmp_path: Path) -> None:
    notes: list[Note] = []
    text = 'kind: A\nmetadata:\n  creationTimestamp: "2026-03-01T08:00:00Z"\n---\nkind: B\nmetadata:\n  na'
    read_documents([written(tmp_path, "a.yaml", text.removesuffix("\n  na"))], notes=notes)
    assert ["truncated" in note.reason for note in notes] == [True]


def test_json_that_is_nested_too_deeply_is_refused(tmp_path: Path) -> None:
    depth = 100_000
    (tmp_path / "deep.json").write_text(f'{{"kind": {"[" * depth}{"]" * depth}}}')
    with pytest.raises(ScenarioError, match="nested too deeply"):
        read_documents([tmp_path / "deep.json"])


MANIFEST = "apiVersion: v1\nkind: Node\nmetadata: {name: a}\n"


@pytest.mark.parametrize("packed", [False, True], ids=["folder", "archive"])
def test_all_that_a_folder_or_archive_may_have_meant_is_named_first(tmp_path: Path, packed: bool) -> None:
    folder = tmp_path / "in"
    for name in ("in/node.yaml", "in/.k8s/a.yaml", "in/.git/b.yaml", "in/web.yaml.tmpl", "real/web.yaml"):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(MANIFEST)
    (folder / "empty.yaml").touch()
    (folder / "apps").symlink_to("../real")
    (folder / "gone.yaml").symlink_to("nowhere.yaml")
    with tarfile.open(tmp_path / "in.tar", "w") as archive:
        archive.add(folder, ".")
    path, notes = tmp_path / "in.tar" if packed else folder, list[Note]()
    assert len(read_documents([path], notes=notes)) == 1
    named = sorted(note.subject.removeprefix(f"{path}/") for note in notes if note.first)
    assert named == [".k8s/a.yaml", "apps", "empty.yaml", "gone.yaml", "web.yaml.tmpl"]


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
@pytest.mark.parametrize("text", [f"---\n{MANIFEST}", '{"kind": "Node"}\r\n'], ids=["yaml", "json"])
def test_files_with_byte_order_marks_may_be_joined(tmp_path: Path, text: str, encoding: str) -> None:
    (tmp_path / "joined").write_bytes(2 * text.encode(encoding))
    assert [document.value["kind"] for document in read_documents([tmp_path / "joined"])] == ["Node", "Node"]


@pytest.mark.parametrize(
    ("content", "hint"),
    [
        (2 * '{"kind": "Node"}'.encode("utf-8-sig"), "byte-order mark"),
        (MANIFEST.encode() + f"---\n{MANIFEST}".encode("utf-16"), "save all of it as UTF-8"),
        (gzip.compress(gzip.compress(MANIFEST.encode(), mtime=0), mtime=0), "extract it"),
    ],
    ids=["mark within a line", "appended UTF-16", "compressed twice"],
)
def test_the_error_for_stray_bytes_has_a_fix(tmp_path: Path, content: bytes, hint: str) -> None:
    (tmp_path / "joined").write_bytes(content)
    assert hint in refusal(tmp_path / "joined")


@pytest.mark.parametrize(
    ("encoding", "padding_bytes", "is_reread"),
    [("utf-8", LARGE_BYTES, True), ("utf-8", 0, False), ("utf-16", LARGE_BYTES, False)],
)
def test_only_a_large_file_that_needs_no_decoding_is_reread(tmp_path, encoding, padding_bytes, is_reread):
    (tmp_path / "a.yaml").write_text(MANIFEST + " " * padding_bytes, encoding)
    (text,) = read_texts(tmp_path / "a.yaml", [])
    assert (text.stored is not None) == is_reread


def test_a_large_compressed_file_is_judged_by_its_own_size(tmp_path, monkeypatch):
    monkeypatch.setattr("gxsim.loader.files.archives.SMALL_BYTES", 0)
    (tmp_path / "a.yaml.gz").write_bytes(gzip.compress(MANIFEST.encode()))
    assert len(read_documents([tmp_path / "a.yaml.gz"])) == 1
