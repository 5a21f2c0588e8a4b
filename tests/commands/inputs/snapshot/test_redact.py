"""A snapshot holds no planted credential, gives the same answers, and shows no false change."""

import base64
import json
import random
import re
import string
from collections.abc import Callable
from pathlib import Path

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.cli import app
from gxsim.commands.inputs.snapshot.custom_resources import ProfileWords
from gxsim.commands.inputs.snapshot.redact import mask_known_credentials, redact
from gxsim.commands.inputs.snapshot.values import PARAMETERS
from gxsim.kube.apiserver.merge import LAST_APPLIED
from gxsim.kube.apiserver.redaction import keep_redactions, mask_object
from gxsim.loader.operators.documents import read_profiles
from gxsim.util.credentials import REDACTED
from tests.support import builders as b
from tests.support.builders import Object
from tests.support.sampling import examples

SECRET = "pl4nted"


def web(secret: str = SECRET, database: str = "db", kind: str = "Deployment") -> Object:
    env = {
        "DB_PASSWORD": secret,
        "DB_URL": f"postgres://app:{secret}@{database}:80/shop",
        "CONFIG": json.dumps({"mail": {"apiKey": secret}, "flags": ["--token", secret]}),
        "LOG_LEVEL": "debug",
    }
    headers = [{"name": "Authorization", "value": f"Basic {secret}"}]
    main = b.container(
        env=[{"name": name, "value": value} for name, value in env.items()],
        command=["web", "--token"],
        args=[secret, f"--client-secret={secret}"],
        readinessProbe={"httpGet": {"port": 80, "path": f"/ready?token={secret}", "httpHeaders": headers}},
        livenessProbe={"exec": {"command": ["mysqladmin", "ping", f"-p{secret}"]}},
        lifecycle={"preStop": {"exec": {"command": ["sh", "-c", f"curl -u app:{secret} localhost"]}}},
    )
    wait = b.container("wait", command=["sh", "-c", f"until redis-cli -a {secret} -h cache ping; do sleep 1; done"])
    annotations = {"annotations": {"acme.example/api-key": secret}}
    manifest = b.workload(
        kind, "shop/web", 2, containers=[main], pod_spec={"initContainers": [wait]}, metadata=annotations
    )
    manifest["spec"]["template"]["metadata"] |= annotations
    return manifest


def storage_class() -> Object:
    parameters = {"restuserkey": SECRET, "resturl": f"http://admin:{SECRET}@heketi", "type": "ssd"}
    return b.storage_class("fast", parameters=parameters, mountOptions=[f"password={SECRET}"])


def cluster(kind: str = "Deployment", *, with_last_applied: bool = True) -> list[Object]:
    workload, *owned = b.running(web(kind=kind), on=["a", "b"])
    if with_last_applied:
        annotations = workload["metadata"]["annotations"] | {LAST_APPLIED: json.dumps(web(kind=kind))}
        workload = b.with_metadata(workload, annotations=annotations)
    return b.snapshot(
        *map(b.node, "abc"),
        workload,
        *owned,
        *b.running(b.deployment("shop/db"), on=["c"]),
        *b.running(b.deployment("shop/cache"), on=["a"]),
        *(b.service(f"shop/{name}") for name in ("web", "db", "cache")),
        storage_class(),
    )


def save(folder: Path, *options: str) -> tuple[str, str]:
    export, path = b.write_list(folder / "export.json", cluster()), folder / "cluster.json"
    result = CliRunner().invoke(app, ["snapshot", str(path), "-f", str(export), *options])
    assert result.exit_code == 0, result.output
    return path.read_text(), result.output


def test_no_planted_secret_is_saved(tmp_path: Path) -> None:
    text, output = save(tmp_path)
    assert SECRET not in text + output
    assert f"Redacted {redact(cluster()).count} values" in output
    assert [obj["metadata"]["name"] for obj in json.loads(text)["items"]] == [o["metadata"]["name"] for o in cluster()]


def test_keep_values_saves_everything_and_warns(tmp_path: Path) -> None:
    text, output = save(tmp_path, "--keep-values")
    assert json.loads(text)["items"] == cluster()
    assert "1. The snapshot holds secrets" in output


@pytest.mark.slow
def test_answers_and_dependencies_are_unchanged(tmp_path: Path) -> None:
    answers = []
    for objects in (cluster(), redact(cluster()).objects):
        path = b.write_list(tmp_path / "cluster.json", objects)
        loss = gxsim.lose(path, "c", advise=False)
        assert {"shop/db", "shop/web"} <= set(loss.failing_objects.columns["object"])
        results = (loss, gxsim.graph(path), gxsim.check(path), gxsim.drain(path, "a"))
        answers.append([repr(table.columns) for result in results for table in result.tables.values()])
    assert answers[0] == answers[1]


