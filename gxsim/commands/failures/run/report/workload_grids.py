"""The detail tables on Services, pods, workloads and Jobs."""

from collections import defaultdict
from collections.abc import Iterator, Mapping

from msgspec import structs

from gxsim.analysis.questions.scenario.result import Result
from gxsim.commands.failures.run.report.cells import duration_cell, time_cell, time_column
from gxsim.report.common.unknown import NO_VALUE
from gxsim.report.text.formatting import duration, listed
from gxsim.report.text.grid import Cell, Grid, Heading, Tone, headings, row
from gxsim.report.text.table_drawing import draw_table
from gxsim.simulation.dependencies.propagation import FAILS, STATES
from gxsim.simulation.reasons.causes import format_cause
from gxsim.simulation.results import jobs
from gxsim.simulation.results.cron_jobs import CRON_JOBS
from gxsim.simulation.results.health import FAILING, FailingRow
from gxsim.simulation.results.jobs import JOBS
from gxsim.simulation.results.lags import LAGS
from gxsim.simulation.results.pods import NOT_RECOVERED, PODS
from gxsim.simulation.results.services import SERVICES, ServiceEndpointsRow
from gxsim.simulation.results.unrecovered import UNRECOVERED
from gxsim.simulation.results.workloads import WORKLOADS
from gxsim.util.grouping import group_by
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
    services = [item for item in SERVICES.read(result.tables) if item.none_s or item.degraded_s]
    services.sort(key=lambda service: (-service.none_s, -service.degraded_s, service.service))
    return draw_table(
        SERVICES.build(services),
        "Services that lose endpoints",
        "service",
        (Heading("Endpoints"), _fewest_endpoints),
        ("none_s", lambda service: duration_cell(service.none_s)),
        time_column("From", services, lambda service: service.none_from_s, result),
        ("degraded_s", lambda service: duration_cell(service.degraded_s)),
        ("undetected_s", lambda service: duration_cell(service.undetected_s)),
        "misdirected_percent",
        legend="While a failure is undetected, the misdirected share of traffic goes to dead endpoints.",
    )


def _fewest_endpoints(service: ServiceEndpointsRow) -> Cell:
    tone: Tone = "bad" if service.none_s else "warn"
    return Cell(f"{service.fewest_answering} of {service.answering_at_start}", tone)


def _dependants(result: Result) -> Grid:
    """Tabulate the objects that are down or at risk because of a dependency."""
    groups = defaultdict[tuple[str, ...], list[FailingRow]](list)
    for item in FAILING.read(result.tables):
        if item.needs:
            why = f"{item.why}; also {item.other_causes}" if item.other_causes else str(item.why)
            groups[item.kind, item.state, duration(item.failing_s), item.first_cause, why].append(item)
    rows = (
        structs.replace(items[0], object=listed([item.object for item in items], MAX_NAMES), why=why)
        for (*_, why), items in groups.items()
    )
    return draw_table(
        FAILING.build(rows),
        "Dependants",
        ("object", lambda item: f"{item.kind} {item.object}"),
        ("state", lambda item: Cell("down", "bad") if item.state == STATES[FAILS] else Cell("may go down", "warn")),
        (Heading("For"), lambda item: "until the end" if item.to_s is None else duration(item.failing_s)),
        "why",
        "first_cause",
    )


def _unrecovered(result: Result) -> Grid:
    """Tabulate the pods that are not ready at the end of the run, with cause and fix."""
    unrecovered = UNRECOVERED.read(result.tables)
    groups = group_by(unrecovered, lambda pods: (pods.workload, pods.cause, str(pods.why), str(pods.remedy)))
    rows = (
        structs.replace(min(members, key=lambda pods: pods.since_s), pods=sum(pods.pods for pods in members))
        for members in groups.values()
    )
    return draw_table(
        UNRECOVERED.build(rows),
        "Pods that are not ready at the end",
        "workload",
        "pods",
        ("since_s", lambda pods: time_cell(pods.since_s, result)),
        "why",
        "remedy",
    )


