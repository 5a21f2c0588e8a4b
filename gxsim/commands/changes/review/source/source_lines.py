"""Trace a field of a rendered object back to the edited line of a template, patch or values file."""

import os
import re
from collections.abc import Iterator, Sequence
from difflib import SequenceMatcher
from math import inf
from pathlib import Path
from typing import Any, NamedTuple

from gxsim.commands.changes.review.findings import FieldPath
from gxsim.loader.files.documents import Document, value_at
from gxsim.loader.render.rendering import Rendering
from gxsim.loader.render.subcharts import VALUES
from gxsim.util.nested_fields import field_at

_KEY = re.compile(r"""([ -]*)["']?([\w./-]+)["']?:(?:\s|$)""")
_DELETE = re.compile(r"""\$patch["']?:\s*["']?delete""")
_NAME = re.compile(r"""\bname["']?:\s*["']?([\w.-]+)""")
SHORT_NAMES = {  # keys under which chart values configure these kinds
    "PodDisruptionBudget": ("pdb", "podDisruptionBudget"),
    "HorizontalPodAutoscaler": ("hpa", "autoscaling"),
}


class EditedLine(NamedTuple):
    """A line that a change adds or modifies. If lines were deleted, it *is_gone* and has their *text*.

    *keys* is its path in the YAML file.
    """

    file: Path
    line: int
    text: str
    keys: tuple[str, ...] = ()
    is_gone: bool = False


class RenderedSources(NamedTuple):
    """The rendered kustomizations and charts of both sides."""

    old: Sequence[Rendering] = ()
    new: Sequence[Rendering] = ()

    def unrendered_upgrades(self) -> Iterator[str]:
        """Yield the charts whose files or values changed and whose upgrade cannot be rendered."""
        for new in (chart for chart in self.new if chart.is_upgrade_unknown):
            if _read_contents(new) not in (_read_contents(old) for old in self.old if old.release == new.release):
                yield new.chart

    def find_rendering(self, document: Document) -> Rendering | None:
        """Return the chart or kustomization of the new side that rendered *document*, if any."""
        return next((rendering for rendering in self.new if _find_source(rendering, document)), None)

    def lacks_edit_to(self, document: Document, value: object) -> bool:
        """Return True if *document* is rendered, and no line that the change adds to its sources has *value*."""
        rendering = self.find_rendering(document)
        if rendering is None or all(old.match_key != rendering.match_key for old in self.old):
            return False
        source = _find_source(rendering, document)
        assert source is not None
        added = (line for line in self._edited_lines_for(rendering, source) if not line.is_gone)
        return all(str(value) not in _words_in(line) for line in added)

    def locate(self, document: Document, path: FieldPath) -> tuple[str, int | None] | None:
        """Return the file and line of the edit behind the field at *path*, or None if *document* was not rendered.

        The best match is the edited line of the template, a patch or a values file that has the field's name and value.
        Among values, a line below a key that occurs in the object's name wins. If several lines tie, the line is None
        unless they are in one edited block. A tie between files goes to the last values file, or else to the template.
        """
        for rendering in (*self.new, *self.old):
            source = _find_source(rendering, document)
            if source is None:
                continue
            if not path and (deletion := self._deletion(rendering, source, document)):
                return str(deletion.file), deletion.line
            if rendering in self.new and _renders(rendering, document):
                edited = [*self._edited_lines_for(rendering, source)] if path else []
                words = _field_words(document.value, path)
            else:  # a value may have disabled the object
                edited = self._list_edited_values(rendering, source)
                words = {"false", *SHORT_NAMES.get(document.kind, ())}
            fits = [len(words & _words_in(line)) for line in edited]
            best = [line for line, fit in zip(edited, fits, strict=True) if fit == max(fits)]
            best = _best_for_name(best, value_at(document.value, ("metadata", "name")), rendering.values)
            if overriding := [file for file in rendering.values if any(line.file == file for line in best)]:
                best = [line for line in best if line.file == overriding[-1]]
            if len({line.file for line in best}) != 1:
                return str(source), None
            return str(best[0].file), _line_in_block(best, edited, path)
        return None

    def _list_edited_values(self, rendering: Rendering, source: Path) -> list[EditedLine]:
        new = next((new for new in self.new if new.match_key == rendering.match_key and new.release), None)
        if new is None:
            return []
        lines = self._edited_lines_for(new, source)
        return [line for line in lines if line.file in new.values or line.file.name == VALUES]

    def _deletion(self, rendering: Rendering, source: Path, document: Document) -> EditedLine | None:
        """Find the new ``$patch: delete`` line that is nearest to the kind and name of a removed object."""
        new = next((new for new in self.new if new.match_key == rendering.match_key and not new.release), None)
        name = str(value_at(document.value, ("metadata", "name")))
        if new is None or any(rendered.identity[::2] == (document.kind, name) for rendered in new.objects):
            return None
        edited = [line for line in self._edited_lines_for(new, source) if not line.is_gone]
        kinds = [line for line in edited if document.kind in _words_in(line)]
        names = [line for line in edited if any(word in name for word in _NAME.findall(line.text))]

        def distance(mark: EditedLine) -> float:
            """Sum the lines from *mark* to the nearest edits naming the kind and the name; inf if one is missing."""
            near = (
                [abs(line.line - mark.line) for line in matches if line.file == mark.file] for matches in (kinds, names)
            )
            return sum(min(lines, default=inf) for lines in near)

        marks = (line for line in edited if _DELETE.search(line.text) and distance(line) < inf)
        return min(marks, key=distance, default=None)

    def _edited_lines_for(self, new: Rendering, source: Path) -> Iterator[EditedLine]:
        """Yield the edited lines of *source*, and of the files of *new* that are not the source of another object."""
        counterparts = [rendering for rendering in self.old if rendering.match_key == new.match_key]
        if not counterparts:
            return
        old = max(counterparts, key=lambda rendering: rendering.number == new.number)
        others = {
            rendered.source for rendered in new.objects if not rendered.source.name.lower().startswith("kustomization")
        }
        values = {file: other for file in new.values for other in old.values if file.name == other.name}
        if len(new.values) == len(old.values):
            values = dict(zip(new.values, old.values, strict=True))
        for file in dict.fromkeys(new.files):
            if file == source or file not in others:
                yield from _edited_lines(values.get(file, old.folder / os.path.relpath(file, new.folder)), file)


