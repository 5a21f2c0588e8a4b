"""The standard failures of the score and the alert matrix."""

import pytest

import gxsim
from gxsim.analysis.base.runs.failures import FailureKind
from gxsim.analysis.base.runs.runner import RunSpec, SimulationStart, simulate_failures
from gxsim.analysis.failures.outage.standard_failures import DURATION_S, WARM_UP_S, standard_failures, standard_faults
from gxsim.kube.state.records import APISERVER, CONTROLLERS, ETCD, SCHEDULER
from tests.support import builders

JOB = {"spec": {"template": {"spec": {"containers": [builders.container()], "restartPolicy": "Never"}}}}
# Due once during the warm-up, and once during the failure.
CRON_JOB = builders.resource("CronJob", "report", "batch/v1", spec={"schedule": "5,30 * * * *", "jobTemplate": JOB})


@pytest.mark.parametrize("component", [APISERVER, CONTROLLERS, SCHEDULER, ETCD])
def test_no_job_runs_while_a_control_plane_component_is_down(component):
    start = SimulationStart(gxsim.load([builders.node("a"), CRON_JOB]))
    failures = {failure.key: failure for failure in standard_failures(start.state)}
    faults = standard_faults(start.state, failures[FailureKind.COMPONENT, component])
    (run,) = simulate_failures(start, (), [RunSpec(faults=faults, horizon_s=DURATION_S)])
    starts = run.timeline.changes("pod_node")
    (scheduled_s,) = starts.times_s[starts.values >= 0]
    assert scheduled_s < WARM_UP_S
