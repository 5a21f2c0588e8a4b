"""Find the commands and options of gxsim that an answer suggests."""

import re
from functools import cache

import typer.main

from gxsim.cli import app
from gxsim.cli.help import ENTRIES
from gxsim.util.sentences import Command, list_parts

PLACEHOLDER = re.compile(r"\b[A-Z]{3,}\b|\bN\b")


@cache
def find_command(name):
    """Return the parser of the subcommand *name*."""
    group = typer.main.get_command(app)
    return group.get_command(group.make_context("gxsim", [], resilient_parsing=True), name)


@cache
def list_options(name):
    """Return the options of the subcommand *name*, each with whether it takes a value."""
    options = (option for option in find_command(name).params if option.param_type_name == "option")
    return {flag: not option.is_flag for option in options for flag in (*option.opts, *option.secondary_opts)}


@cache
def list_all_options():
    return {flag for name in ENTRIES for flag in list_options(name)}


def find_plain_commands(text):
    """Return the commands and options of gxsim that are in the plain parts of *text*."""
    plain = " ".join(part for part in list_parts(text) if isinstance(part, str))
    commands = re.findall(rf"\bgxsim (?:{'|'.join(ENTRIES)})(?![\w-])", plain)
    return commands + [flag for flag in re.findall(r"(?<![\w-])--?[a-z][a-z-]*", plain) if flag in list_all_options()]


def list_texts(outline):
    entries = (entry.text for block in outline.blocks for entry in block.list_entries(verbose=True))
    return [*(block.title for block in outline.blocks), *entries, *outline.foot.sentences]


def list_commands(outline):
    """Return the gxsim commands of *outline* that are complete, and not only named."""
    parts = [part for text in list_texts(outline) for part in list_parts(text) if isinstance(part, Command)]
    parts = [part for part in parts if part.arguments[1:] or part.options]
    parts = [part for part in parts if all(option.value or not takes_value(part, option) for option in part.options)]
    parts += [outline.foot.next_step.command] if outline.foot.next_step else []
    return [part for part in dict.fromkeys(parts) if part.program == "gxsim" and not PLACEHOLDER.search(str(part))]


def takes_value(command, option):
    return command.program == "gxsim" and list_options(command.arguments[0])[option.name]
