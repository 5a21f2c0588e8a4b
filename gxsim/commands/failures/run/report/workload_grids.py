"""The detail tables on Services, pods, workloads and Jobs."""

from collections import defaultdict
from collections.abc import Iterator, Sequence

from gxsim.analysis.scenario.result import Result
from gxsim.commands.failures.run.report.table_grid import NO_VALUE, Columns, Row, table_grid, table_rows
from gxsim.report.text.formatting import duration, listed
from gxsim.report.text.grid import Cell, Grid, Heading, Tone, row
from gxsim.simulation.dependencies.propagation import FAILS, STATES
from gxsim.simulation.reasons.causes import format_cause
from gxsim.simulation.results import jobs
from gxsim.simulation.results.ranges import NOT_RECOVERED
lazy from gxsim.monitoring.diagnosis.target_table import SCRAPE_TARGETS

MAX_NAMES = 4
POD_TONES: dict[str, Tone] = {"stuck": "bad", "Pending": "bad", "not ready yet": "warn"}
JOB_TONES: dict[str, Tone] = {jobs.CANNOT_END: "bad", jobs.FAILED: "bad", jobs.WAITING: "warn", jobs.REPLACED: "warn"}


def workload_grids(result: Result) -> Iterator[Grid]:
    """Yield the tables on what runs in the cluster."""
    for build in (_services, _dependants, _unrecovered, _pods, _workloads, _cron_jobs, _jobs, _lags, _scrape_targets):
        yield build(result)


def _services(result: Result) -> Grid:
    """Tabulate the Services that lose endpoints, longest downtime first."""
    services = [item for item in table_rows(result, "services") if item["none_s"] or item["degraded_s"]]
    services.sort(key=lambda service: (-service["none_s"], -service["degraded_s"], service["service"]))
    columns: Columns = {
        "Service": "service",
        "Endpoints": _fewest_endpoints,
        "Down": "none_s",
        "From": "@none_from_s",
        "Degraded": "degraded_s",
        "Undetected": "undetected_s",
        "Misdirected": "misdirected_percent",
    }
    legend = "While a failure is undetected, the misdirected share of traffic goes to dead endpoints."
    return table_grid(result, "services", "Services that lose endpoints", columns, rows=services, legend=legend)


def _fewest_endpoints(service: Row) -> Cell:
    tone: Tone = "bad" if service["none_s"] else "warn"
    return Cell(f"{service['fewest_answering']} of {service['answering_at_start']}", tone)


def _dependants(result: Result) -> Grid:
    """Tabulate the objects that are down or at risk because of a dependency."""
    groups = defaultdict[tuple[str, ...], list[Row]](list)
    for item in table_rows(result, "failing"):
        if item["needs"]:
            why = f"{item['why']}; also {item['other_causes']}" if item["other_causes"] else item["why"]
            groups[item["kind"], item["state"], duration(item["failing_s"]), item["first_cause"], why].append(item)
    rows = (
        {**items[0], "object": listed([item["object"] for item in items], MAX_NAMES), "why": why}
        for (*_, why), items in groups.items()
    )
    columns: Columns = {
        "Object": lambda item: f"{item['kind']} {item['object']}",
        "State": lambda item: Cell("down", "bad") if item["state"] == STATES[FAILS] else Cell("may go down", "warn"),
        "For": lambda item: "until the end" if item["to_s"] is None else duration(item["failing_s"]),
        "Why": "why",
        "Root cause": "first_cause",
    }
    return table_grid(result, "failing", "Dependants", columns, rows=rows)


def _unrecovered(result: Result) -> Grid:
    """Tabulate the pods that are not ready at the end of the run, with cause and fix."""
    groups = defaultdict[tuple[str, ...], list[Row]](list)
    for pods in table_rows(result, "unrecovered"):
        groups[pods["workload"], pods["cause"], pods["why"], pods["remedy"]].append(pods)
    rows = (
        {**min(members, key=lambda pods: pods["since_s"]), "pods": sum(pods["pods"] for pods in members)}
        for members in groups.values()
    )
    columns: Columns = {"Workload": "workload", "Pods": "pods", "Since": "@since_s", "Why": "why", "Fix": "remedy"}
    return table_grid(result, "unrecovered", "Pods that are not ready at the end", columns, rows=rows)


