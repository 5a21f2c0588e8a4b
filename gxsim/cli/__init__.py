"""The command line. Each command is one module in ``commands``, which is imported only if the command is needed."""

import errno
import logging
import os
import signal
import sys
import threading
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from importlib import import_module
from io import TextIOWrapper
from pathlib import Path
from textwrap import shorten
from typing import Annotated, Any, get_args, get_origin

import typer
from typer.core import TyperGroup

from gxsim.cli.common.edits import with_model_fields
from gxsim.cli.common.live import with_live_cluster
from gxsim.cli.common.output import close_output, echo, stopped_code
from gxsim.cli.common.output_paths import OUTPUT_FILES, with_checked_output_files
from gxsim.cli.common.prometheus import COMMANDS_WITH_CALLS_ONLY, COMMANDS_WITH_USAGE, with_prometheus
from gxsim.cli.common.rendering import with_exclusions, with_rendering
from gxsim.cli.common.view import Command, parameters_of, set_parameters
from gxsim.cli.common.workers import COMMANDS_WITH_WORKERS, with_workers
from gxsim.cli.habits import reject_habitual_command, reject_leading_option
from gxsim.cli.help import ENTRIES, CommandWithHelp, with_full_help, write_overview
from gxsim.errors import MAX_ERRORS, Argument, GxsimError, InvariantError, ScenarioError, combine_errors
from gxsim.loader.files.skipped_files import skipped_files
from gxsim.model.base.notes import Note
from gxsim.report.progress import shown_progress
from gxsim.version import VERSION

BAD_INPUT, INTERNAL_ERROR = 2, 70  # 70 is EX_SOFTWARE of sysexits.h
CLOSED_PIPE = 128 + 13  # how a shell reports SIGPIPE
DISK_ERRORS = (errno.ENOSPC, errno.EDQUOT, errno.EFBIG, errno.EIO)
MAX_CRASH_MESSAGE_LENGTH = 300
MAX_SKIPPED_FILES = 5  # listed below an input error
# Arguments of the public functions whose CLI parameter has another name.
PARAMETERS = {"horizon_days": "horizon", "label": "region", "rates": "rate"}
COMMAND_ALIASES = {"optimize": "optimise"}
# snapshot connects by itself, and init writes a Scenario that must refer to a file.
WITHOUT_LIVE_OPTIONS = ("snapshot", "init")
WITHOUT_INPUT_FOLDERS = ("scenarios",)


@contextmanager
def _exit_on_signal() -> Iterator[None]:
    """Exit with the code of the signal that interrupts the block. Typer would report every signal as Ctrl-C."""
    try:
        yield
    except KeyboardInterrupt as interrupt:
        echo("Stopped.", err=True)
        sys.exit(stopped_code(interrupt))


class Help(TyperGroup):
    """The top-level command: prints the grouped help, and dispatches to the subcommands."""

    def make_context(self, *args: Any, **extra: Any) -> Any:
        """Parse the options that precede the subcommand."""
        with _exit_on_signal():
            return super().make_context(*args, **extra)

    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:
        """Parse *args*, and explain an option that belongs to the subcommand."""
        if not ctx.resilient_parsing:
            reject_leading_option(args)
        return super().parse_args(ctx, args)

    def invoke(self, ctx: Any) -> Any:
        """Run the subcommand, and reword errors about function arguments in terms of its options."""
        try:
            with _exit_on_signal():
                return super().invoke(ctx)
        except BrokenPipeError:  # Typer would exit with 1, which is a verdict
            close_output()
            raise typer.Exit(CLOSED_PIPE) from None
        except ScenarioError as error:
            command = self.commands.get(str(ctx.invoked_subcommand), self)
            reworded = combine_errors(
                ScenarioError(*(_as_option(part, command) for part in single.args)) for single in error.errors
            )
            reworded.__notes__ = getattr(error, "__notes__", [])
            raise reworded from None

    def resolve_command(self, ctx: Any, args: list[str]) -> Any:
        """Look up the subcommand by its name or an alias."""
        if not ctx.resilient_parsing:
            reject_habitual_command(args[0])
        return super().resolve_command(ctx, [COMMAND_ALIASES.get(args[0], args[0]), *args[1:]])

    def format_help(self, ctx: Any, formatter: Any) -> None:
        """Write the list of commands."""
        write_overview(self, ctx, formatter)


