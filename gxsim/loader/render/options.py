"""The user's rendering options, which apply to all input that is loaded within a context.

They are a context, because the renderers read them far below ``load_case``. Any other option belongs in
``LoadOptions``.
"""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from pathlib import Path
from typing import Any, NamedTuple

from gxsim.loader.render.path_patterns import Exclusions
from gxsim.loader.render.unrendered import Unrendered

MODEL_PREFIX = "model:"  # starts the path of a Model's field in --set


class RenderOptions(NamedTuple):
    """Options for rendering the input.

    ``values`` and ``releases`` (``[CHART=]NAMESPACE[/NAME]``) apply to the charts among the inputs. ``fetch_charts``
    allows downloads into the chart cache. ``destination`` selects one of the clusters to which Argo CD deploys.
    ``skip`` are gaps on the other side of a diff. The objects that they may hide are left out. The
    ``excluded`` paths are neither read nor rendered. ``model_fields`` holds assignments such as ``model:dns.ttl=1m``.
    """

    values: tuple[Path, ...] = ()
    releases: tuple[str, ...] = ()
    fetch_charts: bool = False
    destination: str = ""
    skip: tuple[Unrendered, ...] = ()
    excluded: Exclusions = Exclusions()
    model_fields: tuple[str, ...] = ()

    @property
    def arguments(self) -> dict[str, Any]:
        """The keyword arguments of ``gxsim.load`` that render in the same way without downloading."""
        return {
            "values": [*map(str, self.values)],
            "release": [*self.releases],
            "destination": self.destination,
            "exclude": [*self.excluded.globs],
        }

    @property
    def flags(self) -> dict[str, list[str]]:
        """The same as options of a command."""
        return {
            "--values": [*map(str, self.values)],
            "--release": [*self.releases],
            "--destination": [self.destination],
            "--exclude": [*self.excluded.globs],
            "--set": [*self.model_fields],
        }


_ASKED: ContextVar[str] = ContextVar("asked namespace", default="")
_OPTIONS: ContextVar[RenderOptions] = ContextVar("render options")


@contextmanager
def use_render_options(
    *,
    values: Sequence[str | Path] = (),
    releases: Sequence[str] = (),
    fetch_charts: bool = False,
    destination: str = "",
    skip: Sequence[Unrendered] = (),
    excluded: Exclusions | None = None,
    model_fields: Sequence[str] = (),
) -> Iterator[None]:
    """Set rendering options within this context. Those that are not given keep their current value."""
    outer = current_render_options()
    with _OPTIONS.set(
        RenderOptions(
            tuple(map(Path, values)) or outer.values,
            tuple(releases) or outer.releases,
            fetch_charts or outer.fetch_charts,
            destination or outer.destination,
            (*skip, *outer.skip),
            excluded or outer.excluded,
            tuple(model_fields) or outer.model_fields,
        )
    ):
        yield


def current_render_options() -> RenderOptions:
    return _OPTIONS.get(RenderOptions())


def is_excluded(path: Path) -> bool:
    """Return True if the user excludes *path*."""
    return current_render_options().excluded.has(path)


@contextmanager
def prefer_namespace(namespace: str) -> Iterator[None]:
    """Choose *namespace* in this context if a snapshot has a workload in several. ``default`` turns inference off."""
    with _ASKED.set(namespace):
        yield


def preferred_namespace() -> str:
    """Return the namespace set by ``prefer_namespace``, or "" outside that context."""
    return _ASKED.get()
