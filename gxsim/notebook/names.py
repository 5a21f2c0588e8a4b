"""Errors for misspelled attributes and keyword arguments, with the nearest valid name."""

import inspect
from collections.abc import Callable, Collection, Iterable
from typing import Any

from gxsim.loader.files.fields import suggest_name


def attribute_error(owner: str, name: str, attributes: Iterable[str]) -> AttributeError:
    """Return the error for the attribute *name*, which *owner* lacks."""
    public = [attribute for attribute in attributes if not attribute.startswith("_")]
    hint = "" if name.startswith("_") else f"; {suggest_name(name, public)}"
    return AttributeError(f"{owner} has no attribute {name!r}{hint}")


def check_options(function: Callable[..., Any], options: Iterable[str], extra: Collection[str] = ()) -> None:
    """Raise TypeError if one of *options* is not a keyword of *function*. *extra* names may be suggested too."""
    parameters = inspect.signature(function).parameters.values()
    keywords = [parameter.name for parameter in parameters if parameter.kind is parameter.KEYWORD_ONLY]
    for name in options:
        if name not in keywords:
            hint = suggest_name(name, [*extra, *keywords])
            raise TypeError(f"{function.__name__}() has no argument {name!r}; {hint}")
