"""The output of ``--help``: commands by group, and the examples and options of each command."""

import inspect
import re
import textwrap
from collections.abc import Mapping
from enum import Enum, IntEnum, auto
from typing import Annotated, Any, NamedTuple

import typer
from typer.core import TyperCommand

from gxsim.cli.common.edits import FLAGS
from gxsim.cli.common.output import echo
from gxsim.cli.common.view import Command, wrapping
from gxsim.cli.habits import normalize_arguments, takes_only_paths
from gxsim.model.k8s.export_command import SNAPSHOT


class CommandHelp(NamedTuple):
    """The *summary* of a command in the overview, and *examples* of its arguments."""

    summary: str
    examples: tuple[str, ...]


GROUPS = {
    "Main commands": {
        "snapshot": CommandHelp("Save a live cluster to one file", ("cluster.json", "shared.json --anonymise")),
        "survive": CommandHelp("Fail each node and zone, and rank what to fix", ("--live", "prod.json staging.json")),
        "lose": CommandHelp(
            "Show what stops if one node, zone or workload fails",
            ("worker-2 --live", "zone/a -f cluster.json --for 1h --out out/zone-a"),
        ),
        "drain": CommandHelp(
            "Rehearse a drain or a rolling node upgrade", ("worker-2 worker-3 --live", "--all -f cluster.json")
        ),
        "headroom": CommandHelp(
            "Show how full the cluster is, also with a node down", ("--live", "-f cluster.json --workload shop/web")
        ),
        "size": CommandHelp(
            "Find how many nodes the workloads need, and their cost",
            (
                "-f apps --shape m6i.xlarge --shape m6i.2xlarge --survive node",
                "-f cluster.json --growth 30%",
                "-f cluster.json --replace-pool general --shape m6a.2xlarge --survive node",
            ),
        ),
        "forecast": CommandHelp(
            "Plan what to buy and when, as load and data grow",
            (
                "-f cluster.json --growth 5%/month --lead-time 12w",
                "-f cluster.json --load 3%/month --start 2028-01 --horizon 1y",
                "-f cluster.json --growth 2%/month --apply tenant.yaml@2027-07",
                "-f cluster.json -f model.yaml --horizon 90d",
            ),
        ),
        "diff": CommandHelp(
            "Check whether a change to manifests is safe to merge",
            ("--base origin/main -f cluster -f apps", "old.yaml new.yaml -o markdown"),
        ),
    },
    "The cluster as it is": {
        "check": CommandHelp(
            "Find what is broken now, or could not restart",
            ("--context prod", "-f apps --suite suite.yaml --sarif check.sarif"),
        ),
        "place": CommandHelp(
            "Show the node of each pod", ("-f cluster.json -n shop", "-f apps --node-shape count=4,cpu=16,memory=64Gi")
        ),
        "explain": CommandHelp(
            "Explain why a pod is Pending or a Service is down",
            ("shop/web --live", "svc/cart -f scenario.yaml --at 14:05"),
        ),
        "graph": CommandHelp(
            "Show the dependencies between workloads", ("--live", "-f cluster.json -o yaml > dependencies.yaml")
        ),
        "quorum": CommandHelp(
            "Show how many failures each consensus group tolerates", ("-f cluster.json", "gx/node-loss")
        ),
        "reach": CommandHelp(
            "Check which connections NetworkPolicies allow",
            ("-f cluster.json --from web --to svc/cart --port 80", "-f apps -n shop"),
        ),
        "can-i": CommandHelp(
            "Check RBAC permissions, or list who has one",
            ("get secrets -n shop --as deploy/web -f cluster.json", "create pods --subresource exec -f apps"),
        ),
    },
    "Changes": {
        "whatif": CommandHelp(
            "Try one change that you name, such as --scale",
            ("--live --scale deploy/web=6", "-f cluster.json --remove-node worker-2"),
        ),
        "advise": CommandHelp(
            "Suggest changes that avoid outages or save money",
            ("-f cluster.json", "-f cluster.json -f usage.csv --usage --shape r6i.large"),
        ),
        "optimise": CommandHelp(
            "Suggest pod evictions; manifests and nodes stay as they are",
            ("-f cluster.json", "-f cluster.json --goal load -o csv"),
        ),
        "bench": CommandHelp(
            "In CI, check a Suite's targets and its placement baseline",
            ("suite.yaml", "suite.yaml --baseline baseline.json --update", "suite.yaml --baseline baseline.json"),
        ),
    },
    "Requests and faults over time": {
        "paths": CommandHelp(
            "Predict the latency, errors and bottlenecks of requests",
            ("-f cluster.json --rate 200", "scenario.yaml --load 2x --sweep"),
        ),
        "ledger": CommandHelp(
            "Predict commit latency and stalls of Hyperledger Fabric", ("gx/node-loss", "gx/node-loss --rate 300")
        ),
        "run": CommandHelp(
            "Run a Scenario of timed faults, and check its expectations", ("gx/node-loss", "scenario.yaml --runs 24")
        ),
        "sweep": CommandHelp(
            "Run a Scenario over a range of parameters",
            ("study.yaml", "study.yaml --resume --dask tcp://scheduler:8786"),
        ),
        "availability": CommandHelp(
            "Estimate the yearly downtime of each Service", ("-f cluster.json", "--live -f model.yaml --out out")
        ),
        "alerts": CommandHelp(
            "Show which alerts fire after a failure, and who is notified",
            ("gx/node-loss", "-f cluster.yaml -f rules.yaml"),
        ),
    },
    "Files and evidence": {
        "init": CommandHelp(
            "Write a starter Model, Scenario and Suite, or the manual's examples", ("-f cluster.json", "--examples")
        ),
        "scenarios": CommandHelp("List the bundled scenarios", ("", "-o json")),
        "audit": CommandHelp(
            "Check the claims of a design document against the cluster",
            ("gx --only 'ha.*'", "-f cluster.json --claims claims.yaml"),
        ),
        "validate": CommandHelp(
            "Check gxsim's predictions against recordings of real clusters",
            ("before.json after.json", "tests/truth/scheduler"),
        ),
    },
}
ENTRIES = {name: entry for entries in GROUPS.values() for name, entry in entries.items()}

