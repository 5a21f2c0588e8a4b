"""Report the edits of a CloudNativePG Cluster that are no rolling update."""

from collections.abc import Iterator
from dataclasses import replace

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.targets.severe_harm import SevereHarm
from gxsim.commands.changes.review.base.change import ReviewedChange
from gxsim.commands.changes.review.findings import ERROR, NO_ENDPOINT, WARNING, Finding, Key, qualified_name
from gxsim.loader.apply.pruning import find_deletion
from gxsim.loader.custom_resources.cloudnative_pg import (
    find_rejected_fields,
    is_postgres_cluster,
    major_version,
    starts_with_data,
    version_field,
)
from gxsim.loader.files.documents import Document
from gxsim.loader.objects.hooks import metadata_marks


def postgres_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Report rejected updates, major upgrades, and removed or renamed Clusters."""
    edits = {key: edit for key, edit in change.edits.items() if any(map(is_postgres_cluster, filter(None, edit)))}
    added = {key: new for key, (old, new) in edits.items() if new and not old}
    for key, (old, new) in edits.items():
        if old and new:
            yield from _update_findings(key, old, new)
        elif old:
            successor = next((other for other in added if other[1] == key[1] or other[2] == key[2]), None)
            deletion = find_deletion(metadata_marks([old.value]), old.release, change.sides.new.releases)
            manifest = added.pop(successor) if successor else None
            yield _removal_finding(key, successor, manifest, is_deleted=deletion is not None)


def _update_findings(key: Key, old: Document, new: Document) -> Iterator[Finding]:
    name = qualified_name(key)
    rejected = [*find_rejected_fields(old.value, new.value)]
    for path, problem in rejected:
        summary, fix = f"CloudNativePG rejects the update of Cluster {name}", f"Revert {'.'.join(path)} of {name}"
        message = f"the operator's webhook rejects it: {problem}"
        yield Finding.on(key, "refused", ERROR, message, after="rejected", summary=summary, fix=fix, path=path)
    before, after = major_version(old.value), major_version(new.value)
    if before and after and after > before and not rejected:
        yield Finding.on(
            key,
            NO_ENDPOINT,
            ERROR,
            f"all instances stop while pg_upgrade goes from PostgreSQL {before} to {after}",
            before=str(before),
            after=str(after),
            summary=f"The major upgrade stops all instances of {name}",
            fix=f"Plan downtime and take a backup of {name}, or migrate with logical replication",
            effect=Verdict.OUTAGE,
            path=version_field(new.value),
        )


def _removal_finding(key: Key, successor: Key | None, manifest: Document | None, *, is_deleted: bool) -> Finding:
    """Report that the Cluster *key* is removed. Its data is lost if it *is_deleted*, and no *successor* imports it."""
    name, message = qualified_name(key), "the Cluster is removed, with its PVCs and their data"
    if not (successor and manifest) or starts_with_data(manifest.value):
        summary, fix = f"Cluster {name} is removed, with its data", f"Confirm that {name} has a backup"
        finding = Finding.on(key, "removed", WARNING, message, after="none", summary=summary, fix=fix)
        if successor or not is_deleted:
            return finding
        fix += ", and accept the loss with an exception for the rule data-loss"
        return replace(finding, fix=fix).with_severe_harm(SevereHarm.LOST_DATA)
    return Finding.on(
        key,
        "removed",
        ERROR,
        f"{message}; {successor[2]} starts empty",
        after=f"Cluster {successor[2]}",
        summary=f"Renaming Cluster {name} deletes its data",
        fix=f"Keep the name {key[2]}, or bootstrap {successor[2]} from a backup",
        effect=Verdict.DATA_LOSS,
    )
