"""A snapshot holds no planted credential, gives the same answers, and shows no false change."""

import json
from pathlib import Path

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.cli import app
from gxsim.commands.inputs.snapshot.redact import redact
from gxsim.kube.apiserver.merge import LAST_APPLIED
from gxsim.util.credentials import REDACTED
from tests.support import builders as b
from tests.support.builders import Object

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


def test_no_planted_secret_is_saved_and_nothing_else_changes(tmp_path: Path) -> None:
    text, output = save(tmp_path)
    assert SECRET not in text + output
    assert f"Redacted {json.dumps(cluster()).count(SECRET)} credentials (best effort)" in output
    assert "--anonymise" in output
    restored = json.dumps(json.loads(text)["items"]).replace(REDACTED, SECRET)
    assert restored.replace(" ", "") == json.dumps(cluster()).replace("Basic", "").replace(" ", "")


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
    assert passwords == [f"{REDACTED}_2", REDACTED, REDACTED]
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
@pytest.mark.parametrize(("database", "rolls_out"), [("db", False), ("cache", True)])
def test_whatif_rolls_out_only_real_changes(tmp_path: Path, database: str, rolls_out: bool) -> None:
    manifest = b.write_yaml(tmp_path / "web.yaml", [web(database=database), storage_class()])
    path = b.write_list(tmp_path / "cluster.json", redact(cluster()).objects)
    result = gxsim.whatif(path, apply=str(manifest), strict=True)
    assert (set(result.after.state.pod_names) != set(result.before.state.pod_names)) == rolls_out
    assert bool(gxsim.diff(path, [path, manifest]).replaced) == rolls_out


@pytest.mark.parametrize("step", [1, -1])
def test_redacted_and_plain_snapshots_do_not_differ(tmp_path: Path, step: int) -> None:
    plain = b.write_list(tmp_path / "plain.json", cluster())
    redacted = b.write_list(tmp_path / "redacted.json", redact(cluster()).objects)
    review = gxsim.diff(*[plain, redacted][::step])
    assert (review.replaced, list(review.findings.rows())) == ((), [])
