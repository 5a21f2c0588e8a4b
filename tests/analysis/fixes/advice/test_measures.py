"""How ``FailureTrials`` measures a harm, what it reads from a repeated failure, and how it words the gain."""

from math import inf
from types import SimpleNamespace

import pytest

import gxsim
from gxsim.analysis.base.fix_table import Effort, Measure
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.failures.outage.effects import Effect, MissingPods
from gxsim.analysis.failures.targets.assessment import Assessment
from gxsim.analysis.failures.targets.root_causes import Harm
from gxsim.analysis.fixes.advice.failure_trials import (
    AskedEvent,
    FailureTrials,
    _describe_end,
    _find_worst,
    _read,
    _Watch,
)
from gxsim.analysis.fixes.remediation.causes import Unavailability
from gxsim.analysis.fixes.remediation.outcomes import Outcomes
from gxsim.model.spec.suite import Disruption
from gxsim.simulation.dependencies.graph import ENTRY, GROUP
from tests.support.cases.trials import app, candidate, cluster, downtime_of, impact, ref, root_cause

WEB = frozenset({"shop/web"})
WATCH = _Watch(WEB, WEB, WEB, impact(), (("a",),), False, True, False, None)
EVENT = AskedEvent(None, None, Unavailability((0,)))
COUNT = Measure("impacts")


@pytest.fixture(scope="module")
def outcomes():
    return Outcomes.of_cluster(SimulationStart(gxsim.load(cluster(*app("web", "a"), *app("db", "b"), a="4", b="6"))))


def trials(outcomes, event=None, drain_all=None):
    return FailureTrials(Assessment(outcomes.judge, ()), outcomes.start, outcomes.sweep, event, drain_all)


@pytest.mark.parametrize(
    ("impacts", "downtime_s"),
    [
        ([], 0),
        ([impact(downtime_s=20.0), impact(downtime_s=70.0)], 70),
        ([impact(), impact(downtime_s=None)], None),
        ([impact("cart", origin=ref("web"))], 0),
        ([impact(is_preexisting=True)], 0),
        ([impact(effect=Effect.PODS_MISSING)], 0),
        ([impact(dependency=ref("db"))], 0),
        ([impact(dependency=ref("voters", GROUP))], 300),
        ([impact(effect=Effect.CONNECTIONS_FAIL, kind=ENTRY, dependency=ref("db"))], 300),
        ([impact(downtime_s=inf, effect=Effect.CONNECTIONS_FAIL, kind=ENTRY, dependency=ref("db"))], 0),
        ([impact(effect=Effect.CONNECTIONS_FAIL, dependency=ref("db"))], 0),
        ([impact(kind=ENTRY, dependency=ref("db"))], 0),
    ],
)
def test_downtime_counts_only_for_the_victims_and_their_own_cause(impacts, downtime_s):
    assert _read(impacts, WATCH, downtime_of("web")) == downtime_s


@pytest.mark.parametrize(
    ("impacts", "bystanders", "value"),
    [
        ([impact("cart"), impact()], (), 1),
        ([impact("cart")], (), 0),
        ([impact(effect=Effect.BLOCKS_DRAIN)], (), 0),
        ([impact()], WEB, 0),
    ],
)
def test_a_harm_without_a_duration_remains_if_a_victim_has_the_same_effect(impacts, bystanders, value):
    assert _read(impacts, WATCH._replace(bystanders=frozenset(bystanders)), COUNT) == value


@pytest.mark.parametrize(("values", "worst"), [([], 0), ([0.0, 5.0, 2.0], 5), ([5.0, None], None)])
def test_one_undecided_failure_leaves_the_measure_undecided(values, worst):
    assert _find_worst(values) == worst


DRAINED = root_cause(impact(), failure=Disruption.DRAIN, failed=())
MEASURES = {
    "an impact of a sweep": (impact(), {}, None),
    "an impact of an event": (impact(), {"event": EVENT}, "impacts object effect"),
    "an outage in a sweep": (root_cause(impact()), {}, "root_causes.downtime_s object harm failure"),
    "an outage in an event": (root_cause(impact(), failed=()), {"event": EVENT}, "root_causes.downtime_s object harm"),
    "an unknown downtime": (root_cause(impact(downtime_s=None)), {}, None),
    "down now": (root_cause(impact(), Harm.DOWN_NOW, None, ()), {}, "root_causes object harm failure"),
    "a drain that cannot be repeated": (DRAINED, {}, None),
    "a drain that can": (DRAINED, {"drain_all": list}, "root_causes.downtime_s object harm failure"),
    "no failure to repeat": (root_cause(impact(), failed=()), {"drain_all": list}, None),
    "what the event cannot show": (impact(), {"event": AskedEvent(None, None, can_show=lambda _: False)}, None),
}


