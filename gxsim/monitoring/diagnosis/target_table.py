"""Build the ``scrape_targets`` table: which targets are up at the end of a run, and why the others are not."""

from collections import defaultdict
from collections.abc import Sequence

from gxsim.model.base.notes import Note
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.model.prometheus.labels import Labels
from gxsim.model.prometheus.prometheus import MonitoringSetup
from gxsim.monitoring.base.run import Run
from gxsim.monitoring.scrape.policy_blocks import why_blocked
from gxsim.monitoring.scrape.scraped import Scraped, Target
from gxsim.monitoring.scraper import scraped

SCRAPE_TARGETS = TableSchema(
    "scrape_targets",
    "State of each Prometheus target at the end of the run; present only if the run expects `targets_down`",
    (
        Column("job", str, "Name of its job", "Job"),
        Column("instance", str, "Its label `instance`", "Instance"),
        Column("is_up", bool, "Whether any Prometheus replica scrapes it successfully", "Up"),
        Column("why", str, "Why it is down", "Reason"),
    ),
)


def scrape_targets(run: Run, setup: MonitoringSetup) -> tuple[Table, list[Note]]:
    """Return the table of the targets that discovery lists at the end of *run*, and notes on its assumptions."""
    end_s = run.timeline.horizon_s
    replicas = [replica for prometheus in setup.prometheuses for replica in scraped(run, prometheus)]
    seen = defaultdict[tuple[str, Labels], list[tuple[Scraped, Target]]](list)
    for replica in replicas:
        for target in replica.targets:
            if target.listed.at(end_s):
                seen[target.job.job_name, target.labels].append((replica, target))
    rows = (
        {"job": job, "instance": dict(labels)["instance"], "is_up": not (why := _why_down(run, views)), "why": why}
        for (job, labels), views in seen.items()
    )
    return SCRAPE_TARGETS.table(rows), [*setup.notes, *(note for replica in replicas for note in replica.notes)]


def _why_down(run: Run, views: Sequence[tuple[Scraped, Target]]) -> str:
    """Explain why no replica in *views* scrapes the target at the end of the run, or return "" if one does."""
    end_s = run.timeline.horizon_s
    running = [target for replica, target in views if any(from_s <= end_s < to_s for from_s, to_s in replica.lives_s)]
    if not running:
        return "Prometheus does not run"
    if any(target.up.at(end_s) for target in running):
        return ""
    denial = why_blocked(run, running[0].blocks, end_s)
    return f"Prometheus {denial}" if denial else "its scrapes fail"
