"""An encrypted file or a broken kustomization in a folder does not stop the answer."""

import shlex
from pathlib import Path

import pytest

import gxsim
from gxsim.cli import WITHOUT_INPUT_FOLDERS, app
from gxsim.errors import ScenarioError
from gxsim.model.base.notes import GapReason, NoteCode
from tests.support import builders as k8s
from tests.support.answers import unwrapped
from tests.support.cases.remediation import printed

GIT_CRYPT = b"\0GITCRYPT\0\xde\xad\xbe\xef\x81\x82\x83"
WEB = [k8s.node("a"), k8s.deployment("shop/web")]
STALE = "resources: [gone.yaml, job.yaml]\n"


@pytest.fixture(autouse=True)
def in_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def write(folder, files, objects=WEB):
    k8s.write_yaml(f"{folder}/web.yaml", objects)
    for name, content in files.items():
        file = Path(folder, name)
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(content if isinstance(content, bytes) else content.encode())
    return folder


def broken_kustomization(text=STALE):
    return {"tools/kustomization.yaml": text, "tools/job.yaml": k8s.dump_yaml([k8s.deployment("tools/job")])}


def list_unread(case):
    return [note.subject for note in case.notes if note.code is NoteCode.UNREAD]


@pytest.mark.parametrize(
    ("files", "patterns"),
    [
        ({"secrets.yaml": GIT_CRYPT}, ["k8s/secrets.yaml"]),
        ({"vault.yml": "$ANSIBLE_VAULT;1.1;AES256\n6231\n"}, ["k8s/vault.yml"]),
        ({"a/secrets.yaml": GIT_CRYPT, "b/secrets.yaml": GIT_CRYPT}, ["secrets.yaml"]),
        ({"a/web.yaml": GIT_CRYPT, "b/web.yaml": GIT_CRYPT}, ["k8s/a/web.yaml", "k8s/b/web.yaml"]),
        ({"my [old] key.yaml": GIT_CRYPT}, ["k8s/my ?old? key.yaml"]),
        (broken_kustomization(), ["k8s/tools"]),
        (broken_kustomization("resources: [job.yaml\n"), ["k8s/tools"]),
    ],
    ids=["git-crypt", "vault", "same name", "name of a readable file", "odd name", "stale entry", "invalid YAML"],
)
def test_an_unread_path_is_a_gap_that_its_exclusion_closes(files, patterns):
    result = gxsim.place(write("k8s", files))
    [gap] = result.beginning.gaps
    assert (result.verdict, gap.reason) == ("unknown", GapReason.UNREAD_FILE)
    assert shlex.split(gap.cause)[1::2] == patterns

    settled = gxsim.place(gxsim.load("k8s", exclude=patterns))
    assert settled.verdict == "ok"
    for case in (result.case, settled.case):
        assert [workload.key for workload in case.cluster.workloads] == ["shop/web"]


def test_a_pattern_starts_at_an_input_folder_outside_the_working_directory(tmp_path, monkeypatch):
    folder = tmp_path / write("k8s", {"secrets.yaml": GIT_CRYPT})
    (tmp_path / "elsewhere").mkdir()
    monkeypatch.chdir("elsewhere")
    [gap] = gxsim.place(folder).beginning.gaps
    assert gap.cause == "--exclude ./secrets.yaml"
    assert list_unread(gxsim.cluster(folder, exclude="./secrets.yaml").case) == []


def test_a_broken_kustomization_beside_argo_applications_is_unread():
    source = {"repoURL": "https://example.com/repo.git", "path": "apps"}
    spec = {"source": source, "destination": {"server": "https://kubernetes.default.svc", "namespace": "shop"}}
    application = k8s.resource("Application", "argocd/shop", "argoproj.io/v1alpha1", spec=spec)
    write("repo/apps", {}, [k8s.deployment("shop/web")])
    write("repo/argocd", broken_kustomization(), [application])
    case = gxsim.load("repo")
    assert list_unread(case) == ["repo/argocd/tools"]
    assert [workload.key for workload in case.cluster.workloads] == ["shop/web"]


@pytest.mark.parametrize(
    "load",
    [
        lambda: gxsim.load(["k8s/web.yaml", "k8s/keys/secrets.yaml"]),
        lambda: gxsim.load("k8s/keys"),
        lambda: gxsim.load("k8s", strict=True),
        lambda: gxsim.cluster("k8s/web.yaml").apply("k8s/keys"),
    ],
    ids=["named", "nothing else", "strict", "applied"],
)
def test_a_file_that_the_question_is_about_still_fails(load):
    write("k8s", {"keys/secrets.yaml": GIT_CRYPT})
    with pytest.raises(ScenarioError, match=r"secrets\.yaml"):
        load()


@pytest.mark.slow
def test_diff_fails_only_if_the_change_touches_the_unread_file():
    files = {"secrets.yaml": GIT_CRYPT} | broken_kustomization()
    write("old", files)
    write("new", files, [*WEB, k8s.resource("ConfigMap", "shop/flags")])
    assert gxsim.diff("old", "new").verdict == "ok"

    Path("new/secrets.yaml").write_bytes(GIT_CRYPT + b"\x84")
    with pytest.raises(ScenarioError, match=r"new/secrets\.yaml.*--exclude secrets\.yaml"):
        gxsim.diff("old", "new")
    assert gxsim.diff("old", "new", exclude="secrets.yaml").verdict == "ok"


@pytest.mark.slow
def test_commands_take_the_exclusion():
    write("k8s", {"secrets.yaml": GIT_CRYPT}, k8s.snapshot(*WEB))
    assert "--exclude k8s/secrets.yaml" in unwrapped(printed("place", "-f", "k8s").output)
    assert "secrets.yaml could not" not in printed("place", "-f", "k8s", "--exclude", "secrets.yaml").output
    assert printed("snapshot", "out.json", "-f", "k8s", "--exclude", "secrets.yaml").exit_code == 0
    commands = {command.name: command.callback for command in app.registered_commands}
    without = [name for name, command in commands.items() if "exclude" not in command.__annotations__]
    assert without == list(WITHOUT_INPUT_FOLDERS)
