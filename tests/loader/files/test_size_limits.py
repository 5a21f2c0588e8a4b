"""Inputs far larger than any real cluster are rejected immediately, with their size."""

import gzip
import io
import os
import subprocess
import sys
import tarfile
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

import gxsim
from gxsim.analysis.inputs.case import resolve_case
from gxsim.analysis.questions.scenario.simulate import simulate
from gxsim.commands.changes.review.suite.suite import load_case
from gxsim.errors import ScenarioError
from gxsim.kube.apiserver.cron import starts_per_day
from gxsim.model.spec.request_paths import StationChange
from gxsim.model.spec.suite import BenchCase
from gxsim.util.kernels.keyed import keyed_service_times
from tests.support.cases.diffs import DEPLOYMENT, NODE
from tests.support.paths import ROOT
from tests.support.small_world import small_world

SCENARIO = """
apiVersion: gxsim/v1alpha1
kind: Scenario
spec:
  manifests: [cluster.yaml]
  horizon: 1h
  faults: [{name: a, kind: PodChaos, action: pod-kill, selector: {namespaces: [shop]}, schedule: 1ns}]
"""
ALIASES = "a0: &a0 [x, x, x, x, x, x, x, x, x, x]\n" + "".join(
    f"a{i}: &a{i} [{', '.join([f'*a{i - 1}'] * 10)}]\n" for i in range(1, 10)
)
LONG_ALIASES = f"a0: &a0 {'x' * 1000}\n" + "".join(
    f"a{i}: &a{i} [{', '.join([f'*a{i - 1}'] * 100)}]\n" for i in range(1, 4)
)


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        (NODE + DEPLOYMENT, "2,147,483,647 pods; gxsim simulates at most 1,000,000"),
        (ALIASES + "kind: *a9\n", r"23,456,790,122 values.* 4,000,000"),
        (LONG_ALIASES, r"1,0\d\d,\d+,\d+ letters.* 50,000,000"),
    ],
)
def test_what_is_too_large_is_refused(tmp_path: Path, text: str, problem: str) -> None:
    (tmp_path / "cluster.yaml").write_text(text)
    with pytest.raises(ScenarioError, match=problem):
        resolve_case(tmp_path / "cluster.yaml")


def test_a_fault_that_begins_each_nanosecond_is_refused(tmp_path: Path) -> None:
    (tmp_path / "cluster.yaml").write_text(NODE)
    (tmp_path / "scenario.yaml").write_text(SCENARIO)
    with pytest.raises(ScenarioError, match=r"faults\[0\]\.schedule: .*3,600,000,000,000"):
        resolve_case(tmp_path / "scenario.yaml")


CAPPED = """
import resource, sys
import gxsim
resource.setrlimit(resource.RLIMIT_AS, (2_000_000_000, -1))
resource.setrlimit(resource.RLIMIT_CPU, (30, -1))
for name in sys.argv[1:]:
    try:
        gxsim.place(name)
    except gxsim.ScenarioError as error:
        print(error)
"""


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="caps on memory and time need Linux")
def test_what_is_too_large_is_refused_with_little_memory_and_time(tmp_path: Path) -> None:
    bombs = {
        "deep.json": b'{"kind": "ConfigMap", "data": ' + b'{"a":' * 200_000 + b"1" + b"}" * 200_001,
        "deep.yaml": b"a: " + b"[" * 50_000 + b"]" * 50_000,
        "blanks.json.gz": gzip.compress(b" " * (1 << 27), 1),
        "many.yaml": (NODE + DEPLOYMENT).encode(),
        "aliases.yaml": (ALIASES + "kind: *a9\n").encode(),
    }
    for name, content in bombs.items():
        (tmp_path / name).write_bytes(content)
    environment = {**os.environ, "PYTHONPATH": str(ROOT), "OPENBLAS_NUM_THREADS": "1"}
    command = [sys.executable, "-c", CAPPED, *bombs]
    ended = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True, check=False)
    assert [line.partition(":")[0] for line in ended.stdout.splitlines()] == [*bombs], ended.stderr


