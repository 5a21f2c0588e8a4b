"""Write a crash report with the command and the stack, but none of the input."""

import platform
import re
import shlex
import tempfile
import traceback
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

from typer import Typer
from typer.main import get_command

from gxsim.util.shell_command import command_words, mask_command_line
from gxsim.version import VERSION

WORKER_FRAME = re.compile(r'File "[^"]*?(gxsim/[^"]*)", line (\d+), in (\S+)')
TEMPLATE = """\
gxsim {version} crashed: {kind}
Python {python} on {system}

Command:
  {command}

Stack (most recent call last):
  {calls}

This report contains the command line, but nothing from your files.
{advice}
"""
ADVICE = """\
To help reproduce the crash, attach an anonymised copy of the input:
  {commands}
Keep names.json private. It maps the names in {shared} to the real ones."""
NO_ADVICE = "To help reproduce the crash, attach the input if you can share it."
SCENARIO = re.compile(rb'^\s*"?kind"?:\s*"?Scenario\b', re.MULTILINE)


def write_report(error: BaseException, arguments: Sequence[str], build_app: Callable[[], Typer]) -> str:
    """Write a report on *error*, raised by the command line *arguments*, and return its path. Raises OSError.

    The report is also written if *build_app* is what failed.
    """
    text = TEMPLATE.format(
        version=VERSION,
        kind=type(error).__name__,
        python=platform.python_version(),
        system=platform.platform(),
        command=shlex.join(["gxsim", *mask_command_line(arguments)]),
        calls="\n  ".join(_calls(error)),
        advice=_advice(arguments, build_app),
    )
    with tempfile.NamedTemporaryFile(
        "w", encoding="utf-8", errors="backslashreplace", prefix="gxsim-fault-", suffix=".txt", delete=False
    ) as file:
        file.write(text)
    return file.name


def _calls(error: BaseException) -> Iterator[str]:
    """Yield module, line and function of each frame. Frames of a worker process are parsed from the cause."""
    for frame, line in traceback.walk_tb(error.__traceback__):
        yield f"{frame.f_globals.get('__name__')}:{line} {frame.f_code.co_name}"
    for file, line, function in WORKER_FRAME.findall(str(error.__cause__)):
        yield f"{file}:{line} {function}"


def _advice(arguments: Sequence[str], build_app: Callable[[], Typer]) -> str:
    """Explain how to save the input of the command."""
    try:
        clusters = _clusters(arguments, build_app)
    except Exception:  # a second failure must not prevent the report
        clusters = []
    if not clusters:
        return NO_ADVICE
    names = ["shared.json"] if len(clusters) == 1 else [f"shared-{n}.json" for n in range(1, len(clusters) + 1)]
    commands = [
        shlex.join(command_words(["snapshot", name, "--anonymise", "--names", "names.json"], {"-f": files}))
        for name, files in zip(names, clusters, strict=True)
    ]
    return ADVICE.format(commands="\n  ".join(commands), shared=" and ".join(names))


def _clusters(arguments: Sequence[str], build_app: Callable[[], Typer]) -> list[list[str]]:
    """Return the files of each cluster that the command read, or nothing if ``gxsim snapshot`` cannot save them."""
    verb, *rest = arguments
    command = get_command(build_app()).commands[verb]  # type: ignore[attr-defined]
    given = command.make_context(verb, rest, resilient_parsing=True).params
    files = [str(file) for file in given.get("filename") or ()]
    if any(given.get(name) for name in ("live", "context", "kubeconfig")):
        return []  # the files alone are not the cluster
    if verb == "diff":
        clusters = [[*files, str(given[side])] for side in ("old", "new")]
    elif verb == "survive" and given.get("clusters"):
        clusters = [[*files, str(path)] for path in given["clusters"]]
    elif verb == "validate":
        clusters = [[str(path)] for path in given["paths"]]
    else:
        named = given.get("scenario")  # a bundled scenario need not be saved
        clusters = [[named, *files] if named and Path(named).exists() else files]
    is_savable = all(files and not any(map(_is_scenario, files)) for files in clusters)
    return clusters if is_savable else []


def _is_scenario(file: str) -> bool:
    """Return True if *file* holds a Scenario, which refers to other files."""
    return Path(file).is_file() and SCENARIO.search(Path(file).read_bytes()) is not None
