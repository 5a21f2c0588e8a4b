"""The kube-prometheus alerts with and without faults. The transcript is stock_alerts.md, beside this file."""

from bisect import bisect
from fnmatch import fnmatchcase

import pytest

from gxsim.analysis.inputs.case import resolve_case
from gxsim.analysis.questions.scenario.monitored import simulate_for_monitoring
from gxsim.monitoring.config.monitoring_setup import monitoring_setup
from gxsim.monitoring.exporters.registry import EXPORTERS
from gxsim.monitoring.promql.syntax import find_selectors, parse
from gxsim.monitoring.rules.manager import evaluate_run
from gxsim.monitoring.scraper import scrape_run
from tests.support.paths import ROOT, SHARED
from tests.support.stock_cluster import EPISODES, begins_s, write

RULES = sorted((SHARED / "truth/promql/kube-prometheus").glob("*.yaml"))
LIST, MARK = ROOT / "tests/commands/failures/alerts/stock_alerts.md", "<!-- written by the test -->\n"
TARGET_STAYS = "a stopped process stays a target with `up` 0, so that `absent(up)` is empty"
REASONS = {  # of alerts that stay silent although their metrics are simulated, or that read a recorded series
    "AlertmanagerClusterCrashlooping": "the back-off of the kubelet allows too few restarts in ten minutes",
    "GrafanaRequestsFailing": "not simulated: requests of Grafana",
    "KubeAggregatedAPIErrors": "it needs an aggregated API that fails again between any two scrapes for ten minutes",
    "KubeNodeEviction": "its counter appears only with the first eviction, so only later ones produce a rate",
    "KubeAPIDown": TARGET_STAYS,
    "KubeSchedulerDown": TARGET_STAYS,
    "KubeControllerManagerDown": TARGET_STAYS,
    "KubeletPlegDurationHigh": "not simulated: a slow container runtime",
}
BY_ASSUMPTION = {
    "NodeDiskIOSaturation": "the rate of writes is assumed",
    "NodeNetworkReceiveErrs": "lost packets are assumed to arrive damaged",
}

pytestmark = [pytest.mark.slow, pytest.mark.skipif(not RULES, reason="the rules of kube-prometheus are not here")]


def first_firings_s(folder, episodes):
    """For each alerting rule when it first fires in the run of *episodes*; None if never."""
    case = resolve_case([write(folder, episodes), *RULES])
    [prometheus], run = monitoring_setup(case).prometheuses, simulate_for_monitoring(case)
    evaluated = evaluate_run(run, scrape_run(run, prometheus)[0])
    assert (evaluated.errors, evaluated.unsupported) == ({}, {})
    first_s = dict.fromkeys(rule for group in prometheus.groups for rule in group.rules if rule.is_alert)
    fired = [activation for activation in evaluated.activations if activation.firing_ms is not None]
    for activation in sorted(fired, key=lambda activation: -activation.firing_ms):
        first_s[activation.rule] = run.time_s(activation.firing_ms)
    return first_s


@pytest.fixture(scope="module")
def with_faults(tmp_path_factory):
    return first_firings_s(tmp_path_factory.mktemp("stock"), EPISODES)


def counted(first_s):
    return [rule for rule, time_s in first_s.items() if (time_s or 0) > 0 and rule.name not in BY_ASSUMPTION]


def why_silent(rule):
    matchers = [matcher for selector in find_selectors(parse(rule.expr)) for matcher in selector.matchers]
    names = [matcher.value for matcher in matchers if matcher.name == "__name__"]
    patterns = [item for exporter in EXPORTERS for item in exporter.not_simulated.items()]
    causes = [cause for name in names for pattern, cause in patterns if fnmatchcase(name, pattern)]
    return REASONS.get(rule.name, f"not simulated: {causes[0]}" if causes else None)


def title(rule):
    return f"{rule.name} ({rule.labels['severity']})"


def row_of_firing(rule, time_s):
    starts_s = begins_s(EPISODES)
    number = bisect(starts_s, time_s) - 1
    doubt = f"; not counted: {BY_ASSUMPTION[rule.name]}" if rule.name in BY_ASSUMPTION else ""
    return f"| {title(rule)} | {EPISODES[number].text}{doubt} | {(time_s - starts_s[number]) / 60:.0f} |"


def listing(first_s):
    firing = [row_of_firing(rule, time_s) for rule, time_s in first_s.items() if (time_s or 0) > 0]
    silent = [f"| {title(rule)} | {why_silent(rule)} |" for rule, time_s in first_s.items() if time_s is None]
    lines = [f"## {len(counted(first_s))} alerts fire after a fault", ""]
    lines += ["| alert | fault | minutes |", "|---|---|---|", *firing, ""]
    lines += [f"## {len(silent)} alerts do not fire", "", "| alert | cause |", "|---|---|", *silent, ""]
    return "\n".join(lines)


def test_only_watchdog_fires_without_faults(tmp_path):
    first_s = first_firings_s(tmp_path, [])
    assert [rule.name for rule, time_s in first_s.items() if time_s is not None] == ["Watchdog"]


def test_at_least_60_of_the_139_alerts_fire_after_a_fault(with_faults):
    assert len(with_faults) == 139
    assert len(counted(with_faults)) >= 60


def test_each_alert_that_does_not_fire_has_a_cause(with_faults):
    assert [rule.name for rule, time_s in with_faults.items() if time_s is None and not why_silent(rule)] == []


def test_the_list_says_what_becomes_of_each_alert(with_faults, request):
    expected = LIST.read_text().partition(MARK)[0] + MARK + listing(with_faults)
    if request.config.getoption("--rewrite"):
        LIST.write_text(expected)
    assert LIST.read_text() == expected
