"""Time the kube-prometheus rules on the bundled gx cluster during a node failure, and print JSON.

python -m benchmarks.alerts HOURS [all]

Only scraping and rule evaluation are timed, not the simulation. With ``all``, recording rules that no alert reads are
evaluated too, and ``promtool test rules`` is timed on the same series around the failure if it is installed.
"""

import gc
import json
import resource
import shutil
import subprocess
import sys
import tempfile
import time
from dataclasses import replace
from pathlib import Path

import numpy as np
import yaml

from benchmarks.table import ROOT, STOCK_RULES
from gxsim.analysis.base.runs.runner import RunSpec
from gxsim.analysis.questions.scenario.monitored import simulate_for_monitoring
from gxsim.loader.case import load_case
from gxsim.model.prometheus.labels import format_series
from gxsim.model.prometheus.prometheus import Prometheus
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.config.monitoring_setup import monitoring_setup
from gxsim.monitoring.promql.engine import PromQLEngine
from gxsim.monitoring.promql.store import SeriesStore
from gxsim.monitoring.promql.syntax import find_selectors, parse
from gxsim.monitoring.rules.manager import evaluate_run
from gxsim.monitoring.scrape.scraped import ScrapedReplica
from gxsim.monitoring.scraper import scrape_run

INTERVAL_S, PEER_S = 30, 1200


def node_loss(horizon_s: float) -> tuple[MonitoredRun, Prometheus]:
    """Simulate gx/node-loss up to *horizon_s*. Return the run and a Prometheus with the stock rules that never fails.

    In a run too short for the scenario's fault, the node fails after one minute.
    """
    case = load_case([ROOT / "scenarios/node-loss.yaml", *sorted(STOCK_RULES.glob("*.yaml"))])
    faults = tuple(fault if fault.at_s < horizon_s else replace(fault, at_s=60.0) for fault in case.scenario.faults)
    (prometheus,) = monitoring_setup(case).prometheuses
    groups = tuple(group for group in prometheus.groups if "prometheusRule.yaml" in group.source)
    prometheus = replace(prometheus, groups=groups, evaluation_interval_s=INTERVAL_S, workload=None)
    return simulate_for_monitoring(case, RunSpec(faults=faults, horizon_s=horizon_s)), prometheus


def promtool_s(run: MonitoredRun, replica: ScrapedReplica) -> float:
    """Return the CPU seconds of promtool for the ``PEER_S`` around the failure, on the series that rules read."""
    groups, store = replica.prometheus.groups, SeriesStore()
    used_selectors = {
        selector for group in groups for rule in group.rules for selector in find_selectors(parse(rule.expr))
    }
    store.add(
        series for name in {selector.name for selector in used_selectors} for series in replica.store.ingested(name)
    )
    times_ms = run.unix_ms(run.case.scenario.faults[0].at_s - 600) + np.arange(0, PEER_S + 1, INTERVAL_S) * 1000
    results = [PromQLEngine(store).evaluate(selector, times_ms) for selector in used_selectors]
    series_values = {
        format_series(labels): " ".join(np.where(present, values.astype(str), "stale"))
        for result in results
        for labels, values, present in zip(result.labels, result.values, result.present, strict=True)
        if present.any()
    }
    test = {
        "interval": f"{INTERVAL_S}s",
        "input_series": [{"series": series, "values": values} for series, values in series_values.items()],
        "alert_rule_test": [{"eval_time": f"{PEER_S}s", "alertname": "None"}],
    }
    stock = [
        group for path in STOCK_RULES.glob("*.yaml") for group in yaml.safe_load(path.read_text())["spec"]["groups"]
    ]
    with tempfile.TemporaryDirectory() as folder:
        tests = {"rule_files": ["rules.json"], "evaluation_interval": f"{INTERVAL_S}s", "tests": [test]}
        Path(folder, "rules.json").write_text(json.dumps({"groups": stock}))
        Path(folder, "test.json").write_text(json.dumps(tests))
        before_s = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
        subprocess.run(["promtool", "test", "rules", "test.json"], cwd=folder, check=True, stdout=sys.stderr)
    return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before_s


def measure(hours: str, which: str = "") -> dict[str, float]:
    """Return ``cpu_s`` for *hours* of monitoring.

    If *which* is ``all`` and promtool is installed, add the simulated seconds and promtool's rate in those.
    """
    run, prometheus = node_loss(float(hours) * 3600)
    began_s = time.process_time()
    (replica,) = scrape_run(run, prometheus)
    evaluate_run(run, replica, every_rule=which == "all")
    measured = {"cpu_s": time.process_time() - began_s}
    if which == "all" and shutil.which("promtool"):
        measured |= {"count": run.timeline.horizon_s, "peer_per_s": PEER_S / promtool_s(run, replica)}
    return measured


if __name__ == "__main__":
    gc.set_threshold(100_000, 20, 20)  # as the command line does
    print(json.dumps(measure(*sys.argv[1:])))
