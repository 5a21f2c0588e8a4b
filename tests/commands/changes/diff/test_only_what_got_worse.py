"""What was as bad before a change does not set the verdict of ``diff``, and the screen still tells the truth."""

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from tests.support import builders as b
from tests.support.answers import screen

pytestmark = pytest.mark.slow

RECREATE = {"strategy": {"type": "Recreate"}}


def app(name, tag, replicas=3, build=b.deployment, env=(), **spec):
    probe = {"tcpSocket": {"port": 80}, "initialDelaySeconds": 40}
    container = b.container(image=f"{name}:{tag}", readinessProbe=probe, env=list(env))
    return build(f"shop/{name}", replicas, containers=[container], **spec)


def bump(*others, **options):
    old, new = ([app("web", tag, **options), *others] for tag in (1, 2))
    return gxsim.diff(old, new, fail_on="warning")


def test_a_restart_gap_is_only_in_the_rollout_line():
    result = bump(b.service("shop/web"), replicas=1, **RECREATE)
    assert (result.verdict, result.fails, result.down_services.columns["service"]) == (Verdict.OK, False, ["shop/web"])
    assert "The rollout takes down shop/web (~45s), as any restart would." in screen(result)
    assert not result.stopped


def test_a_new_gap_is_still_an_error():
    service = b.service("shop/web")
    assert gxsim.diff([app("web", 1), service], [app("web", 2, **RECREATE), service]).fails


@pytest.mark.parametrize(
    ("options", "stopped", "line"),
    [
        (RECREATE, ("shop/web",), "All pods of shop/web stop"),
        ({"build": b.stateful_set, "replicas": 1}, ("shop/web",), "All pods of shop/web stop"),
        ({"build": b.stateful_set, "updateStrategy": {"type": "OnDelete"}}, (), "shop/web keeps old pods"),
        ({}, (), "restarts shop/web without downtime"),
    ],
)
def test_only_a_rolling_update_is_without_downtime(options, stopped, line):
    result = bump(**options)
    assert (result.verdict, result.stopped) == (Verdict.OK, stopped)
    assert line in screen(result)
    assert screen(result).count("without downtime") == (not options)


def cron_job(level):
    env = [{"name": "LEVEL", "value": level}, {"name": "STATS_URL", "value": "http://stats:80"}]
    template = {"spec": {"restartPolicy": "Never", "containers": [b.container(env=env)]}}
    spec = {"schedule": "* * * * *", "jobTemplate": {"spec": {"template": template}}}
    return b.resource("CronJob", "shop/report", "batch/v1", spec=spec)


@pytest.mark.parametrize(("was_denied", "objects"), [(True, []), (False, ["shop/report"])])
def test_a_run_of_a_cron_job_is_compared_by_its_cron_job(was_denied, objects):
    spec = {"podSelector": {"matchLabels": {"app": "stats"}}, "policyTypes": ["Ingress"]}
    policy = b.resource("NetworkPolicy", "shop/stats", "networking.k8s.io/v1", spec=spec)
    stats = [app("stats", 1), b.service("shop/stats")]
    old = [*stats, app("web", 1), cron_job("info"), *([policy] if was_denied else [])]
    result = gxsim.diff(old, [*stats, app("web", 2), cron_job("debug"), policy])
    assert [finding.object for finding in result.all_findings if finding.rule == "connection"] == objects
    assert 120 < result.rollout_s < 300  # three pods of web in turn


def test_the_terminal_says_why_the_api_server_rejects_a_manifest():
    name = "shop/a-deployment-with-a-rather-long-name"
    mounting = [b.container(volumeMounts=[{"name": "secrets", "mountPath": "/secrets"}])]
    result = gxsim.diff([app("web", 1), b.deployment(name)], [app("web", 1), b.deployment(name, containers=mounting)])
    assert 'Not found: "secrets"' in " ".join(screen(result).split())