EXIT_CODES = (
    ("0", "Success"),
    ("1", "The command's check failed; its help states the condition"),
    ("2", "Invalid usage or input"),
    ("70", "Internal error"),
)
FIRST_STEPS = (SNAPSHOT, "gxsim survive -f cluster.json", "gxsim forecast -f cluster.json --growth 5%/month")

GROWTH_OPTIONS = (
    ("--grow", "More replicas of today's workloads"),
    ("--growth", "More workloads like today's, as with new teams or tenants"),
    ("--load", "More traffic on today's workloads; needs usage or request rates"),
)

CHANGES_SECTION = "Changes to the cluster, in the order in which they apply"
# Options that commands share, in the order of the help. ``--help`` only names them.
SECTIONS = {
    "Input": (
        "--filename --exclude --live --context --kubeconfig --node-shape --scheduler-config --set-var --strict"
    ).split(),
    "Helm and GitOps": (
        "--values --release --fetch-charts --destination --api-versions --render-command --render-timeout"
    ).split(),
    "Usage from Prometheus": "--prometheus --prometheus-selector --since".split(),
    CHANGES_SECTION: [*FLAGS.values(), "--no-autoscaling"],
    "Recovery targets": "--suite --max-downtime".split(),
    "Workers": "--jobs --dask".split(),
    "Output": "--namespace --output --table --quiet --verbose".split(),
}
# The shared options that have another meaning in a command, or that it is about. They count as its own.
OWN_OPTIONS = {
    "snapshot": ("--filename", "--namespace"),
    "headroom": ("--suite", "--grow", "--load"),
    "size": ("--grow", "--load"),
    "forecast": ("--load",),
    "diff": ("--values", "--release"),
    "graph": ("--output",),
    "can-i": ("--namespace",),
    "whatif": tuple(FLAGS.values()),
    "paths": ("--suite", "--output"),
    "sweep": ("--jobs", "--dask"),
}
MAX_HELP_LINES = 42
FULL_HELP_OPTION = "--help-all"
# Placeholders of the options that declare no metavar. The default is the option's name in capitals.
METAVARS = {
    "DURATION": "--for --horizon --timeout".split(),
    "LEVEL": ["--fail-on"],
    "FILE": ["--plot", "--junit"],
    "FIX=TARGET": ["--with"],
    "FORMAT": ["--output"],
    "N": "--jobs --max-losses --paths --runs --seed".split(),
    "NAME": ["--namespace", "--table"],
    "NODE": ["--remove-node"],
    "OBJECT:FIELD=VALUE": ["--set"],
    "PATH": ["--filename", "--apply"],
    "PERCENT": ["--grow"],
    "SHAPE": ["--add-node"],
    "TIME": ["--at"],
    "USER": ["--as"],
    "WORKLOAD=N": ["--scale"],
}