def _pods(result: Result) -> Grid:
    """Tabulate the failed pods, grouped by workload, outcome and cause."""
    groups = defaultdict[tuple[str, Cell, str], list[float]](list)
    for fate in table_rows(result, "pods"):
        outcome = f"moved to {fate['successor_node']}" if fate["outcome"] == "moved" else fate["outcome"]
        why = format_cause(fate["cause"]) if fate["outcome"] in NOT_RECOVERED else fate["why"]
        groups[fate["workload"], Cell(outcome, POD_TONES.get(fate["outcome"], "")), why].append(fate["without_s"])
    rows: list[Row] = [
        {"workload": workload, "pods": len(downtimes_s), "without_s": max(downtimes_s), "outcome": outcome, "why": why}
        for (workload, outcome, why), downtimes_s in groups.items()
    ]
    rows.sort(key=lambda pods: (not pods["outcome"].tone, -pods["without_s"], pods["workload"]))
    columns: Columns = {
        "Workload": "workload",
        "Pods": "pods",
        "Downtime": "without_s",
        "Outcome": lambda pods: pods["outcome"],
        "Why": "why",
    }
    return table_grid(result, "pods", "Failed pods", columns, rows=rows)


def _workloads(result: Result) -> Grid:
    """Tabulate the workloads that lack pods at the end or have restarts."""
    rows = (
        workload
        for workload in table_rows(result, "workloads")
        if workload["answering_end"] < workload["desired"] or workload["pending"] or workload["restarts"]
    )
    columns: Columns = {
        "Workload": "workload",
        "Desired": "desired",
        "Ready at start": "answering_start",
        "Ready at end": "answering_end",
        "Pending": "pending",
        "Not created": "missing",
        "Restarts": "restarts",
    }
    return table_grid(result, "workloads", "Workloads that lack pods or restart", columns, rows=rows)


def _cron_jobs(result: Result) -> Grid:
    """Tabulate how many Jobs of each CronJob were due, late, skipped, failed and successful."""
    with_jobs = set(result.tables["jobs"].columns["cron_job"])
    rows = [item for item in table_rows(result, "cron_jobs") if item["due"] or item["cron_job"] in with_jobs]
    rows.sort(key=lambda item: (-item["failed"] - item["skipped"] + item["skipped_suspended"], -item["late"]))
    columns: Columns = {
        "CronJob": "cron_job",
        **{name.capitalize(): name for name in ("due", "late", "skipped", "failed", "succeeded")},
        "Longest gap": "without_success_s",
        "Why": lambda item: item["why_skipped"] or item["why_late"],
    }
    legend = _run_time_legend([item for item in rows if item["cron_job"] in with_jobs], "cron_job")
    return table_grid(result, "cron_jobs", "CronJobs", columns, rows=rows, legend=legend)


def _jobs(result: Result) -> Grid:
    """Tabulate the Jobs, except those of a CronJob that run as planned."""
    rows = [job for job in table_rows(result, "jobs") if not job["cron_job"] or job["why"] or jobs.has_failed(job)]
    rows.sort(key=lambda job: job["outcome"] not in JOB_TONES)
    columns: Columns = {
        "Job": "job",
        "Created": "@created_s",
        "Ended": "@ended_s",
        "Outcome": lambda job: Cell(job["outcome"], JOB_TONES.get(job["outcome"], "")),
        "Pods": "pods",
        "Why": lambda job: job["why"] or (job["reason"] if job["outcome"] != jobs.COMPLETE else NO_VALUE),
    }
    legend = _run_time_legend([job for job in rows if not job["cron_job"]], "job")
    return table_grid(result, "jobs", "Jobs", columns, rows=rows, legend=legend)


def _run_time_legend(rows: Sequence[Row], name_column: str) -> str:
    assumption = jobs.describe_assumed_run_times({item[name_column]: item["assumed_run_s"] for item in rows})
    return f"Assumed: {assumption}." if assumption else ""


def _lags(result: Result) -> Grid:
    """Tabulate the probes that check stale data: when the data catches up, and when the probe fails."""
    columns: Columns = {
        "Workload": "workload",
        "Probe": "probe",
        "Source": "target",
        "Catches up": "@to_s",
        "Probe fails": "@limit_s",
        "Root cause": lambda lag: lag["cut"] or lag["first_cause"],
    }
    return table_grid(result, "lags", "Probes that check stale data", columns)


def _scrape_targets(result: Result) -> Grid:
    """Tabulate the Prometheus targets that are down."""
    targets = SCRAPE_TARGETS.read(result.tables) if "scrape_targets" in result.tables else ()
    rows = tuple(row(target.job, target.instance, target.why) for target in targets if not target.is_up)
    columns = Heading("Job"), Heading("Instance"), Heading("Why")
    return Grid(name="scrape_targets", title="Scrape targets that are down", columns=columns, rows=rows)
