"""Questions on one cluster share their set-up, and their order never changes an answer."""

import gc
import json
import random
import weakref

import pytest

import gxsim
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.failures.outage.failure_sweep import FailureSweep
from gxsim.analysis.inputs.input_summary import get_summary
from gxsim.commands.report.render import render
from tests.support import builders as b
from tests.support.suites import suite

SUITE = suite("unavailable(*) < 2m")
JOB = {"spec": {"template": {"spec": {"containers": [b.container(cpu="10m")], "restartPolicy": "Never"}}}}
QUESTIONS = {
    "node": lambda cluster: cluster.lose("a"),
    "other node": lambda cluster: cluster.lose("b"),
    "workload": lambda cluster: cluster.lose("deploy/db"),
    "short": lambda cluster: cluster.lose("a", minutes=2),
    "later": lambda cluster: cluster.lose("a", at="22:10"),
    "seed": lambda cluster: cluster.lose("a", seed=7),
    "namespace": lambda cluster: cluster.lose("a", namespace="tools"),
    "suite": lambda cluster: cluster.lose("a", suite=SUITE),
    "fixed": lambda cluster: cluster.lose("a", changes="replica=shop/web"),
    "scaled": lambda cluster: cluster.scale("shop/web", 3).lose("a"),
    "drain": lambda cluster: cluster.drain("a"),
    "survive": lambda cluster: cluster.survive(sizes=1, score=False),
    "same horizon": lambda cluster: cluster.survive(sizes=1, score=False, horizon_s=3601, max_downtime="2m"),
}


@pytest.fixture(scope="module")
def path(tmp_path_factory):
    caller = b.container(cpu="100m", env=[{"name": "DB_URL", "value": "http://db:80"}])
    objects = [
        *map(b.node, "abc"),
        *b.running(b.deployment("shop/web", 1, containers=[caller]), "a"),
        *b.running(b.deployment("shop/db", 1), "b"),
        *b.running(b.deployment("tools/wiki", 2), "ac"),
        *map(b.service, ("shop/web", "shop/db", "tools/wiki")),
        b.resource("CronJob", "tools/report", spec={"schedule": "*/10 * * * *", "jobTemplate": JOB}),
    ]
    return b.write_list(tmp_path_factory.mktemp("shared") / "cluster.json", b.snapshot(*objects))


def answer(name, cluster):
    return json.dumps(render(QUESTIONS[name](cluster).answer, with_fixes=False).json_document())


@pytest.fixture(scope="module")
def first_answers(path):
    return {name: answer(name, gxsim.cluster(path)) for name in QUESTIONS}


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(3))
def test_the_order_of_questions_changes_no_answer(path, first_answers, seed):
    cluster = gxsim.cluster(path)
    for name in random.Random(seed).sample([*QUESTIONS], len(QUESTIONS)):
        assert answer(name, cluster) == first_answers[name], name


def test_questions_share_the_start_of_a_changed_cluster_only_with_each_other(path):
    cluster = gxsim.cluster(path)
    scaled = cluster.scale("shop/web", 2)
    state = scaled.lose("a").answer.state
    assert scaled.survive(sizes=1, score=False).answer.start.state is state
    assert scaled.drain("a").answer.advice.start is scaled.lose("b").answer.advice.start
    assert cluster.lose("a").answer.state is not state


def test_sweeps_share_a_baseline_only_with_the_same_start_and_horizon(path):
    start = SimulationStart(gxsim.load(path))
    first, second = FailureSweep(start), FailureSweep(start, namespace="shop")
    assert first.baseline is second.baseline
    assert first.classifier is second.classifier
    assert get_summary(start) is get_summary(start)
    assert FailureSweep(start.with_seed(7)).baseline is not first.baseline
    assert FailureSweep(start, horizon_s=600).baseline.timeline.horizon_s == 600


def test_the_shared_results_do_not_keep_their_start_alive(path):
    start = SimulationStart(gxsim.load(path))
    gxsim.lose(start, "a")
    references = [weakref.ref(start), weakref.ref(FailureSweep(start).baseline)]
    del start
    gc.collect()
    gc.collect()  # the first collection frees the start, and only that releases its results
    assert [reference() for reference in references] == [None, None]


def test_jobs_that_the_baseline_has_timed_are_counted_as_if_simulated(path, monkeypatch):
    def lose():
        result = gxsim.lose(path, "a", advise=False)
        tables = {name: sorted(map(str, table.rows())) for name, table in result.tables.items()}
        return tables, len(result.health.timeline.events)

    tables, events = lose()
    monkeypatch.setattr(FailureSweep, "_routine_jobs_s", {})
    simulated_tables, simulated_events = lose()
    assert tables == simulated_tables
    assert events < simulated_events
