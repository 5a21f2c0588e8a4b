"""A CPython, Ruby or Node.js process uses one core, in every command that knows usage."""

import math

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.fixes.remediation.propose import propose_for_overload
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.kube.demand.workloads import build_demand
from gxsim.model.base.notes import GapReason
from gxsim.simulation.results.overloads import Resource
from tests.support import builders as b
from tests.support.answers import screen
from tests.support.traced_shop import application, load_shop

THREADS = "gunicorn --workers=1 --threads=8 app"


def load_web(command, milli, limit="4", **software):
    model = {"usage": [{"namespace": "shop", "workload": "web", "cpu": f"{milli}m", "memory": "9Mi"}]}
    model["software"] = [{"name": "web", "images": ["example/web"], **software}] if software else []
    return load_shop(None, [], model, command=command, limit=limit, replicas=2)


def find_limit(case):
    return build_demand(case.cluster, case.model.usage).entries[0].process_limit


@pytest.mark.parametrize(
    ("command", "milli", "software", "limit"),
    [
        (THREADS, 500, {}, (1000, True)),
        (THREADS, 1200, {}, (math.inf, True)),
        (THREADS, 500, {"runtime": "native"}, (math.inf, True)),
        ("npm start", 500, {}, (1000, False)),
        ("npm start", 1200, {}, (2000, False)),
        ("npm start", 500, {"processes": 3}, (3000, True)),
        ("", 500, {"runtime": "ruby", "processes": 2}, (2000, True)),
        ("bundle exec sidekiq -c 25", 500, {}, (1000, True)),
        ("", 500, {}, (math.inf, True)),
    ],
)
def test_usage_or_a_model_overrides_the_command(command, milli, software, limit):
    assert find_limit(load_web(command, milli, **software))[:2] == limit


def test_usage_of_more_processes_does_not_lift_the_limit_of_fewer():
    cluster = gxsim.cluster(load_web("gunicorn --workers=4 app", 1500))
    edited = cluster.apply(application("web", command=THREADS, limit="4", replicas=2)[0]).scale("shop/web", 3)
    assert find_limit(edited.case).milli == 1000


@pytest.mark.slow
def test_headroom_ends_at_one_core_and_asks_for_processes():
    now = gxsim.headroom(load_web(THREADS, 250), usage=True).load.limits["now"]
    assert (now.factor, now.overloaded[0].bottleneck) == (4, Resource.PROCESSES)
    assert propose_for_overload(now.overloaded[0].cause).remedy is Remedy.PROCESSES


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("command", "limit", "verdict"),
    [(THREADS, "4", Verdict.DEGRADED), ("npm start", "4", Verdict.UNKNOWN), ("npm start", "1100m", Verdict.DEGRADED)],
)
def test_an_overload_is_unknown_if_more_processes_would_avoid_it(command, limit, verdict):
    assert gxsim.whatif(load_web(command, 600, limit), load=["shop/web=2x"]).verdict is verdict


def load_only_web(milli, *others):
    usage = [{"namespace": "shop", "workload": "web", "cpu": f"{milli}m", "memory": "9Mi", "source": "measured"}]
    web = application("web", command="npm start", limit="4", replicas=2)
    return gxsim.load([*web, b.document("Model", usage=usage), *others], "count=2,cpu=8,memory=16Gi")


ACCEPTED = {"object": "shop/web", "rule": "unknown-processes", "reason": "it forks", "lastDay": "2999-01-01"}
QUESTIONS = {
    "headroom": gxsim.headroom,
    "whatif": lambda case: gxsim.whatif(case, load=["shop/web=2x"]),
    "lose": lambda case: gxsim.lose(case, case.cluster.nodes[0].name),
    "survive": gxsim.survive,
}


@pytest.mark.slow_variations
@pytest.mark.parametrize("command", QUESTIONS)
def test_unknown_processes_are_a_gap_that_an_exception_accepts(command):
    result = QUESTIONS[command](load_only_web(900))
    assert (result.verdict, [gap.reason for gap in result.gaps]) == (Verdict.UNKNOWN, [GapReason.UNKNOWN_PROCESSES])
    assert "model:software+=" in screen(result)
    accepted = QUESTIONS[command](load_only_web(900, b.document("Suite", exceptions=[ACCEPTED])))
    assert (accepted.verdict < Verdict.UNKNOWN, accepted.gaps) == (True, ())


@pytest.mark.slow
def test_headroom_is_ok_if_one_process_leaves_enough_margin():
    assert gxsim.headroom(load_only_web(100)).verdict is Verdict.OK