def _as_option(part: str | Argument, command: Any) -> str:
    """Spell *part* of an error as *command* does: ``--for 1h`` for the argument ``duration_s``."""
    if isinstance(part, str):
        return part
    name = PARAMETERS.get(part.name, part.name.removesuffix("_s"))
    option = next((parameter.opts[0] for parameter in command.params if parameter.name == name), part.name)
    return f"{option} {part.value}".rstrip()


def _parse_path(text: str) -> Path:
    """Reject an empty path, which would mean the working directory."""
    if not str(text):
        raise typer.BadParameter("expected a path, got an empty text; check for an unset shell variable")
    return Path(text)


def _reject_empty_paths(command: Command) -> None:
    """Install ``_parse_path`` on every path parameter of *command*."""
    parameters = list(parameters_of(command).values())
    set_parameters(command, parameters)  # string annotations would create new option objects on every lookup
    for parameter in parameters:
        if get_origin(parameter.annotation) is Annotated:
            kind, declaration = get_args(parameter.annotation)
            if kind in (Path, Path | None, list[Path], list[Path] | None) and not declaration.exists:
                declaration.parser = _parse_path


def load_command(name: str) -> Command:
    """Import the function that implements the subcommand *name*."""
    identifier = name.replace("-", "_")
    command: Command = getattr(import_module(f"gxsim.cli.commands.{identifier}"), identifier)
    return command


def build_app(names: Iterable[str]) -> typer.Typer:
    """Build the command line with the subcommands *names*, adding the live cluster options to those that take them."""
    application = typer.Typer(
        cls=Help,
        name="gxsim",
        help="Simulate failures, capacity and changes of a Kubernetes cluster without touching it.",
        no_args_is_help=True,
        pretty_exceptions_enable=False,
        rich_markup_mode=None,
        context_settings={"help_option_names": ["-h", "--help"], "max_content_width": 100},
    )
    application.callback()(options)
    for name in names:
        command = load_command(name)
        _reject_empty_paths(command)
        if parameters_of(command).keys() & OUTPUT_FILES:
            command = with_checked_output_files(command)
        if "set" in parameters_of(command):
            command = with_model_fields(command)
        if "filename" in parameters_of(command) and name not in WITHOUT_LIVE_OPTIONS:
            if name in (*COMMANDS_WITH_USAGE, *COMMANDS_WITH_CALLS_ONLY):
                command = with_prometheus(command, calls_only=name in COMMANDS_WITH_CALLS_ONLY)
            command = with_rendering(with_live_cluster(command))
        if name in COMMANDS_WITH_WORKERS:
            command = with_workers(command)
        if name not in WITHOUT_INPUT_FOLDERS:
            command = with_exclusions(command)
        application.command(name, cls=CommandWithHelp, short_help=ENTRIES[name].summary)(with_full_help(command))
    return application


def _build_invoked_app() -> typer.Typer:
    """Build only the subcommand that the first argument names, or all of them if it names none."""
    return build_app([name for name in sys.argv[1:2] if name in ENTRIES] or ENTRIES)


app: typer.Typer  # the whole command line, built on first use


def __getattr__(name: str) -> typer.Typer:
    if name != "app":
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    application = globals()[name] = build_app(ENTRIES)
    return application


def _print_version(show: bool) -> None:
    if show:
        echo(f"gxsim {VERSION}")
        raise typer.Exit


def options(
    version: Annotated[
        bool, typer.Option("--version", callback=_print_version, is_eager=True, help="Show the version and exit.")
    ] = False,
) -> None:
    """Declare the options that precede the subcommand."""


def main() -> None:
    """Run the CLI. Every failure becomes a message on standard error and an exit code, never a traceback."""
    os.environ.setdefault("OPENBLAS_NUM_THREADS", "1")  # starting threads costs more than they save on small arrays
    for stream in (sys.stdout, sys.stderr):
        if isinstance(stream, TextIOWrapper):
            stream.reconfigure(errors="backslashreplace")
    _install_signal_handlers()
    skipped = list[Note]()
    try:
        try:
            with _exit_on_signal(), shown_progress(), _printed_warnings(), skipped_files() as skipped:
                _build_invoked_app()()
        finally:
            if sys.stdout is not None:  # None after >&-
                sys.stdout.flush()  # so that a full disk is reported below
    except Exception as error:
        message, code = _describe_error(error)
        if isinstance(error, ScenarioError):
            echo(*_error_lines(error), *_skipped_lines(skipped, message), err=True)
        elif message:
            echo(f"error: {message}", err=True)
        sys.exit(code)