def _find_source(rendering: Rendering, document: Document) -> Path | None:
    sources = (rendered.source for rendered in rendering.objects)
    return next((source for source in sources if rendering.display_name(source) == document.file), None)


def _read_contents(chart: Rendering) -> list[bytes]:
    return sorted(file.read_bytes() for file in chart.files if file.is_file())


def _renders(rendering: Rendering, document: Document) -> bool:
    """Return True if *rendering* is a kustomization, or a chart that produces the object of *document*."""
    name = value_at(document.value, ("metadata", "name"))
    return not rendering.release or any(
        rendered.identity[::2] == (document.kind, name) for rendered in rendering.objects
    )


def _words_in(line: EditedLine) -> set[str]:
    return set(re.findall(r"[\w.%-]+", line.text))


def _best_for_name(lines: Sequence[EditedLine], name: str, values: Sequence[Path]) -> list[EditedLine]:
    """Keep the edited *lines* whose YAML keys in a values file best match the object's *name*.

    The end of the name counts most, because it starts with the release name.
    """
    parts = re.split(r"[-.]", name)
    ranks = {"".join(parts[begin:end]): (end, end - begin) for end in range(len(parts) + 1) for begin in range(end)}

    def rank(line: EditedLine) -> list[tuple[int, int]]:
        keys = line.keys if line.file in values or line.file.name == VALUES else ()
        words = (re.sub(r"[-_.]", "", key.lower()) for key in keys)
        return sorted({ranks[word] for word in words if word in ranks}, reverse=True)

    best = max(map(rank, lines), default=[])
    return [line for line in lines if rank(line) == best]


def _keys_by_line(lines: Sequence[str]) -> list[tuple[str, ...]]:
    """Return the YAML key path of each of *lines*, judging by indentation."""
    above, paths = dict[int, str](), []
    for line in lines:
        if match := _KEY.match(line):
            depth = len(match[1])
            above = {indent: key for indent, key in above.items() if indent < depth} | {depth: match[2]}
        paths.append(tuple(above.values()))
    return paths


def _line_in_block(best: Sequence[EditedLine], edited: Sequence[EditedLine], path: FieldPath) -> int | None:
    """Return the number of the line among the tied *best* ones that names most of *path*.

    Return None unless they all lie in one contiguous run of *edited* lines.
    """
    block = {line.line for line in edited if line.file == best[0].file}
    if not block.issuperset(range(best[0].line, best[-1].line)):
        return None
    return max(best, key=lambda line: len(_words_in(line).intersection(path))).line


def _edited_lines(old: Path, new: Path) -> Iterator[EditedLine]:
    """Yield the lines that differ between the files *old* and *new*, numbered as in *new*."""
    before, after = (file.read_text("utf-8", "replace").splitlines() if file.is_file() else [] for file in (old, new))
    if before == after:
        return
    old_keys, new_keys = _keys_by_line(before), _keys_by_line(after)
    for tag, begin, end, first, last in SequenceMatcher(None, before, after).get_opcodes():
        if tag == "delete":
            yield EditedLine(new, max(first, 1), " ".join(before[begin:end]), old_keys[end - 1], is_gone=True)
        elif tag != "equal":
            yield from (EditedLine(new, index + 1, after[index], new_keys[index]) for index in range(first, last))


def _field_words(value: Any, path: FieldPath) -> set[str]:
    """Return the name of the field at *path*, and its value if that is a scalar."""
    value = field_at(value, *path)
    return {*map(str, path[-1:]), *([str(value)] if isinstance(value, str | int | float) else [])}
