"""Files of values that a change edits and that no chart is rendered with."""

import os
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path

from gxsim.analysis.review.source.sources import Sources
from gxsim.errors import ScenarioError
from gxsim.loader.files.documents import read
from gxsim.loader.render.placeholders import ABOUT_STAND_INS
from gxsim.loader.render.subcharts import CHART, VALUES
from gxsim.model.base.notes import NO_EFFECT, Note

_OF_HELM = {"templates", "crds", "charts"}  # folders of a chart


def notes_on_unused_values(sources: Sources, tops: Sequence[tuple[Path, Path]] = ()) -> Iterator[Note]:
    """A note for each such file in the folders around the charts, and in the old and new folders of *tops*."""
    pairs = [(old, new) for old in sources.old for new in sources.new if old.chart and old.place == new.place]
    if not pairs:
        return
    charts = {one.folder.resolve() for side in sources for one in side if one.chart}
    used = {file.resolve() for side in sources for one in side for file in (*one.values, one.folder / VALUES)}
    keys = {key for pair in pairs for one in pair for key in _keys(one.folder / VALUES)}
    for old, new in dict.fromkeys([*((old.given, new.given) for old, new in pairs), *tops]):
        for name in _yaml_files(new if (old, new) not in tops else old, charts):
            before, file = old / name, new / name
            if file.resolve() in used or not file.is_file():
                continue
            used.add(file.resolve())
            if before.is_file() and before.read_bytes() == file.read_bytes():
                continue
            own = _keys(file)
            if not {"apiVersion", "kind"} & own and ("values" in name.as_posix() or (own and own <= keys)):
                shown = os.path.relpath(file)
                reason = "changed but unused; pass it with --values"
                yield Note(
                    category=NO_EFFECT, subject=shown, reason=reason, about=ABOUT_STAND_INS, files=(shown,), first=True
                )


def _yaml_files(top: Path, charts: set[Path]) -> Iterator[Path]:
    """The YAML files below *top*, from there, without templates and without other charts than *charts*."""
    for name, below, files in os.walk(top):
        if CHART in files and Path(name).resolve() not in charts:
            below.clear()
            continue
        below[:] = sorted(one for one in below if not one.startswith(".") and not (CHART in files and one in _OF_HELM))
        yield from (Path(name, file).relative_to(top) for file in sorted(files) if file.endswith((".yaml", ".yml")))


def _keys(file: Path) -> set[str]:
    with suppress(ScenarioError):
        return {key for one in read([file]) if isinstance(one.value, dict) for key in one.value}
    return set()
