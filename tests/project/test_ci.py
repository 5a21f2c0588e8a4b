"""The GitHub Action, the GitLab template and the pre-commit hook, run as docs/guides/ci-gate.md gives them."""

import json
import os
import re
import shlex
import subprocess
import sys
import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from typing import Any
from urllib.parse import parse_qs, urlsplit

import pytest
import yaml

from gxsim.cli import github
from tests.support.builders import write_files
from tests.support.paths import ROOT

PAGE = (ROOT / "docs/guides/ci-gate.md").read_text(encoding="utf-8")
ACTION = yaml.safe_load((ROOT / "action.yml").read_text(encoding="utf-8"))
SHELL = {"PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}", "PYTHONPATH": str(ROOT), "PYTHONUTF8": "1"}
NODE = """---
apiVersion: v1
kind: Node
metadata: {name: NAME, labels: {kubernetes.io/hostname: NAME}}
status: {allocatable: {cpu: "4", memory: 8Gi, pods: "110"}}
"""
API = """apiVersion: apps/v1
kind: Deployment
metadata: {name: api, namespace: shop}
spec:
  replicas: 3
  selector: {matchLabels: {app: api}}
  template:
    metadata: {labels: {app: api}}
    spec: {containers: [{name: api, image: api, resources: {requests: {cpu: "1"}}}]}
"""
RELEASE = """apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: queue, namespace: shop}
spec: {chartRef: {kind: OCIRepository, name: queue}}
"""