class HelpDetail(IntEnum):
    """The level of detail in the help of a command. Each level adds to the one before it."""

    BRIEF = auto()  # the summary, the exit codes, and the first sentence about each of its own options
    WHOLE_OPTIONS = auto()
    WHOLE_DESCRIPTION = auto()
    SHARED_OPTIONS = auto()


class CommandWithHelp(TyperCommand):
    """A subcommand whose help begins with examples, and fits a screen."""

    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:
        """Parse *args*, in which an input needs no ``-f`` if it cannot be anything else."""
        return super().parse_args(ctx, args if ctx.resilient_parsing else normalize_arguments(self, args))

    def collect_usage_pieces(self, ctx: Any) -> list[str]:
        """Return the words that follow the command's name in its usage line."""
        if takes_only_paths(self):
            return ["[PATH...]", "[OPTIONS]"]
        arguments = [parameter for parameter in self.params if parameter.param_type_name == "argument"]
        return [*map(_argument_usage, arguments), "[OPTIONS]"]

    def format_help(self, ctx: Any, formatter: Any) -> None:
        """Write the most detailed help that fits ``MAX_HELP_LINES``, or else the brief one."""
        for detail in (HelpDetail.WHOLE_DESCRIPTION, HelpDetail.WHOLE_OPTIONS, HelpDetail.BRIEF):
            text = self.describe(ctx, detail)
            if len(text.splitlines()) <= MAX_HELP_LINES:
                break
        formatter.write(text)

    def describe(self, ctx: Any, detail: HelpDetail) -> str:
        """Return the usage line, the summary, examples, the command's own options, the rest and the shared options."""
        formatter = ctx.make_formatter()
        summary, *paragraphs = inspect.cleandoc(self.help or "").split("\n\n")
        own, shared = split_parameters(self)
        self.format_usage(ctx, formatter)
        _write_paragraph(summary, formatter)
        formatter.write("\n".join(["", *example_lines(str(self.name)), ""]))
        _write_own_parameters(own, formatter, is_brief=detail is HelpDetail.BRIEF)
        if detail < HelpDetail.WHOLE_DESCRIPTION:
            paragraphs = paragraphs[-1:]  # the exit codes, if the command has any of its own
        for paragraph in paragraphs:
            _write_paragraph(paragraph, formatter)
        if detail is HelpDetail.SHARED_OPTIONS:
            write_shared_options(shared, formatter)
        else:
            _name_shared_options(str(self.name), shared, formatter)
        return str(formatter.getvalue()).rstrip("\n")


def with_full_help(command: Command) -> Command:
    """Add ``--help-all`` to *command*, which does not receive it."""
    declaration = typer.Option(FULL_HELP_OPTION, callback=_print_full_help, is_eager=True, help="Show every option.")

    @wrapping(command)
    def run(*, help_all: Annotated[bool, declaration] = False, **arguments: Any) -> None:
        command(**arguments)

    return run


def _print_full_help(ctx: typer.Context, is_asked: bool) -> None:
    if is_asked and not ctx.resilient_parsing:
        assert isinstance(ctx.command, CommandWithHelp)
        echo(*ctx.command.describe(ctx, HelpDetail.SHARED_OPTIONS).splitlines())
        raise typer.Exit


def split_parameters(command: Any) -> tuple[list[Any], dict[str, list[Any]]]:
    """Return the visible parameters that are *command*'s own, and its shared options by the title of their section."""
    own = {parameter.opts[0]: parameter for parameter in command.params if not parameter.hidden}
    own.pop(FULL_HELP_OPTION, None)
    shared = {}
    for title, names in SECTIONS.items():
        names = [name for name in names if name in own and name not in OWN_OPTIONS.get(command.name, ())]
        if names:
            shared[title] = [own.pop(name) for name in names]
    return list(own.values()), shared


