"""Spell the commands and options that an answer advises as Python, because a notebook has no command line.

Only gxsim's own change, and only if the signature of a cluster's method has them. Those of kubectl stay as they are.
"""

import inspect
import sys
from collections.abc import Sequence
from contextlib import AbstractContextManager
from functools import cache, partial

from gxsim.report.html import use_spelling
from gxsim.util.sentences import Code, Command, Option, Part
lazy import gxsim

# The options whose keyword is not their name with underscores.
KEYWORDS = {
    "-l": "selector",
    "-n": "namespace",
    "--for": "duration_s",
    "--node-shape": "node_shapes",
    "--set-var": "variables",
    "--shape": "shapes",
    "--sweep": "load_sweep",
    "--timeout": "timeout_s",
    "--with": "changes",
}
# The options that are methods which return a changed cluster.
CHANGES = {"--add-node": "add_nodes", "--remove-node": "remove", "--apply": "apply", "--set": "set"}
NOT_COMMANDS = frozenset(
    ("add_nodes", "apply", "capacity", "change", "edit", "explore", "grow", "load", "plot", "remove", "scale", "set")
)
COMMANDS_WITH_TARGETS = ("drain", "explain", "lose")
VARIABLE = "cluster"
DETAILS = "the collapsed part below"


def advising_in_python(variable: str = VARIABLE) -> AbstractContextManager[None]:
    """Spell the commands and options as calls of the cluster *variable* in all HTML that is built within the block."""
    return use_spelling(partial(spell_as_python, variable=variable))


def find_variable(cluster: object) -> str:
    """Return the name under which the notebook holds *cluster*. IPython's own begin with an underscore."""
    variables = vars(sys.modules["__main__"]).items()
    return next((name for name, value in variables if value is cluster and not name.startswith("_")), VARIABLE)


def spell_as_python(part: Part, variable: str = VARIABLE) -> Part:
    """Return ``gxsim drain a --surge 1`` as ``cluster.drain("a", surge=1)``, and so on. Other parts stay."""
    if isinstance(part, Option) and (part.name == "-v" or part.words == ("-o", "wide")):
        return DETAILS
    python = ""
    if isinstance(part, Option):
        python = _spell_option(part, variable)
    elif isinstance(part, Command) and part.program == "gxsim" and part.arguments:
        python = _spell_command(part.arguments[0].replace("-", "_"), part.arguments[1:], part.options, variable)
    return Code(python) if python else part


def _spell_command(name: str, targets: Sequence[str], options: Sequence[Option], variable: str) -> str:
    """Return the call of the method *name*, or "" if it lacks one of the *options*."""
    if name in NOT_COMMANDS or name not in _list_methods() or (targets and name not in COMMANDS_WITH_TARGETS):
        return ""
    folder = next((option.value for option in options if option.name == "--out"), None)
    if name == "lose" and folder:
        call = _spell_command(name, targets, [option for option in options if option.name != "--out"], variable)
        return call and f"gxsim.write({call}.answer, {_quote(folder)})"
    parameters = _list_methods()[name].parameters
    receiver, values = variable, dict[str, list[str | None]]()
    for option in options:
        if option.name in CHANGES and option.value and _find_keyword(option.name) not in parameters:
            receiver += f".{CHANGES[option.name]}({_spell_value(option.value)})"
        elif option.name != "-f":  # the cluster is loaded already
            values.setdefault(option.name, []).append(option.value)
    keywords = [_spell_keyword(flag, given) for flag, given in values.items()]
    if not all(keywords):
        return ""
    return f"{receiver}.{name}({', '.join([*map(_quote, targets), *keywords])})"


def _spell_option(option: Option, variable: str) -> str:
    flag, value = option.name, option.value
    if flag == "-f":
        return f"gxsim.cluster(…, {_spell_value(value)})" if value else "gxsim.cluster(…)"
    if flag == "--table" and value:
        return f".{value}"
    if flag in CHANGES and value and "@" not in value:  # only forecast takes a date
        return f"{variable}.{CHANGES[flag]}({_spell_value(value)})"
    if keyword := _spell_keyword(flag, [value]):
        return keyword
    if _find_keyword(flag) in inspect.signature(gxsim.cluster).parameters:
        return f"gxsim.cluster(…, {_find_keyword(flag)}={_spell_value(value) if value else '…'})"
    return ""


def _spell_keyword(flag: str, values: list[str | None]) -> str:
    """Return the keyword argument for *flag* and its *values*, or "" if no method has one."""
    keyword = _find_keyword(flag.replace("--no-", "--"))
    parameters = [method.parameters[keyword] for method in _list_methods().values() if keyword in method.parameters]
    if not parameters:
        return ""
    given = [_spell_value(value) for value in values if value]
    if given:
        return f"{keyword}={given[0]}" if len(given) == 1 else f"{keyword}=[{', '.join(given)}]"
    is_switch = str(parameters[0].annotation).startswith("bool")
    return f"{keyword}={not flag.startswith('--no-')}" if is_switch else f"{keyword}=…"


def _find_keyword(flag: str) -> str:
    return KEYWORDS.get(flag, flag.removeprefix("--").replace("-", "_"))


def _spell_value(value: str) -> str:
    is_literal = value.isdecimal() or (value.isalpha() and value.isupper())
    return value if is_literal else _quote(value)


def _quote(text: str) -> str:
    return repr(text) if '"' in text or "\\" in text else f'"{text}"'


@cache
def _list_methods() -> dict[str, inspect.Signature]:
    methods = inspect.getmembers(gxsim.Cluster, inspect.isfunction)
    return {name: inspect.signature(method) for name, method in methods if not name.startswith("_")}
