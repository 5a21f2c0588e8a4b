"""What a reader has to know about the scrapes of a Prometheus."""

from collections import defaultdict
from collections.abc import Iterable, Iterator
from itertools import permutations
from typing import NamedTuple

from gxsim.kube.state.applied_objects import AppliedObjects
from gxsim.kube.state.degradation import LINK_ACTIONS
from gxsim.model.base.notes import ASSUMED, NOT_MODELLED, Note
from gxsim.model.prometheus.prometheus import Prometheus, ScrapeConfig
from gxsim.monitoring.base.run import Run
from gxsim.monitoring.scrape.targets import KNOWN_ROLES
from gxsim.util.units import listed


class Doubt(NamedTuple):
    """What the input leaves open about the target at *address* of *job*, and what is taken instead."""

    job: ScrapeConfig
    address: str
    reason: str


def notes_on_scrapes(run: Run, prometheus: Prometheus, doubts: Iterable[Doubt]) -> Iterator[Note]:
    """Notes on targets that are in doubt, and on what may keep a real scrape from succeeding."""
    addresses = defaultdict[tuple[ScrapeConfig, str], dict[str, None]](dict)
    for job, address, reason in doubts:
        addresses[job, reason][address] = None
    for (job, reason), some in addresses.items():
        subject = f"target {listed(list(some), 3)} of job {job.job_name}"
        yield Note(category=ASSUMED, subject=subject, reason=reason, source=job.source)
    for job in prometheus.jobs:
        for role in sorted({discovery.role for discovery in job.discoveries} - set(KNOWN_ROLES)):
            reason = f"discovery by {role} finds no targets"
            yield Note(category=NOT_MODELLED, subject=f"job {job.job_name}", reason=reason, source=job.source)
    if prometheus.jobs:
        yield from _on_the_network(run, prometheus)


def notes_on_doubled(jobs: Iterable[Iterable[ScrapeConfig]]) -> Iterator[Note]:
    """A note for each assumed job that reads a page which one of the input reads too; *jobs* are those of each page."""
    pairs = dict.fromkeys(pair for of_page in jobs for pair in permutations(dict.fromkeys(of_page), 2))
    for assumed, own in pairs:
        if own.source and not assumed.source:
            reason = f"it duplicates job {own.job_name}, so a rule without a job matcher sees each series twice"
            yield Note(category=ASSUMED, subject=f"job {assumed.job_name}", reason=reason, source=own.source)


def _on_the_network(run: Run, prometheus: Prometheus) -> Iterator[Note]:
    if run.health.refusals and prometheus.workload is None:
        reason = "the input lacks the pods of Prometheus, so NetworkPolicies are assumed to allow every scrape"
        yield Note(category=ASSUMED, subject="scrapes", reason=reason)
    slowed = (one.fault for one in run.timeline.degradations if one.action in LINK_ACTIONS and not one.severs)
    for fault in dict.fromkeys(slowed):
        reason = "scrapes over slow or lossy links are assumed to succeed within their timeout"
        yield Note(category=ASSUMED, subject=f"fault {fault}", reason=reason)
    for change in run.state.records.take(AppliedObjects).services:
        reason = "discovery does not see the labels and annotations that a manifest gives it in the run"
        yield Note(category=NOT_MODELLED, subject=f"Service {change.after.key}", reason=reason)