SCALED = """
apiVersion: gxsim/v1alpha1
kind: Scenario
spec:
  manifests: [cluster.yaml]
  faults:
    - {kind: Operation, action: scale, selector: {workloads: [shop/web]}, parameters: {replicas: 2000000000}}
"""
AUTOSCALER = """---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: web, namespace: shop}
spec:
  minReplicas: 2000000000
  maxReplicas: 2147483647
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}
"""


def test_an_operation_that_scales_to_too_many_pods_is_refused(tmp_path: Path) -> None:
    (tmp_path / "cluster.yaml").write_text(NODE + DEPLOYMENT.replace("2147483647", "2"))
    (tmp_path / "scenario.yaml").write_text(SCALED)
    with pytest.raises(ScenarioError, match=r"faults\[0\]\.parameters\.replicas: .* 2,000,000,000 pods; gxsim"):
        simulate(tmp_path / "scenario.yaml")


def test_operations_that_together_scale_to_too_many_pods_are_refused(tmp_path: Path) -> None:
    web = DEPLOYMENT.replace("2147483647", "2")
    (tmp_path / "cluster.yaml").write_text(f"{NODE}{web}---\n{web.replace('web', 'api')}")
    scales = [f"{{workloads: [shop/{name}]}}, parameters: {{replicas: 600000}}" for name in ("web", "web", "api")]
    faults = "".join(f"\n    - {{kind: Operation, action: scale, at: 1m, selector: {scale}}}" for scale in scales)
    (tmp_path / "scenario.yaml").write_text(SCALED.partition("\n    - ")[0] + faults)
    with pytest.raises(ScenarioError, match=r"faults\[2\]\.parameters\.replicas: .* 1,200,000 pods; gxsim"):
        simulate(tmp_path / "scenario.yaml")


CRON_JOB = """---
apiVersion: batch/v1
kind: CronJob
metadata: {name: mail, namespace: shop}
spec:
  schedule: "* * * * *"
  jobTemplate: {spec: {template: {spec: {restartPolicy: Never, containers: [{name: mail, image: mail:1}]}}}}
"""


def test_a_cron_job_of_each_minute_for_ten_years_is_refused(tmp_path: Path) -> None:
    (tmp_path / "cluster.yaml").write_text(NODE + CRON_JOB)
    (tmp_path / "scenario.yaml").write_text(
        "{apiVersion: gxsim/v1alpha1, kind: Scenario, spec: {manifests: [cluster.yaml], horizon: 3650d}}"
    )
    with pytest.raises(ScenarioError, match=r"CronJob shop/mail .* 5,256,000 Jobs"):
        simulate(tmp_path / "scenario.yaml")


def test_the_bound_on_jobs_holds_for_a_loss(tmp_path: Path) -> None:
    (tmp_path / "cluster.yaml").write_text(NODE + CRON_JOB)
    with pytest.raises(ScenarioError, match=r"CronJob shop/mail .* 600,.* GXSIM_LIMITS=10"):
        gxsim.lose(tmp_path / "cluster.yaml", "n1", duration_s="10000h")


@pytest.mark.slow
def test_one_option_raises_the_bounds(tmp_path: Path) -> None:
    (tmp_path / "cluster.yaml").write_text(NODE + DEPLOYMENT.replace("2147483647", "1000001"))
    script = "import sys; from gxsim.analysis.inputs.case import resolve_case; "
    script += "print(resolve_case(sys.argv[1]).cluster.workloads[0].replicas)"
    command = [sys.executable, "-c", script, str(tmp_path / "cluster.yaml")]
    environment = {**os.environ, "PYTHONPATH": str(ROOT), "GXSIM_LIMITS": "2"}
    assert subprocess.run(command, env=environment, capture_output=True, text=True, check=True).stdout == "1000001\n"


