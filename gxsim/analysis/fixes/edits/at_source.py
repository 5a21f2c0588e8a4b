"""Write patches at the source of their objects, and confirm by rendering that the edits have the intended effect.

Start with ``write_at_source``.
"""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, NamedTuple

from gxsim.analysis.base.patch import Patch
from gxsim.analysis.fixes.edits.revisions import Revision
from gxsim.analysis.fixes.overlay.rebuild import build_edited_cluster
from gxsim.analysis.fixes.remediation.plan import PatchPlan, Verification
from gxsim.analysis.inputs.edit import Edit
from gxsim.errors import ScenarioError
from gxsim.loader.case import Case
from gxsim.loader.files.documents import Document
from gxsim.loader.scenario.kinds import bundled_folder
from gxsim.loader.scenario.strategic_patch import apply_patch
from gxsim.loader.write_back.changes import (
    PDB,
    REPLICAS,
    SPREAD,
    TOLERATIONS,
    CannotWrite,
    FieldChange,
    ObjectChange,
    Obstacle,
    contains,
    find_changes,
    is_pdb_of,
)
from gxsim.loader.write_back.chart_values import settable_field
from gxsim.loader.write_back.edited_source import RenderedEdits, find_changed_environments, render_edits
from gxsim.loader.write_back.editor import BareChart, Place, SourceEditor
from gxsim.loader.write_back.origins import Origins
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.base.origin import OwningRelease
from gxsim.util.grouping import group_by
from gxsim.util.nested_fields import field_at, mapping_at, text_at
from gxsim.util.units import listed

OBSTACLES = {
    Obstacle.NO_SOURCE: "the source is not in the input",
    Obstacle.ALREADY_SET: "the source already has that value",
    Obstacle.NO_VALUE: "no chart value was confirmed to set {}",
    Obstacle.SHARED_VALUE: "the chart value for {} would also change other workloads",
    Obstacle.SHARED_FILE: "the edit would also change {}; pass the overlay or cluster that you mean with -f",
    Obstacle.VARIABLE: "the variable {} sets the field; change its value where it is defined",
    Obstacle.NOT_EDITABLE: "{} cannot be edited without guessing",
    Obstacle.PRIVATE_LINE: "the diff would quote {}, which may hold a credential or a control character",
    Obstacle.NOT_RENDERED: "the edited source does not render the change",
    Obstacle.HARMFUL: "in a simulation of the edited source, {}",
}


class Omission(NamedTuple):
    """Something that is not written at the source, and why. See ``CannotWrite``."""

    obstacle: Obstacle
    detail: str = ""

    def __str__(self) -> str:
        reason = OBSTACLES[self.obstacle].format(self.detail)
        return f"{reason} ({self.detail})" if self.obstacle is Obstacle.NOT_RENDERED and self.detail else reason


class WorkloadEdit(NamedTuple):
    """The outcome of the patches for ``workload``, which belongs to ``release`` if that is set.

    Without ``places``, nothing is written. With both places and ``omissions``, a spread constraint or PDB is left out.
    """

    workload: ObjectRef
    release: OwningRelease | None
    places: tuple[Place, ...] = ()
    omissions: tuple[Omission, ...] = ()

    @property
    def lacks_source(self) -> bool:
        """True if the input has only the live object."""
        return not self.places and any(omission.obstacle is Obstacle.NO_SOURCE for omission in self.omissions)

    @property
    def is_harmful(self) -> bool:
        """True if a simulation of the edited source speaks against it."""
        return any(omission.obstacle is Obstacle.HARMFUL for omission in self.omissions)


