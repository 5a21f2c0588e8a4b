"""The options that say how input is loaded. ``gxsim.load`` documents them.

Each is declared once, as a field of ``LoadOptions`` with its flag. The options of the CLI, and the command lines and
Python calls that repeat an input, follow from these fields.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, fields
from pathlib import Path
from typing import TYPE_CHECKING, Any

from msgspec import Struct

from gxsim.util.shell_command import command_words

if TYPE_CHECKING:
    from gxsim.loader.files.in_memory import Document
    from gxsim.model.k8s.scheduler_policy import Policy


class LoadFlag(Struct, frozen=True):
    """The command-line flag of a loading option.

    *kind* is the type of its value: ``list[str]`` for a repeatable flag, and ``bool`` for a switch, which reverses the
    field's default. Suggested commands get the flag from ``LoadOptions.flags`` if it *is_repeated*.
    """

    name: str
    kind: Any
    help: str
    metavar: str | None = None
    is_repeated: bool = True


SHAPES_HELP = (
    "Add nodes before any pod is placed: count=4,cpu=16,memory=64Gi, a machine type (m6i.xlarge,count=2) or a copy "
    "(like=NODE). Other keys: gpu, pods, storage, volumes, zone, name, price (per hour). Repeatable."
)
SCHEDULER_HELP = "Use this KubeSchedulerConfiguration."
VARIABLES_HELP = "Substitute ${NAME} in manifests, like envsubst. Repeatable."
STRICT_HELP = "Fail on invalid objects instead of skipping them."
NO_AUTOSCALING_HELP = "Keep the cluster at its size: no node pool adds or replaces nodes."


@dataclass(frozen=True, slots=True)
class LoadOptions:
    """The loading options. The fields have the names and defaults of the keywords of ``gxsim.load``."""

    node_shapes: str | Sequence[str] = field(
        default=(), metadata={"flag": LoadFlag("--node-shape", list[str], SHAPES_HELP, "SHAPE")}
    )
    scheduler: Document | Policy | None = field(
        default=None, metadata={"flag": LoadFlag("--scheduler-config", Path, SCHEDULER_HELP, "FILE")}
    )
    variables: Mapping[str, str] | None = field(
        default=None, metadata={"flag": LoadFlag("--set-var", list[str], VARIABLES_HELP, "NAME=VALUE")}
    )
    strict: bool = field(
        default=False, kw_only=True, metadata={"flag": LoadFlag("--strict", bool, STRICT_HELP, is_repeated=False)}
    )
    autoscaling: bool = field(
        default=True,
        kw_only=True,
        metadata={"flag": LoadFlag("--no-autoscaling", bool, NO_AUTOSCALING_HELP, is_repeated=False)},
    )

    @classmethod
    def list_flags(cls) -> dict[str, LoadFlag]:
        """Return the flag of each option, by the name of its field."""
        return {option.name: option.metadata["flag"] for option in fields(cls)}

    @property
    def keywords(self) -> dict[str, Any]:
        """The options that differ from their defaults, as keyword arguments of ``gxsim.load``."""
        given = {}
        for option in fields(self):
            value, kind = getattr(self, option.name), option.metadata["flag"].kind
            if kind is bool:
                value = bool(value)
            elif kind == list[str] and value:
                value = _copy_values(value)
            if value not in (option.default, None, "", (), [], {}):
                given[option.name] = value
        return given

    @property
    def needs_files(self) -> bool:
        """True if an option takes effect while files are read, and so cannot apply to a loaded Case."""
        return any(name != "autoscaling" for name in self.keywords)

    @property
    def flags(self) -> dict[str, Sequence[object]]:
        """The values of the flags that a suggested command repeats, as ``command_words`` wants them."""
        given = self.keywords
        repeated = {name: flag for name, flag in self.list_flags().items() if flag.is_repeated and name in given}
        return {flag.name: _spell_values(given[name]) for name, flag in repeated.items()}

    @property
    def words(self) -> tuple[str, ...]:
        """The ``flags`` as words of a command line."""
        return command_words([], self.flags)[1:]


DEFAULT_OPTIONS = LoadOptions()


def _copy_values(values: str | Sequence[str] | Mapping[str, str]) -> list[str] | dict[str, str]:
    if isinstance(values, Mapping):
        return dict(values)
    return [values] if isinstance(values, str) else list(values)


def _spell_values(value: object) -> Sequence[object]:
    """Return one value for each time that the flag is given."""
    if isinstance(value, bool):
        return [True]
    if isinstance(value, dict):
        return [f"{name}={text}" for name, text in value.items()]
    return value if isinstance(value, list) else [value]