def test_revisions_that_differ_only_in_a_credential_stay_distinct() -> None:
    deployment, current = b.running(web("new"), on=[])
    previous = b.with_metadata(b.running(web("old"), on=[])[1], name="web-old")
    objects = redact([previous, current, deployment]).objects
    passwords = [obj["spec"]["template"]["spec"]["containers"][0]["env"][0]["value"] for obj in objects]
    assert passwords[0] != passwords[1] == passwords[2]
    assert all(re.fullmatch(rf"{REDACTED}_x[0-9a-f]{{4}}", password) for password in passwords)
    assert (redact(objects).objects, redact(objects).count) == (objects, 0)


@pytest.mark.slow
@pytest.mark.parametrize(("kind", "with_last_applied"), [("Deployment", True), ("StatefulSet", False)])
@pytest.mark.parametrize(
    ("change", "rolls_out"), [({}, False), ({"secret": "rotated"}, True), ({"database": "cache"}, True)]
)
def test_diff_sees_real_changes_and_no_drift(
    tmp_path: Path, kind: str, with_last_applied: bool, change: dict[str, str], rolls_out: bool
) -> None:
    path = b.write_list(tmp_path / "cluster.json", redact(cluster(kind, with_last_applied=with_last_applied)).objects)
    scaled = web(kind=kind, **change)
    scaled["spec"]["replicas"] = 3
    old = b.write_yaml(tmp_path / "old.yaml", [web(kind=kind), storage_class()])
    new = b.write_yaml(tmp_path / "new.yaml", [scaled, storage_class()])
    review = gxsim.diff([path, old], [path, new], strict=True)
    assert (review.drift.different, bool(review.replaced)) == ((), rolls_out)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("change", "rolls_out"), [({}, False), ({"secret": "rotated"}, True), ({"database": "cache"}, True)]
)
def test_whatif_rolls_out_only_real_changes(tmp_path: Path, change: dict[str, str], rolls_out: bool) -> None:
    manifest = b.write_yaml(tmp_path / "web.yaml", [web(**change), storage_class()])
    path = b.write_list(tmp_path / "cluster.json", redact(cluster()).objects)
    result = gxsim.whatif(path, apply=str(manifest), strict=True)
    assert (set(result.after.state.pod_names) != set(result.before.state.pod_names)) == rolls_out
    assert bool(gxsim.diff(path, [path, manifest]).replaced) == rolls_out


@pytest.mark.parametrize(("change", "rolls_out"), [({}, False), ({"secret": "rotated"}, True)])
def test_a_snapshot_of_manifests_rolls_out_only_real_changes(
    tmp_path: Path, change: dict[str, str], rolls_out: bool
) -> None:
    path = b.write_list(tmp_path / "cluster.json", redact([b.node("a"), web(), storage_class()]).objects)
    result = gxsim.whatif(path, apply=str(b.write_yaml(tmp_path / "web.yaml", [web(**change)])))
    assert (set(result.after.state.pod_names) != set(result.before.state.pod_names)) == rolls_out


def old_snapshot() -> list[Object]:
    """Return the cluster as releases without digests saved it."""
    return [mask_object(obj) for obj in cluster()]


@pytest.mark.parametrize("step", [1, -1])
@pytest.mark.parametrize("other", [cluster, old_snapshot, lambda: mask_known_credentials(cluster())])
def test_snapshots_of_one_cluster_do_not_differ(tmp_path: Path, other: Callable[[], list[Object]], step: int) -> None:
    first = b.write_list(tmp_path / "first.json", other())
    redacted = b.write_list(tmp_path / "redacted.json", redact(cluster()).objects)
    review = gxsim.diff(*[first, redacted][::step])
    assert (review.replaced, list(review.findings.rows())) == ((), [])


def test_a_credential_without_a_digest_is_unchanged_unless_the_last_applied_one_differs() -> None:
    live = mask_object(web())
    assert keep_redactions(live, web("rotated")) == live
    assert keep_redactions(live, web("rotated"), web()) != live
    assert keep_redactions(live, web(database="cache")) != live


def test_an_old_snapshot_that_is_saved_again_still_matches_its_manifest() -> None:
    [live] = redact([mask_object(web())]).objects
    assert keep_redactions(live, web()) == live
    assert keep_redactions(live, web(database="cache")) != live


def test_an_old_snapshot_matches_only_if_the_words_between_its_redactions_do() -> None:
    def script(program: str) -> Object:
        return b.container(args=[f"web --token {SECRET}; {program} --token {SECRET}"])

    [live] = redact([script("sleep")]).objects
    assert keep_redactions(live, mask_object(script("sleep"))) == live
    assert keep_redactions(live, mask_object(script("nginx"))) != live


def test_a_changed_last_applied_configuration_replaces_a_redacted_one() -> None:
    def applied(manifest: object) -> Object:
        return {"metadata": {"annotations": {LAST_APPLIED: json.dumps(manifest)}}}

    [live] = redact([applied(web())]).objects
    assert keep_redactions(live, applied(web())) == live
    for other in (web("rotated"), []):
        assert keep_redactions(live, applied(other)) == applied(other)


