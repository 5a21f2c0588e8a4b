"""Decoding each distinct field of a pod spec once gives the same result as decoding every pod."""

import pytest

from gxsim.loader.case import load_case
from gxsim.loader.files.documents import read_documents
from gxsim.loader.files.live_objects import LiveObjects
from tests.support import builders
from tests.support.paths import SHARED, TESTS

SNAPSHOTS = [
    *sorted((TESTS / "truth" / "snapshot").glob("*.json.gz")),
    *(SHARED / "truth" / "dumps" / name for name in ("kubeops/dump.json", "fury-aws/dump", "kublr-aws/dump")),
    SHARED / "truth" / "dumps" / "oneke-rke2" / "dump.tar.gz",
]


def live_pod(suffix, **fields):
    token = f"kube-api-access-{suffix}"
    mounts = [{"name": "data", "mountPath": "/data"}, {"name": token, "mountPath": "/var/run/secrets"}]
    spec = {
        "nodeName": f"node-{suffix}",
        "initContainers": [{"name": "init", "volumeMounts": mounts}],
        "containers": [{"name": "web", "volumeMounts": mounts}, {"name": "proxy"}],
        "volumes": [{"name": "data", "emptyDir": {}}, {"name": token, "projected": {"sources": []}}],
        "tolerations": [{"operator": "Exists"}],
        **fields,
    }
    metadata = {"name": f"web-{suffix}", "namespace": "shop", "uid": suffix}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec, "status": {"phase": "Running"}}


def read(folder, *objects, notes=None):
    return read_documents([builders.write_list(folder / "pods.json", objects, indent=4)], notes=notes)


@pytest.mark.slow
@pytest.mark.parametrize("path", SNAPSHOTS, ids=lambda path: f"{path.parent.name}/{path.name}")
def test_a_real_cluster_gives_the_same_case_as_when_every_pod_is_decoded(path, monkeypatch):
    if not path.exists():
        pytest.skip(f"needs {path}")
    shared = load_case(path)
    monkeypatch.setattr(LiveObjects, "decode_pod", lambda *_: None)
    plain = load_case(path)
    assert [(d.source, d.value) for d in shared.objects] == [(d.source, d.value) for d in plain.objects]
    assert repr(shared.cluster.pods) == repr(plain.cluster.pods)
    assert shared.notes == plain.notes


def test_pods_of_one_template_keep_their_own_node_and_token_volume(tmp_path):
    pods = [live_pod(suffix) for suffix in ("bbbbb", "ccccc", "ddddd")]
    documents = read(tmp_path, *pods)
    assert [document.value for document in documents] == pods
    first, _, last = (document.value["spec"] for document in documents)
    assert last["containers"][1] is first["containers"][1]
    assert last["volumes"][1]["projected"] is first["volumes"][1]["projected"]


def test_a_token_volume_name_in_another_field_is_kept(tmp_path):
    pods = [
        live_pod(suffix, containers=[{"name": "web", "args": [f"--volume=kube-api-access-{suffix}"]}])
        for suffix in ("bbbbb", "ccccc")
    ]
    assert [document.value for document in read(tmp_path, *pods)] == pods


def test_the_items_of_a_pod_list_get_their_kind(tmp_path):
    pods = [live_pod("bbbbb"), live_pod("ccccc")]
    items = [{part: pod[part] for part in ("metadata", "spec", "status")} for pod in pods]
    file = builders.write_json(tmp_path / "all.json", {"apiVersion": "v1", "kind": "PodList", "items": items})
    assert [document.value for document in read_documents([file])] == pods


def test_a_custom_resource_named_pod_keeps_its_whole_status(tmp_path):
    custom = {**live_pod("bbbbb"), "apiVersion": "example.com/v1", "status": {"colour": "green"}}
    assert read(tmp_path, custom)[0].value == custom


def test_every_pod_with_a_wrongly_typed_field_is_left_out_with_its_line(tmp_path):
    notes = []
    pods = [live_pod("bbbbb"), live_pod("ccccc", priority="high"), live_pod("ddddd", priority="high")]
    documents = read(tmp_path, *pods, notes=notes)
    lines = (tmp_path / "pods.json").read_text().splitlines()
    assert [document.value for document in documents] == pods[:1]
    assert [note.source for note in notes] == [
        f"{tmp_path / 'pods.json'}:{number}" for number, line in enumerate(lines, 1) if '"priority"' in line
    ]