@dataclass(frozen=True, slots=True, kw_only=True)
class SourceChange:
    """Patches as edits of the user's source.

    Attributes
    ----------
    edits
        One entry per patched workload.
    texts, chart_values
        The new text of each file, and the values for each bare chart.
    referenced_files
        The edited files that the input only refers to, such as a base. Unknown clusters may use them too.
    other_environments
        The names of the repository's other environments that share source with this one. They render as before.
    rendered
        The objects that differ when the edited source is rendered.
    verification
        The outcome of simulating those objects, with the edited workloads that still go down.
    """

    edits: tuple[WorkloadEdit, ...] = ()
    texts: Mapping[Path, str] = field(default_factory=dict, repr=False)
    chart_values: Mapping[BareChart, Mapping[str, Any]] = field(default_factory=dict)
    referenced_files: tuple[Path, ...] = ()
    other_environments: tuple[str, ...] = ()
    rendered: RenderedEdits = field(default=RenderedEdits({}, {}), repr=False)
    verification: Verification | None = None

    @property
    def written(self) -> frozenset[ObjectRef]:
        """The workloads whose source is edited."""
        return frozenset(edit.workload for edit in self.edits if edit.places)

    def roll_out(self, case: Case) -> Case:
        """Return *case* after deploying the edited source. Patches of other workloads are not applied."""
        return Revision.first(case).apply_edits([Edit(name="the edited source", apply=self.rendered.apply)]).case

    def merge(self, case: Case) -> Case:
        """Return *case* as the next command would load it. Manifests without a cluster are then placed again."""
        if not self.written:
            return case
        if is_deployed(case):
            return self.roll_out(case)
        old, before = case.cluster, Revision.first(case).documents
        new = build_edited_cluster(old, before, self.rendered.apply(before), model=case.model, strict=False)
        positions = {workload.full_key: position for position, workload in enumerate(old.workloads)}
        workloads = sorted(new.workloads, key=lambda workload: positions.get(workload.full_key, len(positions)))
        known = {service.key for service in old.services}
        cluster = replace(
            old,
            workloads=tuple(workloads),
            services=(*old.services, *(service for service in new.services if service.key not in known)),
            autoscalers=new.autoscalers,
            disruption_budgets=new.disruption_budgets,
        )
        return replace(case, cluster=cluster, objects=tuple(self.rendered.apply(case.objects)))


def is_deployed(case: Case) -> bool:
    """Return True if a snapshot, a rollout or a Placement says where the pods of *case* run."""
    return case.placement is not None or any(pod.owner and pod.node_name for pod in case.cluster.pods)


class _Part(NamedTuple):
    """A *change* of an object, or a new *pdb* for it. The other parts of its workload hold without an optional one."""

    change: ObjectChange
    pdb: Mapping[str, Any] | None = None
    is_optional: bool = False

    def write(self, editor: SourceEditor) -> Place:
        return editor.add_pdb(self.change.document, self.pdb) if self.pdb else editor.change(self.change)

    def is_rendered(self, rendered: RenderedEdits) -> bool:
        document, wanted = self.change.document, self.change.wanted
        if self.pdb:
            return any(is_pdb_of(obj, document.value) for obj in rendered.after.values())
        after = rendered.after.get(document.identity) if document.identity else None
        paths = {settable_field(change.path) for change in self.change.fields}
        return after is not None and all(contains(field_at(after, *path), field_at(wanted, *path)) for path in paths)


def write_at_source(case: Case, patches: Sequence[Patch], plan: PatchPlan | None = None) -> SourceChange:
    """Return *patches* as edits of the source of *case*. If they are those of *plan*, simulate what the edits render.

    A chart may change more than was asked, such as an affinity. If that does harm, nothing is written.
    """
    change = _SourceWriter(case).write(patches) if patches else SourceChange()
    if plan is None or not change.written:
        return change
    try:
        verification = plan.verify(change.roll_out(case))
    except ScenarioError as error:
        return _withhold(change, Omission(Obstacle.NOT_RENDERED, str(error)))
    if verification.harm:
        return _withhold(change, Omission(Obstacle.HARMFUL, str(verification.harm)))
    written = set(map(str, change.written))
    unfixed = tuple(key for key in verification.unfixed if key in written)
    return replace(change, verification=verification._replace(unfixed=unfixed))


def _withhold(change: SourceChange, omission: Omission) -> SourceChange:
    edits = (edit._replace(places=(), omissions=(omission,)) if edit.places else edit for edit in change.edits)
    return SourceChange(edits=tuple(edits))