class GitHub(HTTPServer):
    """The comments of pull request 7 of shop/manifests."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Comments)
        self.bodies: list[str] = []
        self.may_write = True
        self.environment = {
            "GITHUB_API_URL": f"http://127.0.0.1:{self.server_port}",
            "GITHUB_REPOSITORY": "shop/manifests",
            "no_proxy": "127.0.0.1",
        }


class Comments(BaseHTTPRequestHandler):
    server: GitHub

    def answer(self) -> None:
        url, bodies = urlsplit(self.path), self.server.bodies
        path, found = url.path.removeprefix("/repos/shop/manifests/issues/"), list[Any]()
        sent = json.loads(self.rfile.read(int(self.headers.get("Content-Length", 0))) or "{}")
        if self.headers["Authorization"] != "Bearer secret" or (sent and not self.server.may_write):
            self.send_error(403)
            return
        if (self.command, path) == ("GET", "7/comments"):
            size, page = (int(parse_qs(url.query)[key][0]) for key in ("per_page", "page"))
            found = [{"id": index, "body": body} for index, body in enumerate(bodies)][(page - 1) * size :][:size]
        elif (self.command, path) == ("POST", "7/comments"):
            bodies.append(sent["body"])
        else:
            bodies[int(path.removeprefix("comments/"))] = sent["body"]
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps(found).encode())

    do_GET = do_POST = do_PATCH = answer


@pytest.fixture
def server() -> Iterator[GitHub]:
    with GitHub() as one:
        threading.Thread(target=one.serve_forever, args=(0.01,), daemon=True).start()
        yield one
        one.shutdown()


@pytest.fixture
def repository(tmp_path: Path) -> Path:
    """The documented layout, with a change from three replicas to one that is staged."""
    top = tmp_path / "repository"
    for name, text in {
        "cluster/nodes.yaml": "".join(NODE.replace("NAME", n) for n in "abc"),
        "apps/api.yaml": API,
    }.items():
        (top / name).parent.mkdir(parents=True)
        (top / name).write_text(text)
    commit = "git -c user.name=a -c user.email=a@example.org commit -qm first"
    run(f"git init -q; git add .; {commit}; git update-ref refs/remotes/origin/main HEAD", top).check_returncode()
    (top / "apps/api.yaml").write_text(API.replace("replicas: 3", "replicas: 1"))
    run("git add .", top).check_returncode()
    return top


def run(script: str, folder: Path, **environment: str) -> subprocess.CompletedProcess[str]:
    words = ["bash", "-eo", "pipefail", "-c", script]
    return subprocess.run(words, cwd=folder, env=SHELL | environment, capture_output=True, encoding="utf-8")


def documented(name: str) -> Any:
    return yaml.safe_load(PAGE.split(f"```yaml\n# {name}\n")[1].split("```")[0])


def run_action(
    repository: Path, server: GitHub, name: str = "Compare the placements", /, **inputs: str
) -> tuple[int, str, str]:
    """Exit code, log and job summary of the documented workflow, with *inputs* beside its own."""
    given = documented(".github/workflows/placement.yaml")["jobs"]["gate"]["steps"][-1]["with"]
    given = {name: value for name, value in given.items() if name != "fetch-charts"} | inputs  # no network
    assert given.keys() <= ACTION["inputs"].keys()
    context = {"github.token": "secret", "github.event.pull_request.number": "7"}
    context |= {"steps.venv.outputs.bin": str(Path(sys.executable).parent), "steps.venv.outputs.libraries": ""}

    def filled(text: str) -> str:
        return re.sub(r"\$\{\{ (\S+) \}\}", lambda found: context[found[1]], text)

    context |= {f"inputs.{name}": given.get(name, filled(one["default"])) for name, one in ACTION["inputs"].items()}
    step = next(one for one in ACTION["runs"]["steps"] if one.get("name") == name)
    summary = repository.parent / "summary.md"
    summary.touch()
    runner = {"GITHUB_STEP_SUMMARY": str(summary), "GITHUB_BASE_REF": "main", "RUNNER_TEMP": str(repository.parent)}
    own = {name: filled(value) for name, value in step["env"].items()}
    done = run(step["run"], repository, **runner | own | server.environment)
    return done.returncode, done.stdout, summary.read_text(encoding="utf-8")


@pytest.mark.slow
def test_the_action_comments_annotates_and_fails(repository: Path, server: GitHub) -> None:
    code, log, summary = run_action(repository, server)
    assert code == 1
    assert "Deployment shop/api (apps/api.yaml:5)" in summary
    assert server.bodies == [f"<!-- gxsim: placement -->\n{summary.strip()}"]
    assert "\n::error file=apps/api.yaml,line=5,title=gxsim%3A replicas::shop/api: 3 → 1 replicas" in log


@pytest.mark.slow
def test_the_action_and_the_gitlab_job_judge_capacity_on_node_shapes(repository: Path, server: GitHub) -> None:
    write_files({"apps/api.yaml": API.replace('cpu: "1"', 'cpu: "2"')}, repository)
    script = "\n".join(yaml.safe_load((ROOT / "templates/gitlab-ci.yml").read_text())["gxsim"]["script"])
    variables = {"GXSIM_PATHS": "apps", "CI_MERGE_REQUEST_DIFF_BASE_SHA": "HEAD"}
    for shapes, expected in (("", 0), ("count=3,cpu=1500m,memory=8Gi\n", 1)):
        assert run_action(repository, server, paths="apps", **{"node-shapes": shapes})[0] == expected
        assert run(script, repository, **variables, GXSIM_NODE_SHAPES=shapes).returncode == expected


@pytest.fixture
def with_chart(repository: Path, helm: str) -> None:
    """Replace the change by one of Helm values, which a suite accepts in part."""
    exception = {"object": "shop/api", "rule": "replicas", "reason": "One licence", "lastDay": "2999-01-01"}
    suite = {"apiVersion": "gxsim/v1alpha1", "kind": "BenchSuite", "metadata": {"name": "shop"}}
    files = {
        "apps/Chart.yaml": "apiVersion: v2\nname: api\nversion: 1.0.0\n",
        "apps/templates/api.yaml": API.replace("replicas: 3", "replicas: {{ .Values.count }}"),
        "the values.yaml": "count: 3\n",
        "the suite.yaml": yaml.safe_dump(suite | {"spec": {"exceptions": [exception]}}),
    }
    write_files(files, repository)
    amend = "git -c user.name=a -c user.email=a@example.org commit -qm chart"
    script = f"git rm -qf apps/api.yaml; git add .; {amend}; git branch -f before"
    run(script, repository).check_returncode()
    write_files({"the values.yaml": "count: 1\n"}, repository)


@pytest.mark.slow
def test_the_action_takes_values_and_a_suite(repository: Path, server: GitHub, with_chart: None) -> None:
    inputs = {"base": "before", "values": "the values.yaml\n", "releases": "api=shop/api\n", "suite": "the suite.yaml"}
    _, log, summary = run_action(repository, server, **inputs)
    assert "(the values.yaml:1)" in summary
    assert "3 → 1 replicas. Exception until 2999-01-01: One licence" in summary
    assert re.findall(r"^::(\w+) .*title=gxsim%3A ([\w-]+)", log, re.MULTILINE) == [("error", "node-loss")]
    assert run_action(repository, server, "Compare the metrics", **inputs)[0] == 0


@pytest.mark.slow
def test_a_fork_gets_the_summary_and_does_not_fail_for_the_comment(repository: Path, server: GitHub) -> None:
    server.may_write = False
    code, log, summary = run_action(repository, server, **{"fail-on": "never"})
    assert (code, server.bodies) == (0, [])
    assert "3 → 1 replicas" in summary
    assert "::notice title=gxsim::No comment was written (HTTP Error 403" in log


@pytest.mark.slow
def test_a_change_that_cannot_be_judged_replaces_the_old_verdict(repository: Path, server: GitHub) -> None:
    server.bodies.append("<!-- gxsim: placement -->\nsafe")
    assert run_action(repository, server, base="origin/other")[0] == 2
    (body,) = server.bodies
    assert "could not be checked" in body
    assert "git fetch" in body


@pytest.mark.slow
@pytest.mark.parametrize(("allowed", "expected"), [("false", 2), ("true", 0)])
def test_an_unrendered_release_gets_the_full_comment(
    repository: Path, server: GitHub, allowed: str, expected: int
) -> None:
    write_files({"apps/api.yaml": API, "apps/queue.yaml": RELEASE}, repository)
    code, log, summary = run_action(repository, server, **{"allow-unrendered": allowed})
    assert code == expected
    assert server.bodies == [f"<!-- gxsim: placement -->\n{summary.strip()}"]
    assert "UNKNOWN" in summary
    assert "HelmRelease shop/queue" in summary
    assert ("::error file=apps/queue.yaml,line=1,title=gxsim%3A unrendered::" in log) == bool(expected)


@pytest.mark.slow
def test_the_action_runs_a_render_command_without_the_token(repository: Path, server: GitHub) -> None:
    code, _, summary = run_action(repository, server, paths="", **{"render-command": 'test -z "$TOKEN"\ncat apps/*'})
    assert (code, "3 → 1 replicas" in summary) == (1, True)


@pytest.mark.slow
def test_the_action_excludes_paths(repository: Path, server: GitHub) -> None:
    assert run_action(repository, server, exclude="samples\napps/api.yaml\n")[0] == 0


def test_the_action_caches_each_set_of_charts_under_its_own_key(tmp_path: Path) -> None:
    step = next(step for step in ACTION["runs"]["steps"] if step.get("id") == "fetched")
    for charts in ([], ["a-1.tgz"], [], ["a-2.tgz"]):
        write_files(dict.fromkeys(charts, ""), tmp_path / "gxsim-charts")
        run(step["run"], tmp_path, RUNNER_TEMP=str(tmp_path), GITHUB_OUTPUT=str(tmp_path / "output")).check_returncode()
    first, same, other = (tmp_path / "output").read_text().splitlines()
    assert first == same != other


@pytest.mark.parametrize("own", [[], ["<!-- gxsim: placement -->\nnot safe"]])
def test_no_effect_only_updates_a_comment(
    own: list[str], server: GitHub, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    others = ["> <!-- gxsim: placement -->", "<!-- gxsim: staging -->"] * 60
    server.bodies += [*others, *own]
    for name, value in (server.environment | {"TOKEN": "secret", "COMMENT": "placement", "PULL_REQUEST": "7"}).items():
        monkeypatch.setenv(name, value)
    (tmp_path / "comment").write_text("no effect")
    (tmp_path / "result").write_text(json.dumps({"hasEffect": False, "tables": {"findings": {"columns": {}}}}))
    github.main(tmp_path / "comment", tmp_path / "result")
    assert server.bodies == others + ["<!-- gxsim: placement -->\nno effect"] * len(own)


def test_ten_annotations_have_one_line_each() -> None:
    row = {
        "object": "a",
        "rule": "r",
        "severity": "warning",
        "file": "a,b",
        "line": None,
        "message": "5%\nmore",
        "fix_label": "Fix",
        "fix": "f",
    }
    found = github.annotations({name: [value] * 11 for name, value in row.items()})
    assert list(found) == ["::warning file=a%2Cb,title=gxsim%3A r::a: 5%25%0Amore. Fix: f."] * 10


@pytest.mark.slow
def test_the_comment_on_an_error_has_no_progress(repository: Path, server: GitHub, tmp_path: Path) -> None:
    write_files({"bin/gxsim": '#!/bin/sh\nprintf "progress: reading\\nwrong: $*\\n" >&2; exit 2\n'}, tmp_path)
    (tmp_path / "bin/gxsim").chmod(0o755)
    server.environment["VENV_BIN"] = str(tmp_path / "bin")
    summary = run_action(repository, server, releases="shop/api")[2]
    assert ("progress:" in summary, "--release shop/api" in summary) == (False, True)


def test_the_action_saves_machine_code_only_once_there_is_some(tmp_path: Path) -> None:
    step = next(step for step in ACTION["runs"]["steps"] if step.get("id") == "machine-code")
    runner = {"RUNNER_TEMP": str(tmp_path), "GITHUB_OUTPUT": str(tmp_path / "output"), "VENV_KEY": "linux"}
    (tmp_path / "gxsim-compiled").mkdir()
    for files in ([], ["loop.1.nbc"], [], ["queue.1.nbc"]):
        write_files(dict.fromkeys(files, ""), tmp_path / "gxsim-compiled")
        run(step["run"], tmp_path, **runner).check_returncode()
    first, same, other = (tmp_path / "output").read_text().splitlines()
    assert first == same != other
    assert first.startswith("key=compiled-linux-")


@pytest.mark.slow
def test_the_action_caches_its_own_environment_by_its_dependencies(tmp_path: Path) -> None:
    steps = {step.get("id"): step for step in ACTION["runs"]["steps"]}
    assert steps["python"]["with"]["update-environment"] is False
    runner = {"RUNNER_TEMP": str(tmp_path), "GITHUB_ACTION_PATH": ".", "GITHUB_OUTPUT": "output"}
    for dependencies in ("a", "a", "b"):
        (tmp_path / "pyproject.toml").write_text(dependencies)
        run(steps["venv"]["run"], tmp_path, PYTHON=sys.executable, **runner).check_returncode()
    first, same, other = re.findall(r"^key=.*", (tmp_path / "output").read_text(), re.MULTILINE)
    assert first == same != other


def test_the_guide_shows_a_change_that_its_latency_blocks() -> None:
    assert "The pull request is blocked" in PAGE
    assert re.search(r"(?s)\nUNSAFE [^\n]*p99\(all\) < 600ms[^`]*exit code 1\n", PAGE)


def test_the_page_names_every_input() -> None:
    assert [name for name in ACTION["inputs"] if f"`{name}`" not in (ROOT / "docs/reference/ci.md").read_text()] == []


@pytest.mark.slow
def test_the_gitlab_job_fails_and_leaves_its_files(repository: Path, with_chart: None) -> None:
    pipeline = documented(".gitlab-ci.yml")
    job = yaml.safe_load((ROOT / pipeline["include"][0]["remote"].split("VERSION/")[1]).read_text())["gxsim"]
    base = run("git rev-parse HEAD", repository).stdout.strip()
    variables = pipeline["variables"] | {"GXSIM_VALUES": "the values.yaml", "GXSIM_SUITE": "the suite.yaml"}
    variables["GXSIM_RELEASES"] = "shop/api"
    done = run("\n".join(job["script"]), repository, **variables, CI_MERGE_REQUEST_DIFF_BASE_SHA=base)
    assert done.returncode == 1
    assert "3 → 1 replicas" in (repository / job["artifacts"]["paths"][0]).read_text(encoding="utf-8")
    report = json.loads((repository / job["artifacts"]["reports"]["codequality"]).read_text(encoding="utf-8"))
    assert [(one["check_name"], one["location"]["path"]) for one in report] == [("node-loss", "the values.yaml")]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("schema", "file"),
    [
        ("github-actions", "action.yml"),
        ("gitlab-ci", "templates/gitlab-ci.yml"),
        ("github-workflows", ".github/workflows/*.yaml"),
    ],
)
def test_the_files_follow_their_schemas(schema: str, file: str) -> None:
    done = run(f"check-jsonschema --builtin-schema vendor.{schema} {file}", ROOT)
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.slow
def test_the_hook_stops_a_harmful_commit(repository: Path) -> None:
    (given,) = documented(".pre-commit-config.yaml")["repos"][0]["hooks"]
    (hook,) = yaml.safe_load((ROOT / ".pre-commit-hooks.yaml").read_text())
    assert given["id"] == hook["id"]
    done = run(f"{hook['entry']} {shlex.join(given['args'])}", repository)
    assert done.returncode == 1
    assert "apps/api.yaml:5" in done.stdout
    write_files({"apps/api.yaml": API, "apps/queue.yaml": RELEASE}, repository)
    assert run(f"{hook['entry']} {shlex.join(given['args'])}", repository).returncode == 2


def test_the_workflow_has_a_job_for_every_stage() -> None:
    refusal = run("bash .ci/run no-such-stage", ROOT)
    workflow = yaml.safe_load((ROOT / ".github/workflows/ci.yaml").read_text())
    assert refusal.returncode == 2
    assert refusal.stderr.rpartition(":")[2].split() == workflow["jobs"]["stage"]["strategy"]["matrix"]["stage"]