def _pods(result: Result) -> Grid:
    """Tabulate the failed pods, grouped by workload, outcome and cause."""
    groups = defaultdict[tuple[str, Cell, str], list[float]](list)
    for fate in PODS.read(result.tables):
        outcome = f"moved to {fate.successor_node}" if fate.outcome == "moved" else fate.outcome
        why = format_cause(fate.cause) if fate.outcome in NOT_RECOVERED else str(fate.why)
        groups[fate.workload, Cell(outcome, POD_TONES.get(fate.outcome, "")), why].append(fate.without_s)
    worst_first = sorted(groups, key=lambda key: (not key[1].tone, -max(groups[key]), key[0]))
    rows = []
    for workload, outcome_cell, why in worst_first:
        downtimes_s = groups[workload, outcome_cell, why]
        rows.append(row(workload, str(len(downtimes_s)), duration_cell(max(downtimes_s)), outcome_cell, why))
    columns = (Heading("Workload"), Heading("Pods", numeric=True), *headings(PODS, "without_s", "outcome", "why"))
    return Grid(name=PODS.name, title="Failed pods", columns=columns, rows=tuple(rows))


def _workloads(result: Result) -> Grid:
    """Tabulate the workloads that lack pods at the end or have restarts."""
    rows = (
        workload
        for workload in WORKLOADS.read(result.tables)
        if workload.answering_end < workload.desired or workload.pending or workload.restarts
    )
    return draw_table(
        WORKLOADS.build(rows),
        "Workloads that lack pods or restart",
        "workload",
        "desired",
        Heading("Ready at start", numeric=True, column="answering_start"),
        Heading("Ready at end", numeric=True, column="answering_end"),
        "pending",
        Heading("Not created", numeric=True, column="missing"),
        Heading("Restarts", numeric=True, column="restarts"),
    )


def _cron_jobs(result: Result) -> Grid:
    """Tabulate how many Jobs of each CronJob were due, late, skipped, failed and successful."""
    with_jobs = {job.cron_job for job in JOBS.read(result.tables)}
    rows = [item for item in CRON_JOBS.read(result.tables) if item.due or item.cron_job in with_jobs]
    rows.sort(key=lambda item: (-item.failed - item.skipped + item.skipped_suspended, -item.late))
    return draw_table(
        CRON_JOBS.build(rows),
        "CronJobs",
        "cron_job",
        *("due", "late", "skipped", "failed", "succeeded"),
        (Heading("Longest gap", numeric=True), lambda item: duration_cell(item.without_success_s)),
        (Heading("Why"), lambda item: item.why_skipped or item.why_late),
        legend=_run_time_legend({item.cron_job: item.assumed_run_s for item in rows if item.cron_job in with_jobs}),
    )


def _jobs(result: Result) -> Grid:
    """Tabulate the Jobs, except those of a CronJob that run as planned."""
    rows = [job for job in JOBS.read(result.tables) if not job.cron_job or job.why or job.has_failed]
    rows.sort(key=lambda job: job.outcome not in JOB_TONES)
    return draw_table(
        JOBS.build(rows),
        "Jobs",
        "job",
        ("created_s", lambda job: time_cell(job.created_s, result)),
        time_column("Ended", rows, lambda job: job.ended_s, result),
        ("outcome", lambda job: Cell(job.outcome, JOB_TONES.get(job.outcome, ""))),
        "pods",
        ("why", lambda job: job.why or (job.reason if job.outcome != jobs.COMPLETE else NO_VALUE)),
        legend=_run_time_legend({job.job: job.assumed_run_s for job in rows if not job.cron_job}),
    )


def _run_time_legend(run_s: Mapping[str, float | None]) -> str:
    assumption = jobs.describe_assumed_run_times(run_s)
    return f"Assumed: {assumption}." if assumption else ""


def _lags(result: Result) -> Grid:
    """Tabulate the probes that check stale data: when the data catches up, and when the probe fails."""
    lags = LAGS.read(result.tables)
    return draw_table(
        LAGS.build(lags),
        "Probes that check stale data",
        "workload",
        "probe",
        (Heading("Source"), lambda lag: lag.target),
        time_column("Catches up", lags, lambda lag: lag.to_s, result),
        (Heading("Probe fails", numeric=True), lambda lag: time_cell(lag.limit_s, result)),
        (Heading("Root cause"), lambda lag: lag.cut or lag.first_cause),
    )


def _scrape_targets(result: Result) -> Grid:
    """Tabulate the Prometheus targets that are down."""
    targets = SCRAPE_TARGETS.read(result.tables) if "scrape_targets" in result.tables else ()
    rows = tuple(row(target.job, target.instance, target.why) for target in targets if not target.is_up)
    columns = Heading("Job"), Heading("Instance"), Heading("Why")
    return Grid(name="scrape_targets", title="Scrape targets that are down", columns=columns, rows=rows)