@contextmanager
def _printed_warnings() -> Iterator[None]:
    """Print each distinct warning logged within the block to standard error."""
    logger, handler = logging.getLogger("gxsim"), _WarningHandler()
    logger.addHandler(handler)
    try:
        yield
    finally:
        logger.removeHandler(handler)


class _WarningHandler(logging.Handler):
    def __init__(self) -> None:
        super().__init__()
        self.printed = set[str]()

    def emit(self, record: logging.LogRecord) -> None:
        if (text := record.getMessage()) not in self.printed:
            self.printed.add(text)
            echo(f"warning: {text}", err=True)


def _error_lines(error: ScenarioError) -> Iterator[str]:
    """Yield each problem once, with the other places that have it below."""
    by_problem: dict[str, list[ScenarioError]] = {}
    for single in error.errors:
        by_problem.setdefault(single.problem, []).append(single)
    for first, *others in by_problem.values():
        yield f"error: {first}"
        yield from (f"  also {other.path}" for other in others if other.path)
    yield from getattr(error, "__notes__", ())
    if len(error.errors) == MAX_ERRORS:
        yield f"Stopped after {MAX_ERRORS} errors."


def _skipped_lines(notes: list[Note], message: str) -> list[str]:
    """List the skipped files that *message* does not name. One of them may hold what is missing."""
    unnamed = dict.fromkeys(note for note in notes if note.subject not in message)
    lines = [f"Skipped: {note.subject} ({note.reason})." for note in unnamed]
    if len(lines) > MAX_SKIPPED_FILES:
        return [*lines[:MAX_SKIPPED_FILES], f"Skipped: {len(lines) - MAX_SKIPPED_FILES} more."]
    return lines


def _install_signal_handlers() -> None:
    """Handle SIGTERM and SIGHUP like Ctrl-C, so that partial files are removed and workers stop."""
    for name in ("SIGTERM", "SIGHUP"):  # Windows has no SIGHUP, and nohup ignores it
        number = getattr(signal, name, None)
        if number and signal.getsignal(number) is signal.SIG_DFL:
            signal.signal(number, _interrupt)
    sys.unraisablehook = _resend_signal


def _resend_signal(unraisable: sys.UnraisableHookArgs) -> None:
    """Repeat a signal whose exception Python dropped in a callback from C. Numba's compiler makes many of those."""
    interrupt = unraisable.exc_value
    if not isinstance(interrupt, KeyboardInterrupt):
        sys.__unraisablehook__(unraisable)
        return
    number = interrupt.args[0] if isinstance(interrupt, _Stopped) else signal.SIGINT
    timer = threading.Timer(0.05, signal.raise_signal, [number])
    timer.daemon = True
    timer.start()


class _Stopped(KeyboardInterrupt):
    """Carries a signal number. Python exits with SIGINT if a plain KeyboardInterrupt has crossed an exec()."""


def _interrupt(number: int, _: Any) -> None:
    raise _Stopped(number)


def _describe_error(error: Exception) -> tuple[str, int]:
    """Return the message and the exit code for *error*."""
    if isinstance(error, GxsimError) and not isinstance(error, InvariantError):
        return str(error), BAD_INPUT
    if isinstance(error, BrokenPipeError):
        close_output()
        return "", CLOSED_PIPE
    if isinstance(error, OSError) and error.errno in (errno.EMFILE, errno.ENFILE):
        return "too many open files; raise the limit, for example with ulimit -n 1024", BAD_INPUT
    if isinstance(error, OSError) and error.filename is not None:
        return f"{error.filename}: {error.strerror}", BAD_INPUT
    if isinstance(error, OSError) and error.errno in DISK_ERRORS:  # every other file is written by name
        close_output()
        return f"standard output: {error.strerror}", BAD_INPUT
    if isinstance(error, MemoryError):
        return "out of memory", BAD_INPUT
    return _report_crash(error), INTERNAL_ERROR


def _report_crash(error: Exception) -> str:
    """Write a crash report, and return a message that points to it."""
    cause = str(error) if isinstance(error, InvariantError) else f"{type(error).__name__}: {error}"
    cause = shorten(cause, MAX_CRASH_MESSAGE_LENGTH, placeholder=" …")
    try:
        from gxsim.cli.common.crash_report import write_report

        attachment = write_report(error, sys.argv[1:], _build_invoked_app)
    except Exception:  # escaping from here, it would exit with 1, which means an outage
        attachment = "your command"
    return f"{cause}. This is a bug in gxsim {VERSION}; please report it with {attachment}"