def write_overview(group: Any, ctx: Any, formatter: Any) -> None:
    """Write the top-level help."""
    formatter.write_text(group.help)
    formatter.write_paragraph()
    group.format_usage(ctx, formatter)
    main, *others = GROUPS
    _write_commands(main, formatter)
    with formatter.section("Get started"):
        for command in FIRST_STEPS:
            formatter.write_text(command)
    for title in others:
        _write_commands(title, formatter)
    with formatter.section("Three kinds of growth"):
        formatter.write_dl(GROWTH_OPTIONS)
    _write_own_parameters(group.get_params(ctx), formatter)
    with formatter.section("Exit codes"):
        formatter.write_dl(EXIT_CODES)


def _write_commands(title: str, formatter: Any) -> None:
    width = max(map(len, ENTRIES))
    with formatter.section(title):
        formatter.write_dl([(name.ljust(width), entry.summary) for name, entry in GROUPS[title].items()])


def example_lines(command: str) -> list[str]:
    """Return the examples in the help of *command*, with their heading."""
    return ["Examples:", *(f"  gxsim {command} {example}".rstrip() for example in ENTRIES[command].examples)]


def _write_paragraph(text: str, formatter: Any) -> None:
    formatter.write_paragraph()
    formatter.write_text(text)


def _write_own_parameters(parameters: list[Any], formatter: Any, *, is_brief: bool = False) -> None:
    for title, kind in (("Arguments", "argument"), ("Options", "option")):
        members = [parameter for parameter in parameters if parameter.param_type_name == kind]
        _write_section(title, members, formatter, is_brief=is_brief)


def write_shared_options(shared: Mapping[str, list[Any]], formatter: Any) -> None:
    """Write a section for each group of *shared* options."""
    for title, options in shared.items():
        _write_section(title, options, formatter)


def _write_section(title: str, parameters: list[Any], formatter: Any, *, is_brief: bool = False) -> None:
    if parameters:
        with formatter.section(title):
            formatter.write_dl([(_label(parameter), _description(parameter, is_brief)) for parameter in parameters])


def _name_shared_options(command: str, shared: Mapping[str, list[Any]], formatter: Any) -> None:
    names = [min(option.opts, key=len) for options in shared.values() for option in options]
    if not names:
        return
    with formatter.section(f"Shared options (gxsim {command} {FULL_HELP_OPTION} explains everything)"):
        # The formatter would break a line at the hyphen within a name.
        indent = " " * formatter.current_indent
        for line in textwrap.wrap(" ".join(names), formatter.width - len(indent), break_on_hyphens=False):
            formatter.write(f"{indent}{line}\n")


def _argument_name(argument: Any) -> str:
    return str(argument.metavar or argument.name.upper()).strip("[].")


def _argument_usage(argument: Any) -> str:
    name = _argument_name(argument) if argument.nargs == 1 else f"{_argument_name(argument)}..."
    return name if argument.required else f"[{name}]"


def _label(parameter: Any) -> str:
    """Return the spelling of *parameter* in the help. Long names after the first are hidden aliases."""
    if parameter.param_type_name == "argument":
        return _argument_name(parameter)
    long = next(name for name in parameter.opts if name.startswith("--"))
    label = ", ".join([*(name for name in parameter.opts if not name.startswith("--")), long])
    if parameter.is_flag:
        # The negation of a flag that is off by default changes nothing.
        return label if parameter.default is False else " / ".join([label, *parameter.secondary_opts])
    conventional = next((metavar for metavar, names in METAVARS.items() if long in names), None)
    return f"{label} {parameter.metavar or conventional or long.rpartition('-')[2].upper()}"


def _description(parameter: Any, is_brief: bool) -> str:
    text = parameter.help or ""
    if is_brief:
        text = re.split(r"(?<=\.) (?=[A-Z-])", text)[0]
    default = parameter.default.value if isinstance(parameter.default, Enum) else parameter.default
    if parameter.show_default and default and not isinstance(default, bool):
        return f"{text} Default: {default}."
    return text