def name_measures(finding):
    return [" ".join([measure.name, *dict(measure.where)]) for measure in finding.measures]


@pytest.mark.parametrize(("trouble", "options", "measure"), MEASURES.values(), ids=MEASURES)
def test_only_a_harm_that_a_run_can_bring_back_has_a_measure(outcomes, trouble, options, measure):
    finding = trials(outcomes, **options).build_finding(["web"], [trouble], [candidate()])
    assert name_measures(finding) == ([measure] if measure else [])


@pytest.mark.parametrize(
    ("event", "effort", "workloads", "own", "table"),
    [
        (EVENT, Effort.MIGRATION, ["web", "db"], impact(), "impacts"),
        (EVENT, Effort.MIGRATION, ["web"], impact(), "root_causes"),
        (EVENT, Effort.SETTING, ["web", "db"], impact(), "root_causes"),
        (EVENT, Effort.MIGRATION, ["web", "db"], impact(dependency=ref("db")), "root_causes"),
        (None, Effort.MIGRATION, ["web", "db"], impact(), "root_causes"),
    ],
)
def test_a_migration_that_merges_workloads_is_measured_on_the_service(outcomes, event, effort, workloads, own, table):
    fixes = [candidate(of=workloads, effort=effort), candidate()]
    assert trials(outcomes, event).build_finding(["web"], [root_cause(own)], fixes).measures[0].table == table


@pytest.mark.parametrize(
    ("failed", "failures", "hits_victims"),
    [("a", (("a",),), True), ("ba", (("b",), ("a",)), False), (["absent"], (), False)],
)
def test_the_worst_failure_tells_whether_the_victims_are_hit_themselves(outcomes, failed, failures, hits_victims):
    measuring = trials(outcomes)
    [measure] = measuring.build_finding(["web"], [root_cause(impact(), failed=tuple(failed))], [candidate()]).measures
    watch = measuring._watches[measure]
    assert (watch.failures, watch.hits_victims, watch.is_zonal) == (failures, hits_victims, False)


@pytest.mark.parametrize(
    ("watch", "node"),
    [
        (WATCH, None),
        (WATCH._replace(failures=(("b",),)), "a"),
        (WATCH._replace(failures=(("b",),), hits_victims=False), None),
    ],
)
def test_the_node_to_which_a_victim_has_moved_fails_too(outcomes, watch, node):
    failure = trials(outcomes, EVENT)._find_other_place(
        SimpleNamespace(start=outcomes.start, sweep=outcomes.sweep), watch
    )
    assert (failure and failure.name) == node


@pytest.mark.parametrize(
    ("harm", "words"),
    [
        (impact(effect=Effect.BLOCKS_DRAIN), "unblocks"),
        (impact(effect=Effect.DELETED_BY_FORCE), "unblocks"),
        (impact(is_preexisting=True), "then run"),
        (impact(effect=Effect.PODS_MISSING, payload=MissingPods(1)), "missing"),
        (impact(effect=Effect.AT_RISK), "risk"),
    ],
)
def test_the_end_of_a_harm_is_worded_by_its_effect(harm, words):
    assert words in _describe_end(harm)


@pytest.mark.parametrize(
    ("watch", "remains"),
    [
        (WATCH, "brief errors"),
        (WATCH._replace(hits_victims=False), "none"),
        (WATCH._replace(lead=impact(kind="Deployment")), "none"),
        (WATCH._replace(failures=()), "none, if it also gets a readiness probe"),
        (WATCH._replace(failures=(), victims=frozenset()), "none"),
    ],
)
def test_the_clients_of_a_pod_on_a_failed_node_still_notice_errors(outcomes, watch, remains):
    assert trials(outcomes)._describe_remaining_errors(watch) == remains
