"""An input that is within the limits but slow triggers a warning before the work starts."""

import sys
from dataclasses import replace
from pathlib import Path
from unittest.mock import patch

import pytest

import gxsim
from gxsim import cli
from gxsim.errors import ScenarioError
from gxsim.loader.cost_warnings import warn_of_crash_loops, warn_of_run
from gxsim.model.spec.fault import Fault
from tests.support.cases.diffs import DEPLOYMENT, NODE
from tests.support.messages import Like

CRON_JOB = """
apiVersion: batch/v1
kind: CronJob
metadata: {name: report}
spec:
  schedule: "*/10 * * * *"
  jobTemplate:
    spec: {parallelism: 100000, template: {spec: {restartPolicy: Never, containers: [{name: a, image: a}]}}}
"""


def test_a_command_says_what_its_pods_will_cost_before_it_places_them(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "a.yaml").write_text(NODE + DEPLOYMENT.replace("2147483647", "999000"))
    arguments = patch.object(sys, "argv", ["gxsim", "lose", "n1", "-f", str(tmp_path / "a.yaml")])
    with (
        arguments,
        patch("gxsim.cli.commands.lose.simulate_failure", side_effect=KeyboardInterrupt),
        pytest.raises(SystemExit),
    ):
        cli.main()
    assert capsys.readouterr().err == Like("warning: 999,000 pods ... 1m ...\nStopped.\n")


@pytest.mark.parametrize(
    ("workload", "warnings"),
    [
        (CRON_JOB, [Like("CronJobs ... 600,000 pods... 15m ...")]),
        (
            DEPLOYMENT.replace("2147483647", "36110"),
            [Like("36,000 pods ... 1m ...")],
        ),
        (DEPLOYMENT.replace("2147483647", "200"), []),
    ],
    ids=["CronJob", "Pending", "small"],
)
def test_a_long_run_is_announced(
    tmp_path: Path, caplog: pytest.LogCaptureFixture, workload: str, warnings: list[str]
) -> None:
    (tmp_path / "a.yaml").write_text(NODE + workload)
    warn_of_run(gxsim.load(tmp_path / "a.yaml").cluster, 3600)
    assert caplog.messages == warnings


@pytest.mark.slow
def test_many_requests_are_announced(caplog: pytest.LogCaptureFixture) -> None:
    case = gxsim.load("gx/users-feel")
    model = replace(case.model, populations=(replace(case.model.populations[0], rate=500_000, profile=()),))
    replace(case, model=model, scenario=replace(case.scenario, horizon_s=3600)).check_names("traffic")
    assert caplog.messages == [Like("... 1,800,000,000 requests... 30m ...")]


@pytest.mark.slow
def test_headroom_says_that_it_asks_a_wide_quota_for_each_copy(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    quota = "apiVersion: v1\nkind: ResourceQuota\nmetadata: {name: q}\nspec: {hard: {pods: 2G}}\n"
    (tmp_path / "a.yaml").write_text(NODE.replace("110", "864000000") + quota)
    pod = "apiVersion: v1\nkind: Pod\nmetadata: {name: p}\nspec: {containers: [{name: a, image: a}]}\n"
    (tmp_path / "pod.yaml").write_text(pod)
    with (
        patch("gxsim.commands.capacity.headroom.headroom.evaluate_situations", side_effect=KeyboardInterrupt),
        pytest.raises(KeyboardInterrupt),
    ):
        gxsim.headroom(tmp_path / "a.yaml", podspec=tmp_path / "pod.yaml")
    assert caplog.messages == [Like("...864,000,000 ... 1d ...")]


def test_a_crash_loop_of_years_is_announced(caplog: pytest.LogCaptureFixture) -> None:
    warn_of_crash_loops([Fault(kind="PodChaos", action="crash-loop")], 3600 * 86_400)
    assert caplog.messages == [Like("... 1,036,800 ... 17m ...")]


def test_steps_of_aliases_are_counted_before_they_are_read(tmp_path: Path) -> None:
    steps = "&s0 {kind: PodChaos, action: no-such-action, misspelt: 1}"
    for level in range(1, 16):
        steps = f"&s{level} {{kind: Workflow, action: serial, steps: [{steps}, *s{level - 1}]}}"
    (tmp_path / "s.yaml").write_text(f"apiVersion: gxsim/v1alpha1\nkind: Scenario\nspec: {{faults: [{steps}]}}")
    with pytest.raises(ScenarioError, match=r"faults\[0\]\.steps: .* 65,534"):
        gxsim.load(tmp_path / "s.yaml")
