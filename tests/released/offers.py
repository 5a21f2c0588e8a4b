"""What gxsim offers to programs and to files: functions, options, fields, and what each command prints.

``python -m tests.released.offers`` prints it as JSON. After a release it becomes a file beside this one, under the
commit of the release, and stays there: test_offers.py compares every such file with the code of today.
"""

import contextlib
import dataclasses
import inspect
import json
import sys
import tempfile
import types
import typing
from collections.abc import Iterator, Mapping
from enum import Enum
from pathlib import Path
from typing import Any

import typer
import yaml
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.review.suite.suite import BenchSuite
from gxsim.cli import app
from gxsim.loader.scenario.kinds import KINDS, scenario_names
from gxsim.model.base.fields import yaml_name
from gxsim.model.spec.expectation import MEASURES
from gxsim.simulation.faults.kinds import list_fault_kinds
from tests.support.small_world import network, small_world

Names = Mapping[str, Any]
ROOT = Path(__file__).parent.parent.parent
SUITE = "{apiVersion: gxsim/v1alpha1, kind: BenchSuite, spec: {cases: [{name: small, files: [scenario.yaml]}]}}"
RECORDING = ROOT / "tests" / "truth" / "components" / "postgres" / "dump_restore.json.gz"
LINES = (
    "run scenario.yaml --json",
    "place -f scenario.yaml -o json",
    "explain front -f scenario.yaml -o json",
    "diff scenario.yaml cluster.yaml -o json",
    "headroom -f scenario.yaml -o json",
    "whatif -f scenario.yaml --scale deploy/back=2 -o json",
    "survive -f scenario.yaml --jobs 1 --json",
    "drain two -f scenario.yaml --json",
    "forecast scenario.yaml --paths 100 --traffic -o json",
    "paths scenario.yaml --delays both --sweep -o json",
    "ledger scenario.yaml -o json",
    "quorum scenario.yaml --members -o json",
    "bench suite.yaml --no-speed -o json",
    f"validate {RECORDING.relative_to(ROOT)} --json",
    "scenarios --json",
)


def offers() -> dict[str, Names]:
    """Everything that is compared, as nested mappings whose keys are names."""
    return {
        "functions": {name: parameters(getattr(gxsim, name)) for name in gxsim.__all__},
        "commands": {name: options(command) for name, command in _commands()},
        "action": yaml.safe_load((ROOT / "action.yml").read_text())["inputs"].keys(),
        "scenarios": dict.fromkeys(scenario_names()),
        "fields": {kind.__name__: fields(kind) for kind in (*KINDS.values(), BenchSuite)},
        "faults": {name: {} for kind in list_fault_kinds() for name in (f"{kind.kind}/{kind.action}", *kind.aliases)},
        "measures": dict.fromkeys(MEASURES),
    }


def parameters(function: Any) -> Names:
    """The parameters of a function: their places, and whether they may be left out; nothing for a class."""
    if not inspect.isfunction(function):
        return {}
    found: dict[str, Any] = {}
    for place, one in enumerate(inspect.signature(function).parameters.values()):
        found[one.name] = {} if one.kind in (one.KEYWORD_ONLY, one.VAR_KEYWORD) else {f"argument {place}": {}}
        found[one.name] |= {} if one.default is one.empty else {"optional": {}}
    return found


def _commands() -> Iterator[tuple[str, Any]]:
    group: Any = typer.main.get_command(app)
    yield "gxsim", group
    yield from group.commands.items()


def options(command: Any) -> Names:
    """The arguments and options of a command, each with its choices and with what it is when left out."""
    found: dict[str, Any] = {}
    for one in command.params:
        default = getattr(one.default, "value", one.default)
        about = {f"is {default}": {}} if isinstance(default, str | int | float) and default else {}
        about |= {choice.value: {} for choice in type(one.default)} if isinstance(one.default, Enum) else {}
        about |= {"repeatable": {}} if one.multiple else {}
        named = one.param_type_name == "option"
        found |= dict.fromkeys((*one.opts, *one.secondary_opts) if named else [f"argument {one.name}"], about)
    return found


def fields(noun: type, above: tuple[type, ...] = ()) -> Names:
    """The fields of a document as files name them, with their choices, and those of the objects in them."""
    found: dict[str, Any] = {}
    for field, hint in zip(dataclasses.fields(noun), typing.get_type_hints(noun).values(), strict=True):
        below = {str(choice): {} for choice in field.metadata.get("choices") or ()}
        for one in _nouns(hint):
            below |= fields(one, (*above, noun)) if one not in (*above, noun) else {}
        found[yaml_name(field.name, field.metadata.get("name"))] = below
    return found


def _nouns(hint: Any) -> Iterator[type]:
    if dataclasses.is_dataclass(hint) and isinstance(hint, type):
        yield hint
    elif typing.get_origin(hint) is not None or isinstance(hint, types.UnionType):
        for one in typing.get_args(hint):
            yield from _nouns(one)


# ---- what commands print --------------------------------------------------------------------------------------------


def world(folder: Path) -> None:
    """Files that every command has something to say about."""
    group = {"name": "orderers", "protocol": "fabric", "namespace": "default", "podSelector": {"app": "front"}}
    channel = {"name": "main", "rate": 1, "orderers": "orderers", "eventPeer": "default/back", "source": "chosen"}
    small_world(
        folder,
        loss=("two", "60s", "120s"),
        disk="1Gi",
        network=network(),
        consensusGroups=[{**group, "source": "chosen"}],
        ledgers=[{**channel, "endorsers": {"org": ["default/back"]}}],
        hostGrowth=[{"name": "logs", "each": "node", "perDay": ["1M", "2M"], "source": "chosen"}],
    )
    (folder / "suite.yaml").write_text(SUITE)


def printed(line: str, folder: Path) -> Names:
    """The keys, tables and columns of the JSON that a command prints."""
    words = [str(ROOT / word) if (ROOT / word).is_file() else word for word in line.split()]
    with contextlib.chdir(folder):
        answer = CliRunner().invoke(app, words)
    if answer.exit_code not in (0, 1) or not answer.stdout:
        raise AssertionError(f"gxsim {line}: {answer.exception or answer.output}")
    return keys(json.loads(answer.stdout))


def keys(value: Any) -> Names:
    """The keys in *value*, and below each the keys in it; items of a list are taken together."""
    if isinstance(value, list):
        found: dict[str, Any] = {}
        for one in value:
            found |= keys(one)
        return found
    return {key: {} if key == "digests" else keys(one) for key, one in value.items()} if isinstance(value, dict) else {}


def missing(released: Any, today: Any, path: str = "") -> list[str]:
    """The names of *released* that *today* lacks, each with all that it stands below."""
    found = []
    for name in released:
        if name not in today:
            found.append(f"{path}{name}")
        elif isinstance(released, Mapping) and released[name]:
            found += missing(released[name], today[name], f"{path}{name} > ")
    return found


def compact(value: Any, depth: int = 0) -> str:
    """*value* as JSON in which names with nothing below them are a list on one line."""
    if not any(value.values() if isinstance(value, Mapping) else ()):
        return json.dumps(sorted(value))
    pad = " " * (depth + 1)
    inner = ",\n".join(f"{pad}{json.dumps(key)}: {compact(value[key] or {}, depth + 1)}" for key in sorted(value))
    return f"{{\n{inner}\n{' ' * depth}}}"


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as made:
        world(Path(made))
        sys.stdout.write(compact({**offers(), "prints": {line: printed(line, Path(made)) for line in LINES}}) + "\n")
