"""With the plan's patches and the proposed exceptions, a command passes until an outage is added or lengthened."""

import json
from pathlib import Path

import pytest
import yaml
from typer.testing import CliRunner

import gxsim
from gxsim.cli import app
from tests.support import builders as b
from tests.support.paths import SHARED
from tests.support.random_clusters import random_cluster
from tests.support.sampling import examples
from tests.support.suites import component, tolerating

pytestmark = pytest.mark.slow

PRODUCTION = SHARED / "truth/production/eks.json.gz"
PROPOSED = Path("plan/exceptions.yaml.proposed")
NODES = [b.node(name, cpu=cpu, zone=f"zone-{name}") for name, cpu in zip("abc", "248", strict=True)]
COMMANDS = {"survive": ["survive", "--no-score"], "check": ["check"]}


@pytest.fixture(autouse=True)
def in_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def run(*words):
    result = CliRunner().invoke(app, [*map(str, words)])
    assert result.exit_code in (0, 1), result.output
    assert isinstance(result.exception, SystemExit | None), result.exception
    return result


def run_gate(*words):
    """Run a command for its exit code. With -q, it searches for no fixes."""
    return run(*words, "-q")


def adopt(command, *options):
    """Write the plan, and return the same command with its patches and exceptions."""
    words = [*COMMANDS[command], *options]
    run(*words, "--out", "plan")
    if PROPOSED.exists():
        words += ["-f", PROPOSED.rename("accepted.yaml")]
    return [*words, "--apply", "plan/patches"] if Path("plan/patches").exists() else words


def assert_passes(words):
    result = run_gate(*words, "--fail-on", "warning")
    assert result.exit_code == 0, result.output


def assert_fails_on_a_new_outage(words, namespace):
    added = b.write_yaml("added.yaml", [b.deployment(f"{namespace}/added", 1), b.service(f"{namespace}/added")])
    strictness = ["--fail-on", "warning"] if words[0] == "check" else []  # for check, one replica is no error
    assert run_gate(*words, "--apply", added, *strictness).exit_code == 1


@pytest.mark.parametrize("command", COMMANDS)
@pytest.mark.parametrize("seed", range(examples(12, few=2)))
def test_the_law_on_seeded_clusters(command, seed):
    snapshot, model = random_cluster(seed).write(Path())
    words = adopt(command, "-f", snapshot, "-f", model)
    if command == "survive" and json.loads(Path("plan/result.json").read_text())["plan"]["new_nodes"]:
        fixes = gxsim.survive([snapshot, model], sizes=1, score=False).plan.fixes
        words += [f"--add-node=like={fix.target.name}" for fix in fixes if fix.target.kind == "Node"]
    assert_passes(words)
    assert_fails_on_a_new_outage(words, "default")


@pytest.mark.parametrize("command", COMMANDS)
def test_the_law_on_gx(command):
    words = adopt(command, "-f", "gx")
    assert_passes(words)
    assert_fails_on_a_new_outage(words, "default")


@pytest.mark.skipif(not PRODUCTION.exists(), reason="needs the production cluster in ../shared")
@pytest.mark.parametrize("command", ["check", "survive"][: examples(2, few=1)])
def test_the_law_on_the_production_cluster(command):
    words = adopt(command, "-f", PRODUCTION)
    assert_passes(words)
    assert_fails_on_a_new_outage(words, "default")


def write_singleton(toleration_s, **metadata):
    workload, service = component("shop/cron", "cron", 1, tolerations=tolerating(toleration_s))
    return b.write_yaml("all.yaml", [*NODES, b.with_metadata(workload, **metadata), service])


@pytest.mark.parametrize(
    ("command", "annotations"),
    [("survive", {}), ("survive", {"gxsim/impact-class": "background"}), ("check", {})],
)
def test_a_longer_outage_fails_again(command, annotations):
    words = adopt(command, "-f", write_singleton(30, annotations=annotations))
    assert_passes(words)
    write_singleton(900, annotations=annotations)
    assert run_gate(*words, *(["--fail-on", "warning"] if command == "check" else [])).exit_code == 1


def test_check_accepts_errors_first_and_keeps_the_rest_of_the_folder():
    admin = b.resource(
        "ClusterRoleBinding",
        "backup",
        "rbac.authorization.k8s.io/v1",
        roleRef={"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "cluster-admin"},
        subjects=[{"kind": "ServiceAccount", "name": "backup", "namespace": "tools"}],
    )
    backup = [
        b.resource("ServiceAccount", "tools/backup"),
        *component("tools/backup", "b", serviceAccountName="backup"),
    ]
    inputs = "-f", write_singleton(30), "-f", b.write_yaml("backup.yaml", [admin, *backup])
    patch = b.write_text("plan/values/kept.yaml", "# Suggested by gxsim.")
    assert run_gate("check", *inputs).exit_code == 1
    assert_passes(adopt("check", *inputs))
    entries = yaml.safe_load(Path("accepted.yaml").read_text())["spec"]["exceptions"]
    assert (entries[0]["object"], entries[-1]["object"], patch.exists()) == ("tools/backup", "shop/cron", True)
