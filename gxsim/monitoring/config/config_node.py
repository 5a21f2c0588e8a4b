"""Typed access to the fields of a configuration document, with errors that name the file, line and path."""

from collections.abc import Callable, Collection
from dataclasses import dataclass
from typing import Any

from gxsim.errors import ScenarioError
from gxsim.loader.files.documents import Document
from gxsim.loader.files.fields import suggest_name
from gxsim.monitoring.promql.go_time import parse_duration_ms

_COLLECTIONS: dict[type, str] = {dict: "a mapping", list: "a list"}


@dataclass(frozen=True, slots=True)
class ConfigNode:
    """The *value* at *path* in *document*, or None if the field is absent.

    Each accessor raises ScenarioError if the value has the wrong type. With *has_secrets*, that error does not show the
    value.
    """

    document: Document
    value: Any
    path: tuple[str | int, ...] = ()
    has_secrets: bool = False

    @classmethod
    def root(cls, document: Document) -> ConfigNode:
        """Return the root node of *document*."""
        return cls(document, document.value)

    @classmethod
    def from_value(cls, value: Any, source: str, *path: str) -> ConfigNode:
        """Wrap a *value* whose fields are all located at *source*, which is ``file:line`` or a name."""
        file, _, line = source.rpartition(":")
        return cls(Document(value, file, line=int(line)) if line.isdecimal() else Document(value, source), value, path)

    @property
    def source(self) -> str:
        """The location of the node, as ``file:line``."""
        return self.document.at(self.path)

    def __bool__(self) -> bool:
        return self.value is not None

    def __getitem__(self, name: str) -> ConfigNode:
        return ConfigNode(
            self.document, self._typed_value(dict, "a mapping", {}).get(name), (*self.path, name), self.has_secrets
        )

    def error(self, problem: str) -> ScenarioError:
        """Build a ScenarioError with the file, line and path of this node."""
        return self.document.error(self.path, problem)

    def names(self) -> list[str]:
        """Return the field names of a mapping."""
        return list(self._typed_value(dict, "a mapping", {}))

    def check_names(self, known: Collection[str]) -> None:
        """Raise ScenarioError if the mapping has a field that is not in *known*."""
        for name in self.names():
            if name not in known:
                raise self[name].error(f"unknown field; {suggest_name(name, known)}")

    def entries(self) -> list[ConfigNode]:
        """Return the elements of a list as nodes."""
        values = self._typed_value(list, "a list", [])
        return [
            ConfigNode(self.document, value, (*self.path, index), self.has_secrets)
            for index, value in enumerate(values)
        ]

    def text(self, default: str = "") -> str:
        """Return a scalar exactly as it is written, as Go does when it decodes one into a string."""
        if isinstance(self.value, bool | int | float):
            return self.document.text_at(self.path) or str(self.value).lower()
        return str(self._typed_value(str, "text", default))

    def required_text(self, what: str) -> str:
        """Return a scalar as text. If it is empty, raise an error that says that *what* was expected."""
        if not (text := self.text()):
            raise self.error(f"expected {what}")
        return text

    def choice(self, known: Collection[str], default: str = "") -> str:
        """Return the value in lower case. It must be one of the lower-case words in *known*."""
        if (word := self.text(default).lower()) not in known:
            raise self.error(f"unknown value {self.text()!r}; {suggest_name(word, known)}")
        return word

    def texts(self) -> tuple[str, ...]:
        """Return a list of scalars as strings."""
        return tuple(entry.text() for entry in self.entries())

    def labels(self) -> dict[str, str]:
        """Return a mapping of scalars as strings."""
        return {name: self[name].text() for name in self.names()}

    def parse_with[T](self, parse: Callable[..., T], *arguments: Any) -> T:
        """Return ``parse(*arguments, text)``, converting a ValueError to a ScenarioError at this node."""
        text = self.text()
        try:
            return parse(*arguments, text)
        except ValueError as error:
            raise self.error(str(error)) from None

    def flag(self, *, default: bool = False) -> bool:
        """Return a boolean, or *default* if the field is absent."""
        return bool(self._typed_value(bool, "true or false", default))

    def integer(self, default: int = 0) -> int:
        """Return an integer, or *default* if the field is absent."""
        return int(self._typed_value(int, "a whole number", default))

    def duration_s(self, default_s: float = 0.0) -> float:
        """Return a Prometheus duration in seconds, or *default_s* if the field is absent or empty."""
        if self.value in (None, ""):
            return default_s
        text = self.text()
        try:
            return parse_duration_ms(text) / 1000
        except ValueError:
            raise self.error(f"expected a duration such as 30s, 5m or 1h30m, got {text!r}") from None
        except OverflowError:
            raise self.error(f"expected at most 292 years, got {text!r}") from None

    def _typed_value(self, kind: type, expected: str, default: Any) -> Any:
        """Return the value if its type is *kind*, or *default* if it is absent.

        *expected* describes the type in errors.
        """
        if self.value is None:
            return default
        if type(self.value) is not kind:
            got = _COLLECTIONS.get(type(self.value)) or repr(self.value)[:60]
            raise self.error(f"expected {expected}" if self.has_secrets else f"expected {expected}, got {got}")
        return self.value
