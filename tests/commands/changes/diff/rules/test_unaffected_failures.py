"""Under recovery targets, ``diff`` skips a node failure only if neither the change nor the answer depends on it."""

import copy

import pytest

import gxsim
from gxsim.analysis.failures.outage.failure_sweep import FailureSweep
from tests.support import builders as b
from tests.support.seeded_snapshots import app, as_list, serving
from tests.support.suites import exception, suite, tolerating

pytestmark = pytest.mark.slow
TARGET = "unavailable(*) < 2m"


def on_pool(pool, name, replicas=1, **options):
    return app(name, replicas, nodeSelector={"pool": pool}, **options)


def relabel(manifest):
    edited = copy.deepcopy(manifest)
    edited["spec"]["template"]["metadata"]["labels"]["version"] = "2"
    return edited


WEB, MAIL = on_pool("web", "web", 2), app("mail")


@pytest.fixture
def review(monkeypatch):
    """Diff an edit of web on c and d, beside legacy on a and mail on b. Also return the nodes that are simulated."""
    simulated, evaluate_all = set(), FailureSweep.evaluate_all

    def record(sweep, failures, *args):
        simulated.update(failure.name for failure in failures)
        return evaluate_all(sweep, failures, *args)

    def run(*documents, old=WEB, new=None, mail=MAIL, live=()):
        nodes = [b.node(name, ready=True, labels={"pool": "web" if name in "cd" else name}) for name in "abcd"]
        snapshot = as_list([*nodes, *serving(app("legacy"), "a"), *serving(mail, "b"), *serving(old, "cd"), *live])
        result = gxsim.diff([snapshot, *documents, old], [snapshot, *documents, new or relabel(old)])
        return result, "".join(sorted(simulated))

    monkeypatch.setattr(FailureSweep, "evaluate_all", record)
    return run


def count_skip_notes(result):
    return sum("same outcome as before" in note.subject for note in result.beginning.notes)


def test_one_unaffected_failure_shows_that_a_target_is_missed_already(review):
    result, simulated = review(suite(TARGET))
    assert (simulated, result.fails, count_skip_notes(result)) == ("acd", False, 1)
    assert list(result.expected.columns["verdict"]) == ["as before"]


def test_a_target_that_only_an_unaffected_failure_misses_is_still_listed(review):
    result, _ = review(suite(TARGET, "unavailable(shop/mail) < 3m"))
    assert list(result.expected.columns["verdict"]) == ["as before", "as before"]


def test_an_exception_that_only_an_unaffected_failure_needs_is_still_used(review):
    exceptions = [exception("shop/mail", maxDowntime="8m"), exception("shop/gone")]
    result, _ = review(suite(TARGET, exceptions=exceptions))
    assert list(result.exceptions.columns["state"]) == ["used", "unused"]


def test_a_cluster_that_meets_its_target_skips_only_failures_without_an_outage(review):
    result, simulated = review(suite("unavailable(*) < 10m"), live=[b.node("e", ready=True)])
    assert (simulated, list(result.expected.columns["verdict"])) == ("abcd", ["holds"])


def test_a_missed_target_triggers_the_full_comparison_whatever_the_budget(review, monkeypatch):
    monkeypatch.setattr("gxsim.commands.failures.survive.assess.SWEEP_WORK", 0)
    old, new = (on_pool("web", "jobs", tolerations=tolerating(seconds)) for seconds in (10, 80))
    result, simulated = review(suite(TARGET), live=serving(old, "c"), new=new)
    assert (simulated, result.misses_target, count_skip_notes(result)) == ("abcd", True, 0)


def test_an_edit_that_takes_the_capacity_for_another_workload_misses_its_target(review):
    mail = app("mail", cpu="3", tolerations=tolerating(10))
    full = serving(on_pool("a", "filler", cpu="2"), "a")
    result, _ = review(suite(TARGET), mail=mail, live=full, new=on_pool("web", "web", 2, cpu="1500m"))
    assert "shop/mail" in {finding.object for finding in result.all_findings if finding.miss}


@pytest.mark.parametrize(
    "options",
    [
        {"old": on_pool("web", "web", 2, calls="mail")},
        {"mail": app("mail", calls="web")},
        {"mail": on_pool("b", "mail")},
        {"old": on_pool("web", "web", 2, image="registry.k8s.io/ingress-nginx/controller:v1.12.0")},
        {"live": [b.resource("ResourceQuota", "shop/pods", spec={"hard": {"pods": "20"}})]},
        {"new": b.resource("ConfigMap", "shop/unread", data={"A": "b"})},
    ],
    ids=["dependency", "dependent", "no capacity", "known software", "quota", "ConfigMap without a reader"],
)
def test_a_node_without_an_edited_pod_may_still_be_affected(review, options):
    assert review(suite(TARGET), **options)[1] == "abcd"


def test_a_failure_is_affected_if_only_some_nodes_have_the_image_of_a_replacement(review, tmp_path):
    model = b.write_yaml(tmp_path / "model.yaml", [b.document("Model", kubelet={"imagePull": "1m"})])
    assert review(suite(TARGET), model)[1] == "acd"
    assert review(suite(TARGET), model, mail=app("mail", image="example.org/legacy:1"))[1] == "abcd"


def cron_job(pool, cpu, **spec):
    job = {"template": on_pool(pool, "report", cpu=cpu, restartPolicy="Never")["spec"]["template"]}
    return b.live(b.resource("CronJob", "shop/report", spec={"jobTemplate": {"spec": job}, **spec}))


def test_a_moved_pod_may_leave_no_capacity_once_a_job_runs(review, tmp_path):
    """Move batch to e, the only other node for queue. Without the Job, two pods of queue would still fit there."""
    model = b.write_yaml(tmp_path / "model.yaml", [b.document("Model", kubelet={"run": "10m"})])
    nodes = [b.node(name, ready=True, labels={"pool": name, "disk": "ssd"}) for name in "ef"]
    queue = serving(app("queue", cpu="1", nodeSelector={"disk": "ssd"}, tolerations=tolerating(40)), "f")
    report = cron_job("e", "2", schedule="* * * * *", concurrencyPolicy="Forbid")
    old, new = (on_pool(pool, "batch", cpu="1500m") for pool in "ae")
    result, _ = review(suite(TARGET), model, new=new, live=[*nodes, *queue, report, *serving(old, "a")])
    assert "shop/queue" in {finding.object for finding in result.all_findings if finding.miss}


@pytest.mark.parametrize(("percent", "expected"), [(40, "acd"), (52, "abcd")])
def test_a_failure_is_affected_unless_the_most_replicas_of_each_hpa_fit(review, percent, expected):
    """At 52%, only the tolerance keeps the HPA from asking for a second pod, which has no node."""
    target = {"name": "cpu", "target": {"type": "Utilization", "averageUtilization": 50}}
    current = {"name": "cpu", "current": {"averageUtilization": percent, "averageValue": f"{30 * percent}m"}}
    hpa = b.live(b.hpa("shop/api", 1, 20, metrics=[{"type": "Resource", "resource": target}]))
    hpa["status"] = {"currentReplicas": 1, "currentMetrics": [{"type": "Resource", "resource": current}]}
    assert review(suite(TARGET), live=[hpa, *serving(on_pool("a", "api", cpu="3"), "a")])[1] == expected


@pytest.mark.parametrize(("schedule", "expected"), [("0 2 * * *", "acd"), ("0,1 2 * * *", "abcd")])
def test_the_jobs_of_one_cron_job_may_overlap(review, schedule, expected):
    assert review(suite(TARGET), live=[cron_job("a", "3", schedule=schedule)])[1] == expected
