"""Errors that suggest the nearest name for a misspelled attribute or keyword."""

import inspect
from collections.abc import Callable, Iterable
from functools import wraps

from gxsim.errors import Argument, BriefTraceback, ScenarioError
from gxsim.loader.files.fields import suggest_name

LOADING_KEYWORDS = ("node_shapes", "scheduler", "variables", "strict")  # gxsim.cluster takes these instead


class UnknownAttributeError(BriefTraceback, AttributeError):
    """A cluster or an answer has no such attribute."""


class ArgumentTypeError(BriefTraceback, TypeError):
    """A method of a cluster does not take these arguments."""


def attribute_error(owner: str, name: str, attributes: Iterable[str]) -> AttributeError:
    """Return the error for the attribute *name*, which *owner* lacks."""
    public = [attribute for attribute in attributes if not attribute.startswith("_")]
    hint = "" if name.startswith("_") else f"; {suggest_name(name, public)}"
    return UnknownAttributeError(f"{owner} has no attribute {name!r}{hint}")


def checks_keywords[**P, R](method: Callable[P, R]) -> Callable[P, R]:
    """Make the errors of *method* for an unknown keyword say what to write instead."""

    @wraps(method)
    def checked_method(*args: P.args, **kwargs: P.kwargs) -> R:
        parameters = inspect.signature(method).parameters
        keywords = [name for name, entry in parameters.items() if entry.kind != entry.VAR_POSITIONAL and name != "self"]
        for name in [name for name in kwargs if name not in keywords]:
            if name in parameters:
                raise ArgumentTypeError(f"{method.__name__}() takes its {name} as positional arguments")
            if name not in LOADING_KEYWORDS:
                raise ArgumentTypeError(f"{method.__name__}() has no argument {name!r}; {suggest_name(name, keywords)}")
            if kwargs.pop(name):
                raise ScenarioError(Argument(name), "applies when the cluster is loaded; pass it to gxsim.cluster")
        return method(*args, **kwargs)

    return checked_method
