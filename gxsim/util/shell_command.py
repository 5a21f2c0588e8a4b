"""Build the gxsim command lines that reports suggest or repeat. Reports are shared, so they hold no credentials."""

import re
from collections.abc import Mapping, Sequence
from itertools import pairwise

from gxsim.errors import ScenarioError
from gxsim.util.memory_files import find_memory_file
lazy from gxsim.util.credentials import REDACTED, is_amount, mask_text, suggests_credential

_FREE_TEXT_FIELDS = frozenset({"env", "args", "command", "annotations", "httpHeaders", "data", "stringData"})
_CONTAINER_NAME = re.compile(r"(?<=[cC]ontainers)\[[^]]*\]")  # A container called auth is no credential.
_KEY_IN_VALUE = re.compile(r"""(\w+)["']?\s*:""")
_OWN_ANNOTATION = "annotations[gxsim/"
# Such as prod. A password that a person chooses has at least 8 characters (NIST SP 800-63B, section 5.1.1.1).
_SHORT_WORD = re.compile(r"[a-z]{1,7}")


class InputFromOptions(str):
    """The name of an input that stands among the files, but is selected by the command-line ``options``."""

    options: tuple[str, ...] = ()


def command_words(words: Sequence[str], options: Mapping[str, Sequence[object] | None]) -> tuple[str, ...]:
    """Build the argument list of a gxsim command: ``gxsim``, *words*, and each of *options* once per value.

    Empty words and values are dropped. A ``-f`` value that is not a file on disk is replaced by its own options.
    The value True stands for a switch.
    """
    command = ["gxsim", *filter(None, words)]
    for name, values in options.items():
        for value in values or ():
            if name == "-f" and (file := find_memory_file(value)):
                command += file.options
            elif isinstance(value, InputFromOptions):
                command += value.options
            elif value is True:
                command.append(name)
            elif value not in ("", None):
                command += [name, mask_option(name, str(value))]
    return tuple(command)


def mask_command_line(words: Sequence[str]) -> list[str]:
    """Apply ``mask_option`` to each value in *words*, written as ``--option value`` or as ``--option=value``."""
    masked = []
    for previous, word in pairwise(["", *words]):
        option, equals, value = word.partition("=")
        is_joined = bool(equals) and option.startswith("--")
        masked.append(f"{option}={mask_option(option, value)}" if is_joined else mask_option(previous, word))
    return masked


def mask_option(option: str, value: str) -> str:
    """Return the *value* of *option* without anything that could be a credential. Every echo of an option uses this."""
    if option not in ("--set", "--set-var"):
        return mask_text(value) if "://" in value else value
    target, equals, text = value.partition("=")
    if text in ("", "true", "false") or _OWN_ANNOTATION in target:
        return value
    names = re.findall(r"[\w-]+", _CONTAINER_NAME.sub("", target.partition(":")[2] or target))
    is_free_text = option == "--set-var" or not _FREE_TEXT_FIELDS.isdisjoint([*names, *_KEY_IN_VALUE.findall(text)])
    is_harmless = not is_free_text or is_amount(text) or _SHORT_WORD.fullmatch(text)
    return target + equals + (mask_text(text) if is_harmless and not any(map(suggests_credential, names)) else REDACTED)


def check_not_masked(option: str, value: str) -> None:
    """Raise ScenarioError if the *value* of *option* was copied from an echo, and still has its placeholder.

    Taken as a value, it would describe another cluster than the one that the user asked about.
    """
    if re.search(rf"{REDACTED}\b", value):
        problem = f"gxsim left this value out of the command that it printed; replace {REDACTED} with the real value"
        raise ScenarioError(f"{option} {mask_option(option, value)}", problem)
