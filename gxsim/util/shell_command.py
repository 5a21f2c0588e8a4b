"""Build the gxsim command lines that reports suggest."""

from collections.abc import Mapping, Sequence

from gxsim.util.memory_files import find_memory_file


def command_words(words: Sequence[str], options: Mapping[str, Sequence[object] | None]) -> tuple[str, ...]:
    """Return ``gxsim``, *words*, and each of *options* once for each of its values."""
    command = ["gxsim", *filter(None, words)]
    for name, values in options.items():
        for value in values or ():
            if name == "-f" and (file := find_memory_file(value)):
                command += file.options
            elif value not in ("", None):
                command += [name, str(value)]
    return tuple(command)
