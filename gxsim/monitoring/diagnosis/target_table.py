"""Build the ``scrape_targets`` table: which targets are up at the end of a run, and why the others are not."""

from collections import defaultdict
from collections.abc import Sequence
from typing import Annotated

from gxsim.model.base.notes import Note
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.prometheus.labels import Labels
from gxsim.model.prometheus.prometheus import MonitoringSetup
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.scrape.policy_blocks import explain_block
from gxsim.monitoring.scrape.scraped import ScrapedReplica, ScrapeTarget
from gxsim.monitoring.scraper import scrape_run


class ScrapeTargetRow(Row, frozen=True):
    """State of each Prometheus target at the end of the run; present only if the run expects `targets_down`."""

    job: Annotated[str, "Name of its job", "Job"]
    instance: Annotated[str, "Its label `instance`", "Instance"]
    is_up: Annotated[bool, "Whether any Prometheus replica scrapes it successfully", "Up"]
    why: Annotated[str, "Why it is down", "Reason"]


SCRAPE_TARGETS = TableSchema.of(ScrapeTargetRow, "scrape_targets")


def scrape_targets(run: MonitoredRun, setup: MonitoringSetup) -> tuple[Table[ScrapeTargetRow], list[Note]]:
    """Return the table of the targets that discovery lists at the end of *run*, and notes on its assumptions."""
    end_s = run.timeline.horizon_s
    replicas = [replica for prometheus in setup.prometheuses for replica in scrape_run(run, prometheus)]
    seen = defaultdict[tuple[str, Labels], list[tuple[ScrapedReplica, ScrapeTarget]]](list)
    for replica in replicas:
        for target in replica.targets:
            if target.listed.at(end_s):
                seen[target.job.job_name, target.labels].append((replica, target))
    rows = []
    for (job, labels), views in seen.items():
        why = _explain_down(run, views)
        rows.append(ScrapeTargetRow(job=job, instance=dict(labels)["instance"], is_up=not why, why=why))
    return SCRAPE_TARGETS.build(rows), [*setup.notes, *(note for replica in replicas for note in replica.notes)]


def _explain_down(run: MonitoredRun, views: Sequence[tuple[ScrapedReplica, ScrapeTarget]]) -> str:
    """Explain why no replica in *views* scrapes the target at the end of the run, or return "" if one does."""
    end_s = run.timeline.horizon_s
    running = [
        target for replica, target in views if any(from_s <= end_s < to_s for from_s, to_s in replica.lifetimes_s)
    ]
    if not running:
        return "Prometheus does not run"
    if any(target.up.at(end_s) for target in running):
        return ""
    denial = explain_block(run, running[0].blocks, end_s)
    return f"Prometheus {denial}" if denial else "its scrapes fail"
