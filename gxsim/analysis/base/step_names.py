"""Name the steps of a plan after their changes, so that the table ``fixes`` can name them before there is a plan."""

import re
from collections.abc import Container, Sequence
from itertools import count

from gxsim.analysis.base.change import WITH, Change
from gxsim.analysis.base.stage import MigrationStage

QUOTA_LIMIT = re.compile(r"(?P<namespace>[^/:]+)/quota/(?P<name>[^/:]+):spec\.hard\[(?P<resource>.+)\]=(?P<amount>.+)")
MAX_NAME_LENGTH = 60  # a name is also that of a folder


def match_quota_limit(change: Change) -> re.Match[str] | None:
    """Return the parts of *change* if it sets a limit of a ResourceQuota."""
    return QUOTA_LIMIT.fullmatch(change.value) if change.option == "set" else None


def name_supply(change: Change) -> str:
    """Name the step that has *change* if that is a quota or a node, which fixes share. Otherwise return ""."""
    if limit := match_quota_limit(change):
        return _join_words(limit["namespace"], limit["name"], "quota")
    if change.option == WITH and change.value.startswith("node="):
        return _join_words("nodes-like", change.value.removeprefix("node="))
    return ""


def name_setting(change: Change) -> str:
    """Name the step that begins with *change*: its object, and then what it changes."""
    subject, _, argument = change.value.partition("=")
    if change.option == WITH:
        if subject == "remedy":
            subject, _, argument = argument.partition(":")
        return _join_words(argument, subject) if "/" in argument else _join_words(subject)
    if change.option == "set":
        target, _, path = subject.partition(":")
        namespace, *names = target.split("/")
        return _join_words("" if namespace == "node" else namespace, *names[-1:], path.rpartition(".")[2])
    if change.option == "scale":
        return _join_words(subject, "scale")
    return {"add_node": "add-nodes", "remove_node": "remove-nodes"}.get(change.option, change.option)


def list_setting_changes(changes: Sequence[Change], stages: Sequence[MigrationStage]) -> list[Change]:
    """Return those *changes* of a fix that are neither its quota and nodes, nor made by its *stages*."""
    migrations = {stage.part_of for stage in stages}
    return [change for change in changes if not (name_supply(change) or change in migrations)]


def find_free_name(name: str, taken: Container[str]) -> str:
    """Return *name*, with a number if another step has *taken* it."""
    candidates = (f"{name}-{number}" if number > 1 else name for number in count(1))
    return next(free for free in candidates if free not in taken)


class StepNamer:
    """Names the steps of one fix after another, as a plan with all of them would."""

    def __init__(self) -> None:
        self._names: dict[Change | MigrationStage, str] = {}
        self._taken: set[str] = set()

    def name_steps(self, changes: Sequence[Change], stages: Sequence[MigrationStage]) -> tuple[str, ...]:
        """Name the steps of the next fix, which has these *changes* and *stages*, in their order."""
        settings = list_setting_changes(changes, stages)
        shared = [self._names[change] for change in settings if change in self._names]
        if new := [change for change in settings if change not in self._names]:
            self._add_step(name_setting(new[0]), new)
        for stage in stages:
            if stage not in self._names:
                self._add_step(stage.name, [stage])
        supplies = filter(None, map(name_supply, changes))
        parts: list[Change | MigrationStage] = [*new, *stages]
        return tuple(dict.fromkeys([*supplies, *shared, *(self._names[part] for part in parts)]))

    def _add_step(self, name: str, parts: Sequence[Change | MigrationStage]) -> None:
        name = find_free_name(name, self._taken)
        self._taken.add(name)
        self._names |= dict.fromkeys(parts, name)


def _join_words(*words: str) -> str:
    name = re.sub(r"[^A-Za-z0-9]+", "-", "-".join(words))
    name = re.sub(r"^(.+)-\1(?=-)", r"\1", name)  # many objects repeat their namespace
    return name[:MAX_NAME_LENGTH].strip("-")