@pytest.mark.parametrize(
    ("schedule", "per_day"),
    [
        ("* * * * *", 1440),
        ("@hourly", 24),
        ("*/15 8-17 * * mon-fri", 40 * 5 / 7),
        ("0 0 * 6 *", 1 / 12),
        ("@every 10m", 144),
        ("@every day", 0),
    ],
)
def test_a_schedule_comes_round_so_often(schedule: str, per_day: float) -> None:
    assert starts_per_day(schedule) == pytest.approx(per_day)


def test_more_retries_than_can_be_played_are_refused(tmp_path: Path) -> None:
    path = "{name: buy, steps: [shop/web], share: 1, retries: 1000000000, source: chosen}"
    model = f"{{apiVersion: gxsim/v1alpha1, kind: Model, spec: {{paths: [{path}]}}}}"
    (tmp_path / "cluster.yaml").write_text(NODE + model)
    with pytest.raises(ScenarioError, match=r"paths\[0\]\.retries: expected at most 10,000, got 1,000,000,000"):
        resolve_case(tmp_path / "cluster.yaml")


def test_an_autoscaler_that_sets_too_many_replicas_is_refused(tmp_path: Path) -> None:
    (tmp_path / "cluster.yaml").write_text(NODE + DEPLOYMENT.replace("2147483647", "2") + AUTOSCALER)
    with pytest.raises(ScenarioError, match=r"Deployment shop/web .* 2,000,000,000 pods .*HPA"):
        resolve_case(tmp_path / "cluster.yaml")


@pytest.mark.parametrize(
    ("replicas", "problem"),
    [
        ("2", r"100,001 .* nodes .* at most 100,000"),
        ("11", r"100,000 .* replicas .* 1,100,000; .* at most 1,000,000"),
    ],
)
def test_a_cluster_that_grows_too_large_is_refused(tmp_path: Path, replicas: str, problem: str) -> None:
    (tmp_path / "cluster.yaml").write_text(NODE + DEPLOYMENT.replace("2147483647", replicas))
    factor = int(problem.split()[0].replace(",", ""))
    with pytest.raises(ScenarioError, match=f"large: grow: {problem}"):
        load_case(BenchCase(name="large", files=("cluster.yaml",), grow=factor), tmp_path)


def test_a_few_aliases_are_read(tmp_path: Path) -> None:
    amounts = '{cpu: "4", memory: 16Gi, pods: "110"}'
    text = NODE.replace(f"allocatable: {amounts}", f"allocatable: &amounts {amounts}, capacity: *amounts")
    (tmp_path / "cluster.yaml").write_text(text)
    assert resolve_case(tmp_path / "cluster.yaml").cluster.nodes[0].capacity["cpu"] == 4000


def test_more_requests_than_can_be_played_are_refused(tmp_path: Path) -> None:
    """Where the traffic is played: 50 a second are no more than 30 000 in 600 s."""
    case = small_world(tmp_path)
    case.check_names("traffic")
    users = replace(case.model.populations[1], rate=1e9)
    case = replace(case, model=replace(case.model, populations=(case.model.populations[0], users)))
    case.check_names()
    with pytest.raises(ScenarioError, match=r"populations\[1\]\.rate: .* 600,000,000,000 requests"):
        case.check_names("traffic")


@pytest.mark.parametrize(
    ("ask", "problem"),
    [
        (lambda: gxsim.lose("gx", "srv1089624", duration_s="100y"), r"10,512,000 .* 3,660; .*GXSIM_LIMITS"),
        (lambda: gxsim.survive("gx", horizon_s=36_500 * 86_400), "in 36,500 days"),
        (lambda: gxsim.forecast("gx", horizon_days="100y"), r"10,000 .* 36,525 days.* GXSIM_LIMITS"),
        (lambda: gxsim.forecast("gx", horizon_days=1, paths=10**9), "horizon_days: 1,000,000,000"),
        (lambda: gxsim.ledger("gx", rates=1e6), "240,000,000 commands.* GXSIM_LIMITS"),
    ],
)
def test_arguments_beyond_the_bounds_are_refused_with_their_cost(ask, problem: str) -> None:
    with pytest.raises(ScenarioError, match=problem):
        ask()


