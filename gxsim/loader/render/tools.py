"""Run Helm and kustomize, and share their output between inputs with equal content."""

import hashlib
import json
import os
import shutil
import subprocess
from collections.abc import Callable, Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any

from gxsim.errors import ScenarioError
from gxsim.loader.files.cache import cache_for

MISSING_TOOL = "which is not on the PATH"
TIMEOUT_S = 300
RENAMED_PER_RELEASE = "gxsim/named-anew"  # gxsim's annotation for a chart's Job whose name changes with every release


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
        raise ScenarioError(str(folder), f"{command[0]} {command[1]} failed: {' '.join(done.stderr.split())}")
    return done.stdout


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
    from gxsim.loader.files.yaml_values import YamlError, yaml_documents  # start-up time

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