class _SourceWriter:
    def __init__(self, case: Case):
        self.case, self.origins, self._editor = case, Origins(case), SourceEditor(case)

    def write(self, patches: Sequence[Patch]) -> SourceChange:
        """Edit the source of each patched workload. An edit that the rendering does not confirm is taken back."""
        groups, failed = group_by(patches, self._find_workload), dict[ObjectRef, Omission]()
        while True:
            self._editor.planned = [*self._list_changes({ref: groups[ref] for ref in groups if ref not in failed})]
            editor, edits, parts = self._editor, list[WorkloadEdit](), dict[ObjectRef, list[_Part]]()
            for workload, group in groups.items():
                edit = WorkloadEdit(workload, self.origins.find_release(workload))
                if workload in failed:
                    edits.append(edit._replace(omissions=(failed[workload],)))
                    continue
                editor, edit, written = self._write(editor, workload, group)
                edits.append(edit)
                if written:
                    parts[workload] = written
            unwritten = (edit for edit in edits if edit.omissions and not edit.places and edit.workload not in failed)
            if omitted := {edit.workload: edit.omissions[0] for edit in unwritten}:
                failed |= omitted  # they must not get half of their change through a shared value
                continue
            if leaking := self._find_leaking_edits(editor, edits):
                failed |= leaking
                continue
            try:
                rendered = self._render(editor)
            except ScenarioError as error:
                failed |= dict.fromkeys(self._find_culprits(parts, groups), Omission(Obstacle.NOT_RENDERED, str(error)))
                continue
            unconfirmed = [ref for ref in parts if not all(part.is_rendered(rendered) for part in parts[ref])]
            if not unconfirmed:
                edits = [self._credit_own_pdb(edit, rendered) for edit in edits]
                return SourceChange(
                    edits=tuple(edits),
                    texts=editor.texts,
                    chart_values=editor.chart_values,
                    referenced_files=tuple(filter(self._is_referenced, sorted(editor.texts))),
                    other_environments=self._list_other_environments(editor),
                    rendered=rendered,
                )
            failed |= dict.fromkeys(unconfirmed, Omission(Obstacle.NOT_RENDERED))

    def _list_changes(self, groups: Mapping[ObjectRef, Sequence[Patch]]) -> Iterator[ObjectChange]:
        for workload, patches in groups.items():
            with suppress(CannotWrite):
                yield from (part.change for part in self._split(workload, patches))

    def _render(self, editor: SourceEditor) -> RenderedEdits:
        """Render the edits. Raise ScenarioError if they reach a bystander, as a value that others default to does."""
        rendered = render_edits(editor)
        planned = {change.document.identity for change in editor.planned}
        for identity in sorted(rendered.before.keys() & rendered.after.keys() - planned):
            before, after = rendered.before[identity], rendered.after[identity]
            is_changed = any(field_at(before, *path) != field_at(after, *path) for path in (REPLICAS, TOLERATIONS))
            if is_changed and not self.origins.is_autoscaled(ref := ObjectRef(*identity[1:])):
                raise ScenarioError("", f"it also changes {ref}")
        return rendered

    def _find_leaking_edits(self, editor: SourceEditor, edits: Sequence[WorkloadEdit]) -> dict[ObjectRef, Omission]:
        """Return the workloads whose edit is in a file through which another environment changes."""
        changed, leaking = find_changed_environments(editor), dict[ObjectRef, Omission]()
        for edit in edits:
            targets = {target for place in edit.places for target in (place.target, place.template)}
            if names := [environment.name for environment, files in changed.items() if targets & files]:
                leaking[edit.workload] = Omission(Obstacle.SHARED_FILE, listed(names, 3))
        return leaking

    def _list_other_environments(self, editor: SourceEditor) -> tuple[str, ...]:
        if not editor.texts:
            return ()
        manifests = (Path(change.document.file) for change in editor.planned)
        return tuple(environment.name for environment in editor.environments.list_related(manifests))

    def _is_referenced(self, file: Path) -> bool:
        return not any(file.is_relative_to(Path(path).resolve()) for path in self.case.paths)

    def _credit_own_pdb(self, edit: WorkloadEdit, rendered: RenderedEdits) -> WorkloadEdit:
        """Do not count a PDB as omitted if the chart adds one by itself, as some do for a second replica."""
        added = (obj for identity, obj in rendered.after.items() if identity not in rendered.before)
        if not (edit.places and any(is_pdb_of(obj, self._find_manifest(edit.workload).value) for obj in added)):
            return edit
        missing_pdb = Omission(Obstacle.NO_VALUE, PDB)
        return edit._replace(omissions=tuple(omission for omission in edit.omissions if omission != missing_pdb))

    def _find_culprits(
        self, written: Mapping[ObjectRef, object], groups: Mapping[ObjectRef, Sequence[Patch]]
    ) -> list[ObjectRef]:
        """Return the workloads whose edit alone makes the rendering fail, or all if none does."""
        culprits = []
        for workload in written:
            try:
                self._render(self._write(self._editor, workload, groups[workload])[0])
            except ScenarioError:
                culprits.append(workload)
        return culprits or [*written]

    def _write(
        self, editor: SourceEditor, workload: ObjectRef, patches: Sequence[Patch]
    ) -> tuple[SourceEditor, WorkloadEdit, list[_Part]]:
        """Add the *patches* of *workload* to a fork of *editor*. If a required part fails, none is written."""
        edit = WorkloadEdit(workload, self.origins.find_release(workload))
        forked, places, omissions, written = editor.fork(), list[Place](), list[Omission](), list[_Part]()
        try:
            for part in self._split(workload, patches):
                try:
                    places.append(part.write(forked))
                    written.append(part)
                except CannotWrite as error:
                    if not part.is_optional:
                        raise
                    omissions.append(Omission(error.obstacle, error.detail))
        except CannotWrite as error:
            return editor, edit._replace(omissions=(Omission(error.obstacle, error.detail),)), []
        if not (places or omissions):
            omissions.append(Omission(Obstacle.ALREADY_SET))
        return forked, edit._replace(places=tuple(places), omissions=tuple(omissions)), written

    def _split(self, workload: ObjectRef, patches: Sequence[Patch]) -> Iterator[_Part]:
        """Yield the changes that *patches* make to the manifests. Raises CannotWrite if the source lacks one."""
        patched = dict[ObjectRef, Document]()
        for patch in (patch for patch in patches if not patch.is_new):
            ref = ObjectRef(patch.kind, patch.namespace, patch.name)
            changes = Document({**patch.manifest, "metadata": {}}, "a fix")
            patched[ref] = apply_patch(patched.get(ref) or self._find_manifest(ref), changes)
        for ref, document in patched.items():
            manifest = self._find_manifest(ref)
            fields = [*find_changes(manifest.value.get("spec"), document.value.get("spec"), ("spec",))]
            spread = tuple(change for change in fields if change.path[: len(SPREAD)] == SPREAD)
            others: tuple[FieldChange, ...] = tuple(change for change in fields if change not in spread)
            if others:
                yield _Part(ObjectChange(manifest, others), is_optional=ref.kind == PDB)
            if spread:
                yield _Part(ObjectChange(manifest, spread), is_optional=True)
        for patch in (patch for patch in patches if patch.is_new):
            yield _Part(ObjectChange(self._find_manifest(workload), ()), patch.manifest, is_optional=True)

    def _find_manifest(self, ref: ObjectRef) -> Document:
        """Return the manifest of *ref*. Those of a bundled example belong to the installation, and are no source."""
        manifest = self.origins.source.get(ref)
        if manifest is None or Path(manifest.file).resolve().is_relative_to(bundled_folder().resolve()):
            raise CannotWrite(Obstacle.NO_SOURCE)
        return manifest

    def _find_workload(self, patch: Patch) -> ObjectRef:
        """Return the workload that *patch* is for. The patches of its HPA and PDB belong to it."""
        ref, objects = ObjectRef(patch.kind, patch.namespace, patch.name), self.origins.live | self.origins.source
        obj = objects[ref].value if ref in objects else patch.manifest
        scaled = mapping_at(obj, "spec", "scaleTargetRef")
        if name := text_at(scaled, "name") or text_at(scaled, "deployment"):
            return ObjectRef(text_at(scaled, "kind") or "Deployment", patch.namespace, name)
        neighbours = (other for other in objects if other.namespace == patch.namespace and other.kind != "ReplicaSet")
        return next((other for other in neighbours if is_pdb_of(obj, objects[other].value)), ref)