def test_a_century_of_horizon_is_refused_by_its_line(tmp_path: Path) -> None:
    (tmp_path / "cluster.yaml").write_text(NODE)
    (tmp_path / "scenario.yaml").write_text(SCENARIO.replace("horizon: 1h", "horizon: 100 years"))
    with pytest.raises(ScenarioError, match=r"scenario.yaml:6: spec.horizon: .* 36,500 days"):
        resolve_case(tmp_path / "scenario.yaml")


@pytest.mark.slow
def test_a_station_that_changes_every_microsecond_is_refused() -> None:
    case = gxsim.load("gx/users-feel")
    change = StationChange(at_s=0, every_s=1e-6, source="chosen")
    stations = (replace(case.model.stations[0], changes=(change,)), *case.model.stations[1:])
    with pytest.raises(ScenarioError, match=r"stations\[0\].changes\[0\].every: .* 100,000"):
        gxsim.paths(replace(case, model=replace(case.model, stations=stations)))


def test_the_pods_of_a_cron_job_count(tmp_path: Path) -> None:
    (tmp_path / "cluster.yaml").write_text(NODE + CRON_JOB.replace("{template:", "{parallelism: 2147483647, template:"))
    with pytest.raises(ScenarioError, match=r"CronJob shop/mail .* 2,147,483,647 pods"):
        gxsim.load(tmp_path / "cluster.yaml")


@pytest.mark.slow
def test_the_pods_of_daemon_sets_count(tmp_path: Path) -> None:
    daemon_set = DEPLOYMENT.replace("Deployment", "DaemonSet").replace("  replicas: 2147483647\n", "")
    (tmp_path / "cluster.yaml").write_text("---".join(daemon_set.replace("web", f"w{i}") for i in range(201)))
    with pytest.raises(ScenarioError, match=r"DaemonSet shop/w200 .* 1,005,000 pods"):
        gxsim.load(tmp_path / "cluster.yaml", "count=5000,cpu=4,memory=8Gi")


def test_workflows_of_aliases_are_bounded(tmp_path: Path) -> None:
    step = "&a0 {kind: NodeChaos, action: node-stop, selector: {nodes: [n1]}, duration: 1s}"
    for level in range(1, 5):
        step = f"&a{level} {{kind: Workflow, action: parallel, steps: [{step}{f', *a{level - 1}' * 9}]}}"
    (tmp_path / "cluster.yaml").write_text(NODE)
    (tmp_path / "scenario.yaml").write_text(f"{SCENARIO.partition('  faults')[0]}  faults: [{step}]")
    with pytest.raises(ScenarioError, match=r"faults\[0\]\.steps: .* 11,110 .* 10,000"):
        gxsim.load(tmp_path / "scenario.yaml")


@pytest.mark.parametrize("scv", [1e-4, 1e-12, 5e-324])
def test_service_times_that_hardly_vary_are_drawn_at_once(scv: float) -> None:
    times_s = keyed_service_times(1, np.arange(20_000, dtype=np.uint64), 2.0, scv=scv)
    assert (times_s.mean(), times_s.var() / 4) == (pytest.approx(2.0, rel=1e-3), pytest.approx(scv, rel=0.1, abs=1e-20))


def archive(files: dict[str, bytes]) -> bytes:
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w:gz") as tar:
        for name, content in files.items():
            member = tarfile.TarInfo(name)
            member.size = len(content)
            tar.addfile(member, io.BytesIO(content))
    return packed.getvalue()


@pytest.mark.slow
@pytest.mark.parametrize("form", ["archive", "folder"])
def test_what_is_unpacked_counts_together(tmp_path: Path, form: str) -> None:
    files = {f"{number}.yaml.gz": gzip.compress(b" " * (3 << 20)) for number in range(4)}
    for name, content in (files if form == "folder" else {"all.tgz": archive(files)}).items():
        (tmp_path / name).write_bytes(content)
    with pytest.raises(ScenarioError, match="200 times"):
        gxsim.load(tmp_path if form == "folder" else tmp_path / "all.tgz")
