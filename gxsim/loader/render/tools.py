"""Run Helm and kustomize, and share their output between inputs with equal content."""

import hashlib
import json
import os
import shutil
import subprocess
from collections.abc import Callable, Iterable, Mapping, Sequence
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from gxsim.errors import ScenarioError
from gxsim.loader.files.cache import cache_for
lazy from gxsim.loader.files.yaml_values import YamlError, yaml_documents

MISSING_TOOL = "which is not on the PATH"
TIMEOUT_S = 300
_DEPRECATION = "# Warning: "  # kustomize prints one for each outdated field, before its error

# kustomize before 5.8, including the one in kubectl up to 1.35, runs `helm version -c` and requires Helm 3. Helm 4 has
# no such flag, but accepts the same `helm template` command. See kubernetes-sigs/kustomize#6013.
_HELM_4_REJECTED = "unknown shorthand flag: 'c'"
_HELM_4_ADAPTER = """\
#!/bin/sh
if [ "$1" = version ]; then echo v3.0.0; else exec helm "$@"; fi
"""


def kustomize_command() -> list[str]:
    """Return the installed command that builds a kustomization, or []."""
    return next((words for words in (["kustomize", "build"], ["kubectl", "kustomize"]) if shutil.which(words[0])), [])


def run_tool(command: Sequence[str], folder: Path, environment: Mapping[str, str] | None = None) -> str:
    """Run *command* without Helm plugins and return its output. Raises ScenarioError about *folder* if it fails."""
    try:
        done = subprocess.run(
            command,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            encoding="utf-8",
            errors="replace",
            env={**os.environ, "HELM_PLUGINS": os.devnull, **(environment or {})},
            timeout=TIMEOUT_S,
            check=False,
        )
    except subprocess.TimeoutExpired:
        raise ScenarioError(str(folder), f"{command[0]} {command[1]} did not finish in {TIMEOUT_S} s") from None
    except (OSError, ValueError) as error:
        raise ScenarioError(str(folder), f"cannot run {command[0]}: {getattr(error, 'strerror', error)}") from None
    if done.returncode:
        lines = (line for line in done.stderr.splitlines() if not line.startswith(_DEPRECATION))
        raise ScenarioError(str(folder), f"{command[0]} {command[1]} failed: {' '.join(' '.join(lines).split())}")
    return done.stdout


def run_kustomize(command: Sequence[str], folder: Path) -> str:
    """Run the kustomize *command* like `run_tool`, adapting Helm 4 to a kustomize that predates it."""
    try:
        return run_tool(command, folder)
    except ScenarioError as error:
        if _HELM_4_REJECTED not in error.problem:
            raise
        if os.name != "posix":
            problem = "this kustomize cannot run Helm 4 for helmCharts; install kustomize 5.8.1 or newer, or Helm 3"
            raise ScenarioError(str(folder), problem) from None
    with TemporaryDirectory(prefix="gxsim-") as temporary:
        adapter = Path(temporary, "helm")
        adapter.write_text(_HELM_4_ADAPTER, encoding="utf-8")
        adapter.chmod(0o700)
        return run_tool([*command, "--helm-command", str(adapter)], folder)


def run_once(key: str, folder: Path, run: Callable[[], str]) -> str:
    """Return the output of *run*. Within ``shared_load_cache`` it is called once per *key*, even if it fails."""
    outputs = cache_for("render")
    if outputs is None:
        return run()
    if key not in outputs:
        try:
            outputs[key] = run()
        except ScenarioError as error:
            outputs[key] = folder, error
    if isinstance(outputs[key], str):
        return str(outputs[key])
    first_folder, failure = outputs[key]
    raise ScenarioError(str(folder), failure.problem.replace(os.path.abspath(first_folder), os.path.abspath(folder)))


def parse_objects(text: str, folder: Path) -> list[dict[str, Any]]:
    """Return the mappings in a tool's output. They may be shared, so never mutate them. Raises ScenarioError."""
    parsed = cache_for("rendered objects")
    if parsed is not None and text in parsed:
        return list(parsed[text])
    try:
        objects = [value for value, *_ in yaml_documents(text.encode()) if isinstance(value, dict)]
    except YamlError as error:
        raise ScenarioError(str(folder), f"the rendered output is invalid YAML: {error.problem}") from None
    if parsed is not None:
        parsed[text] = objects
    return objects


def to_json(value: Any) -> bytes:
    """Serialise *value* for a tool that reads it as YAML, in which escaped surrogate pairs are invalid."""
    return json.dumps(value, default=str, ensure_ascii=False).encode(errors="replace")


def digest_of(*parts: Any) -> str:
    """Hash JSON-like *parts*."""
    return hashlib.sha256(to_json(parts)).hexdigest()


def digest_file(file: Path) -> str:
    """Return the SHA-256 of *file*, or "" if it cannot be read."""
    try:
        return hashlib.sha256(file.read_bytes()).hexdigest()
    except OSError:
        return ""


def digest_files(files: Iterable[Path], folder: Path) -> str:
    """Hash the content of *files* and their names relative to *folder*."""
    return digest_of(*((os.path.relpath(file, folder), digest_file(file)) for file in files))
