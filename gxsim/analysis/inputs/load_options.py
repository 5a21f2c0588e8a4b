"""The options that say how input is loaded. ``gxsim.load`` documents them, and ``resolve_case`` carries them out."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from gxsim.util.shell_command import command_words

if TYPE_CHECKING:
    from gxsim.loader.files.in_memory import Document
    from gxsim.model.k8s.scheduler_policy import Policy


@dataclass(frozen=True, slots=True)
class LoadOptions:
    """The loading options. The fields have the names and defaults of the keywords of ``gxsim.load``."""

    node_shapes: str | Sequence[str] = ()
    scheduler: Document | Policy | None = None
    variables: Mapping[str, str] | None = None
    strict: bool = field(default=False, kw_only=True)
    autoscaling: bool = field(default=True, kw_only=True)

    @property
    def needs_files(self) -> bool:
        """True if an option takes effect while files are read, and so cannot apply to a loaded Case."""
        return bool(self.node_shapes or self.variables or self.scheduler or self.strict)

    @property
    def keywords(self) -> dict[str, Any]:
        """The keyword arguments that give these options to a public function. Defaults are left out."""
        keywords = {
            "node_shapes": self._list_node_shapes(),
            "scheduler": self.scheduler,
            "variables": dict(self.variables or {}),
            "strict": self.strict,
        }
        given = {name: value for name, value in keywords.items() if value}
        return given if self.autoscaling else given | {"autoscaling": False}

    @property
    def flags(self) -> dict[str, Sequence[object]]:
        """The values of the command-line options that take any, as ``command_words`` wants them."""
        return {
            "--node-shape": self._list_node_shapes(),
            "--scheduler-config": [self.scheduler],
            "--set-var": [f"{name}={value}" for name, value in (self.variables or {}).items()],
        }

    @property
    def words(self) -> tuple[str, ...]:
        """The ``flags`` as words of a command line."""
        return command_words([], self.flags)[1:]

    def _list_node_shapes(self) -> list[str]:
        return [self.node_shapes] if isinstance(self.node_shapes, str) else list(self.node_shapes)
