"""Match the paths of a repository: globs, the user's exclusions, and files that never describe a deployment."""

import os
import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path, PurePath

from gxsim.errors import Argument, ScenarioError
from gxsim.loader.render.unrendered import CannotRender, UnrenderedCause

_UNRELATED_SUFFIXES = (".md", ".md.gotmpl", ".adoc", ".rst", ".png", ".jpg", ".svg", ".gif", ".pdf", ".tf", ".tfvars")
_UNRELATED_PREFIXES = ("readme", "license", "changelog", "owners", "codeowners", "renovate.json", ".renovate", ".git")


def glob_pattern(glob: str, *, star: str = "[^/]*") -> re.Pattern[str]:
    """Compile a path *glob* with ``*``, ``**``, ``?``, ``[a-z]`` and ``{a,b}``. *star* is what ``*`` matches."""
    tokens = {"**/": "(?:.*/)?", "**": ".*", "*": star, "?": "[^/]"}

    def translate(match: re.Match[str]) -> str:
        token = match[0]
        if token.startswith("{") and len(token) > 1:
            return f"(?:{'|'.join(glob_pattern(choice, star=star).pattern for choice in token[1:-1].split(','))})"
        return token if token.startswith("[") and len(token) > 1 else tokens.get(token) or re.escape(token)

    try:
        return re.compile(re.sub(r"\*\*/|\*\*|\*|\{[^{}]*\}|\[\^?[\w-]+\]|.", translate, glob))
    except re.error as error:
        raise CannotRender(UnrenderedCause.RENDER_FAILED, f"invalid pattern {glob}: {error.msg}") from None


def is_unrelated(file: PurePath) -> bool:
    """Return True for documentation, and for the files of Terraform, Renovate and git."""
    name = file.name.lower()
    if name.endswith(_UNRELATED_SUFFIXES):
        return True
    return name.startswith(_UNRELATED_PREFIXES) and not name.endswith((".yaml", ".yml"))


@dataclass(frozen=True, slots=True)
class Exclusions:
    """The paths that the user excludes. The ``patterns`` are the user's ``globs``, from each absolute root."""

    patterns: tuple[re.Pattern[str], ...] = ()
    roots: tuple[Path, ...] = ()
    globs: tuple[str, ...] = ()

    def has(self, path: Path) -> bool:
        """Return True if *path*, or a folder above it, is excluded."""
        if not self.patterns:
            return False
        absolute = Path(os.path.abspath(path))
        names = (
            PurePath(os.path.relpath(absolute, root)).as_posix() for root in self.roots if root in absolute.parents
        )
        return any(pattern.fullmatch(name) for name in names for pattern in self.patterns)


def parse_exclusions(globs: Sequence[str], roots: Sequence[Path]) -> Exclusions:
    """Compile *globs*. As in .gitignore, one without a slash matches at any depth. Raises ScenarioError."""
    patterns = []
    for glob in globs:
        path = PurePath(os.path.normpath(glob)).as_posix().lstrip("/")
        if path == "." or ".." in path.split("/"):
            raise ScenarioError(Argument("exclude", glob), "expected a path or pattern below the working directory")
        depth = "" if "/" in glob.rstrip("/") else "**/"
        try:
            patterns.append(re.compile(f"{glob_pattern(depth + path).pattern}(?:/.*)?"))
        except CannotRender as error:
            raise ScenarioError(Argument("exclude", glob), error.gap.detail) from None
    return Exclusions(tuple(patterns), tuple(Path(os.path.abspath(root)) for root in roots), tuple(globs))


def exclusions_for(globs: Sequence[str], inputs: Iterable[object]) -> Exclusions | None:
    """Compile any *globs*. They start at the working directory and at each folder or archive in *inputs*."""
    if not globs:
        return None
    roots = [Path(path) for path in inputs if isinstance(path, str | os.PathLike) and os.path.exists(path)]
    return parse_exclusions([*map(str, globs)], [Path(), *roots])
