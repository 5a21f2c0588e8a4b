"""Report what Flux, Argo CD and CloudNativePG do with a change: what they reject, recreate or stop."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.targets.severe_harm import SevereHarm
from gxsim.commands.changes.diff.rules.removal import RECREATED
from gxsim.commands.changes.review.base.change import ReviewedChange
from gxsim.commands.changes.review.file_line import FileLine
from gxsim.commands.changes.review.findings import ERROR, NO_ENDPOINT, WARNING, Finding, Key, qualified_name
from gxsim.loader.apply.immutable_fields import PVC_KIND
from gxsim.loader.apply.pruning import Deletion, DeletionCause, find_deletion
from gxsim.loader.case import Case
from gxsim.loader.custom_resources.cloudnative_pg import (
    find_rejected_fields,
    is_postgres_cluster,
    major_version,
    starts_with_data,
    version_field,
)
from gxsim.loader.custom_resources.generated import is_stand_in
from gxsim.loader.files.documents import Document
from gxsim.loader.objects.hooks import metadata_marks, recreating_tool
from gxsim.model.base.origin import DeployTool, OwningRelease
from gxsim.model.k8s.cluster import POD_REPLACING_KINDS
from gxsim.util.nested_fields import field_at

_STRATEGY = ("spec", "strategy")


def release_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Report new rejections of releases, and the objects that are deleted although they are still declared."""
    if not (change.sides.old.releases or change.sides.new.releases):
        return
    yield from _rejection_findings(change)
    yield from _strategy_findings(change)
    new = _released_objects(change.sides.new)
    for key, document in _released_objects(change.sides.old).items():
        if key in new and (_holds_data(document) or key[0] in POD_REPLACING_KINDS):
            marks, releases = metadata_marks([document.value]), change.sides.new.releases
            if deletion := find_deletion(
                marks, document.release, releases, is_declared=True, new_owner=new[key].release
            ):
                yield from _recreation_findings(change, key, new[key], deletion)


def demote_repairs(change: ReviewedChange, findings: Sequence[Finding]) -> list[Finding]:
    """Return *findings* with the errors in repaired releases as warnings, except for rejections.

    The objects of such a release count as new, although most were deployed before it broke.
    """
    repaired = {entry.key for entry in change.sides.repaired}

    def may_be_old(finding: Finding) -> bool:
        edit = change.edits.get(finding.cause) if finding.cause else None
        release = edit.new.release if edit and edit.new and not edit.old else None
        while release and _key_of(release) not in repaired:
            release = release.parent
        return release is not None

    return [
        replace(finding, severity=WARNING, message=f"{finding.message} (this may predate the change)")
        if finding.severity == ERROR and finding.rule != "refused" and may_be_old(finding)
        else finding
        for finding in findings
    ]


def _released_objects(case: Case) -> dict[Key, Document]:
    owned = (document for document in case.objects if document.release and not is_stand_in(document))
    return {document.identity[1:]: document for document in owned if document.identity}


def _holds_data(document: Document) -> bool:
    return document.kind in (PVC_KIND, "Namespace") or is_postgres_cluster(document)


def _key_of(release: OwningRelease) -> Key:
    return release.ref.kind, release.ref.namespace, release.ref.name


def _recreation_findings(change: ReviewedChange, key: Key, document: Document, deletion: Deletion) -> Iterator[Finding]:
    """Report that the object *key* is deleted and created again.

    Only a reinstall deletes for certain. Otherwise the new release may adopt the object first.
    """
    release, owner, holds_data = deletion.release, document.release, _holds_data(document)
    assert release
    is_certain = deletion.cause is DeletionCause.REINSTALLED
    if deletion.cause is DeletionCause.MOVED and not holds_data:
        return
    if is_certain:
        event, fix = "reinstalling", f"Keep the release name, namespaces and chart name of {release.ref}"
    elif deletion.cause is DeletionCause.MOVED:
        event, fix = "moving it out of", f"First merge a change that turns off pruning for {release.ref}"
    else:
        event, fix = "removing", f"First merge a change that {_orphaning_edit(release)}"
    deletes = "deletes" if is_certain else "may delete"
    loss = "it with its data" if holds_data else "all its pods at once"
    is_error = is_certain or (holds_data and deletion.cause is DeletionCause.RELEASE_REMOVED)
    place = owner if owner and deletion.cause is not DeletionCause.RELEASE_REMOVED else release
    yield Finding.on(
        key,
        "removed",
        ERROR if is_error else WARNING,
        f"{event} {release.ref.with_kind} {deletes} {loss}",
        before=release.ref.with_kind,
        after=RECREATED,
        summary=f"{release.tool.value} {deletes} {key[0]} {qualified_name(key)} before it is created again",
        fix=fix,
        effect=Verdict.DATA_LOSS if holds_data else Verdict.OUTAGE,
        workloads=(key,) if key in change.new.workloads else (),
        location=FileLine(change.sides.displayed_name(place.file), place.line),
    )


def _orphaning_edit(release: OwningRelease) -> str:
    """Describe the edit after which deleting *release* leaves its objects."""
    edits = {
        "Kustomization": "sets deletionPolicy: Orphan on",
        "HelmRelease": "suspends",
        "ApplicationSet": "sets preserveResourcesOnDeletion on",
    }
    if release.parent and release.parent.ref.kind == "ApplicationSet":
        release = release.parent
    return f"{edits.get(release.ref.kind, 'removes the resources finalizer from')} {release.ref}"


def _rejection_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Report the rejections that the change introduces. Those of a release that was not rendered before are unknown."""
    sides = change.sides
    known = {rejection for release in sides.old.releases for rejection in release.rejections}
    unknown = {entry.key for entry in sides.old.unrendered if not entry.rendered}
    for release in sides.new.releases:
        controller = "Argo CD" if release.tool is DeployTool.ARGO_CD else "Flux"
        for rejection in (rejection for rejection in release.rejections if rejection not in known):
            is_certain = rejection.is_certain and _key_of(release) not in unknown
            outcome = "does not apply" if is_certain else "may not apply"
            yield Finding(
                object=str(release.ref),
                rule="refused",
                severity=ERROR if is_certain else WARNING,
                after="rejected",
                message=f"{controller} {outcome} it: {rejection.problem}",
                summary=f"{controller} {outcome} {release.ref.with_kind}",
                fix=rejection.fix,
                cause=_key_of(release),
                target_namespace="",
                location=FileLine(sides.displayed_name(rejection.file), rejection.line),
            )


def _strategy_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Warn of a switch to Recreate under Flux.

    Its server-side apply leaves the ``rollingUpdate`` that the API server defaulted, which Recreate forbids.
    """
    for key, (old, new) in change.edits.items():
        release = new.release if new else None
        if not (old and new and release) or key[0] != "Deployment" or release.tool is not DeployTool.FLUX:
            continue
        before, after = (field_at(document.value, *_STRATEGY, "type") for document in (old, new))
        was_defaulted = not field_at(old.value, *_STRATEGY, "rollingUpdate")
        if before != after == "Recreate" and was_defaulted and not recreating_tool(new):
            yield Finding.on(
                key,
                "refused",
                WARNING,
                "Flux may not apply it: the defaulted rollingUpdate remains, which Recreate forbids",
                summary=f"Flux may not apply the strategy of {qualified_name(key)}",
                fix=f"Remove spec.strategy.rollingUpdate from the live Deployment {qualified_name(key)} as you merge",
                path=(*_STRATEGY, "type"),
            )


# ---- CloudNativePG ----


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