def test_empty_annotations_and_an_empty_probe_path_stay() -> None:
    manifest = {"metadata": {"annotations": None}, "spec": {"readinessProbe": {"httpGet": {"path": None}}}}
    assert redact([manifest]).objects == [manifest]


def test_the_words_of_a_model_stay() -> None:
    manifest = b.deployment("shop/web", containers=[b.container(args=["janitor"])])
    model = {"spec": {"software": [{"component": "janitor"}]}}
    assert "janitor" in repr(redact([manifest], [model]).objects)
    assert "janitor" not in repr(redact([manifest]).objects)


def draw_secret(draw: random.Random) -> str:
    match draw.randrange(6):
        case 0:
            return (
                f"{draw.choice(['violet', 'cache', 'secret'])}-{draw.choice(['otter', 'web'])}-{draw.randrange(10**4)}"
            )
        case 1:
            return base64.b64encode(draw.randbytes(draw.randrange(12, 30))).decode()
        case 2:
            return draw.randbytes(16).hex()
        case 3:
            return f"{draw.randrange(10**6, 10**11)}7"
        case 4:
            return "".join(draw.choices(string.ascii_lowercase, k=12))
        case _:
            return "".join(draw.choices(string.ascii_letters + string.digits + "!#$%&*+,.;@^_~", k=16))


TEXTS = (
    *("%s", "https://api.example.com/v1/%s", "https://api.example.com/?x=%s", "amqp://%s@db:80", "mode=%s,level=2"),
    *('{"value": "%s"}', "-Xmx1g -Dlogin=%s", "--login=%s", "login: %s\nhost: db\n", "Host=db;Login=%s", "app:%s"),
    *("until nc -z db 80; do ./tool '%s'; done", "export LOGIN=%s; exec web", "${LOGIN:-%s}"),
)


def plant(text: str) -> list[Object]:
    """Return a running workload that has *text* in each free field, under neutral names."""
    probe = {"httpGet": {"port": 80, "httpHeaders": [{"name": "X-Tenant", "value": text}]}}
    main = b.container(
        env=[{"name": "LOGIN", "value": text}],
        command=["web", text],
        args=["--tenant", text],
        readinessProbe=probe,
        lifecycle={"postStart": {"exec": {"command": ["sh", "-c", text]}}},
    )
    manifest = b.deployment("shop/web", 1, containers=[main], metadata={"annotations": {"example.com/note": text}})
    manifest["spec"]["template"]["metadata"]["annotations"] = {"note": text}
    annotations = {"example.com/note": text, LAST_APPLIED: json.dumps(manifest)}
    return [*b.running(b.with_metadata(manifest, annotations=annotations), on=["a"]), b.service("shop/db")]


@pytest.mark.parametrize("text", TEXTS)
def test_a_secret_under_a_neutral_name_is_not_saved_and_its_change_shows(text: str) -> None:
    draw = random.Random(text)
    for _ in range(examples(18)):
        secret, other = draw_secret(draw), draw_secret(draw)
        objects = plant(text % secret)
        redacted = redact(objects).objects
        saved = json.dumps(redacted)
        assert not any(secret[start : start + 10] in saved for start in range(max(1, len(secret) - 9))), secret
        assert [keep_redactions(*pair) for pair in zip(redacted, objects, strict=True)] == redacted
        assert keep_redactions(redacted[0], plant(text % other)[0])["spec"] != redacted[0]["spec"]


def test_a_secret_in_the_settings_of_a_driver_or_in_a_termination_message_is_not_saved() -> None:
    secret = "violet-otter-4821"
    status = {"lastState": {"terminated": {"reason": "Error", "message": f"cannot log in with {secret}"}}}
    objects = [
        {"kind": "StorageClass", "parameters": {"tenant": secret}},
        {"kind": "PersistentVolume", "spec": {"csi": {"volumeAttributes": {"tenant": secret}}}},
        {"kind": "PersistentVolume", "spec": {"flexVolume": {"options": {"tenant": secret}}}},
        {"kind": "Pod", "status": {"containerStatuses": [status]}},
    ]
    redacted = redact(objects)
    assert "otter" not in json.dumps(redacted.objects)
    assert redacted.count == 4
    assert [keep_redactions(*pair) for pair in zip(redacted.objects, objects, strict=True)] == redacted.objects


def test_the_settings_of_a_driver_that_gxsim_reads_stay() -> None:
    profiles = ProfileWords.for_profiles(read_profiles(()))
    keys = {"server", "clusterID", "pool", "fsName", *PARAMETERS, *profiles.attributes, *profiles.named_attributes}
    storage_class = {"kind": "StorageClass", "parameters": dict.fromkeys(sorted(keys - {""}), "fast-otter")}
    assert redact([storage_class]).objects == [storage_class]
