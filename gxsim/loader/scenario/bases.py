"""Resolve the chain of Scenarios that a Scenario extends through ``base``."""

import os
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

from gxsim.loader.files.documents import Document
from gxsim.loader.files.fields import suggest_name
from gxsim.loader.files.files import nearest_file
from gxsim.loader.files.reader import read_one
from gxsim.loader.scenario.kinds import (
    CLUSTER,
    attribute_errors_to,
    bundled_files,
    bundled_folder,
    read_kind,
    scenario_names,
)
from gxsim.model.spec.scenario import Scenario


@dataclass(frozen=True, slots=True, kw_only=True)
class ScenarioLayer:
    """A Scenario or one of its bases. ``is_bundled`` is True if it was reached through a bundled scenario's name."""

    document: Document
    scenario: Scenario
    is_bundled: bool = False

    @property
    def folder(self) -> Path:
        """The folder that its paths are relative to."""
        return Path(self.document.file).parent

    @property
    def paths(self) -> list[str]:
        """The files and folders that describe its cluster, as written."""
        scenario = self.scenario
        single = (scenario.model, scenario.placement, scenario.scheduler)
        return [*scenario.manifests, *scenario.overlays, *scenario.patches, *filter(None, single)]


def load_layers(document: Document, digests: dict[str, str] | None = None) -> list[ScenarioLayer]:
    """Return the Scenario in *document* and its bases, root first. *digests* receives the hashes of their files.

    Raises ScenarioError if a base is missing, is not a Scenario, or forms a cycle.
    """
    layers = [ScenarioLayer(document=document, scenario=read_kind(document, "Scenario"))]
    while (last := layers[-1]).scenario.base:
        file, is_bundled = _resolve_base(last)
        if os.path.realpath(file) in (os.path.realpath(layer.document.file) for layer in layers):
            cycle = " > ".join([*(Path(layer.document.file).name for layer in layers), file.name])
            raise last.document.error(("spec", "base"), f"circular base scenarios: {cycle}")
        with attribute_errors_to(last.document, "base"):
            base = read_one(file, digests)
        if base.kind != "Scenario":
            actual = f"a {base.kind}" if base.kind else "none"
            raise last.document.error(("spec", "base"), f"expected a Scenario, but {file} contains {actual}")
        scenario = read_kind(base, "Scenario")
        layers.append(ScenarioLayer(document=base, scenario=scenario, is_bundled=is_bundled or last.is_bundled))
    return layers[::-1]


def has_manifests(layers: Iterable[ScenarioLayer]) -> bool:
    """Return True if any layer lists manifests, so that the Scenario needs no cluster from ``-f``."""
    return any(layer.scenario.manifests for layer in layers)


def _resolve_base(layer: ScenarioLayer) -> tuple[Path, bool]:
    """Return the file of the layer's base, and whether it is bundled. Raises ScenarioError."""
    name, names = layer.scenario.base, [CLUSTER, *scenario_names()]
    file = layer.folder / name
    if file.is_file():
        return file, False
    if name in names:
        copy = layer.folder / f"{file.name}.yaml"  # a local copy of the bundled scenarios builds on itself
        is_copy = (layer.folder / f"{CLUSTER}.yaml").is_file() and (layer.folder / CLUSTER).is_dir()
        if is_copy and copy.is_file() and copy != Path(layer.document.file):
            return copy, layer.is_bundled
        return bundled_folder() / copy.name, True
    if name in bundled_files():
        return bundled_files()[name], True
    if file.is_dir():
        problem = f"expected a scenario file or bundled name, got the folder {name!r}; list folders under manifests"
    elif file.suffix:
        problem = f"no such file: {name}{nearest_file(file)}"
    else:
        problem = f"no such scenario file or bundled scenario: {name}; {suggest_name(name, names)}"
    raise layer.document.error(("spec", "base"), problem)
