"""The input of a notebook's cluster and the changes since, from which it is rebuilt or written as a command."""

import warnings
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from typing import Any

from gxsim.analysis.base.change import Change
from gxsim.analysis.failures.after.final_state import FinalState
from gxsim.analysis.fixes.edits.edits import CHANGE_ORDER, list_changes
from gxsim.analysis.fixes.edits.function_edits import EditedObjects
from gxsim.analysis.fixes.edits.plans import list_model_fields, sets_model
from gxsim.analysis.fixes.edits.revisions import Revision
from gxsim.analysis.inputs.case import resolve_case
from gxsim.errors import ScenarioError
from gxsim.loader.case import Case
from gxsim.loader.files.bundled_files import FileBundle, read_bundled, use_bundle
from gxsim.loader.files.in_memory import InMemoryInputs
from gxsim.loader.load_options import LoadOptions
from gxsim.loader.reading import ParsedInput, read_paths, with_more_paths
from gxsim.loader.render.options import RenderOptions, use_render_options
from gxsim.model.k8s.scheduler_policy import Policy
from gxsim.util import progress
from gxsim.util.gc_tuning import collector_paused
from gxsim.util.memory_files import MemoryFile, mounted
from gxsim.util.shell_command import command_words
lazy from gxsim.commands.inputs.snapshot.kubectl import Connection
lazy from gxsim.commands.inputs.snapshot.live import live_snapshot
lazy from gxsim.loader.usage.prometheus_client import query_usage, without_credentials


@dataclass(frozen=True, slots=True)
class RecipeStep:
    """One method call that changed the cluster.

    *python* is the call as source code, and *changes* are the equivalent options. A ``final_state`` is what a
    simulation has left after these. It is restored, and never simulated again. Likewise, ``edited`` has the results of
    a function. *files* keeps what the changes read.
    """

    python: str
    changes: tuple[Change, ...]
    final_state: FinalState | None = None
    edited: EditedObjects | None = None
    files: FileBundle = field(default_factory=dict, repr=False, compare=False)

    @classmethod
    def of_changes(cls, changes: Mapping[str, Any]) -> RecipeStep | None:
        """Return the call of ``Cluster.change`` that makes *changes*, or None if there are none."""
        listed, values = list_changes(changes), dict[str, list[str]]()
        for change in listed:
            values.setdefault(change.option, []).append(change.value)
        python = f".change({', '.join(f'{option}={texts!r}' for option, texts in values.items())})"
        return cls(python, tuple(listed)) if listed else None

    @property
    def cluster_changes(self) -> list[Change]:
        """The changes that are rolled out. Assignments to the Model are made while loading instead."""
        return [change for change in self.changes if not sets_model(change)]


class LiveCluster:
    """A snapshot in memory, and the *arguments* of ``gxsim.cluster`` that took it."""

    def __init__(self, context: str, kubeconfig: str, namespace: str):
        self.namespace = namespace
        self.arguments = {"live": True, "context": context, "kubeconfig": kubeconfig, "namespace": namespace}
        connection = Connection(context=context, kubeconfig=Path(kubeconfig).expanduser() if kubeconfig else None)
        self.file = live_snapshot(connection, lambda line: warnings.warn(line, stacklevel=2), namespace)


class Prometheus:
    """The usage of the last period *since*, queried once from the server at *address*."""

    def __init__(self, address: str, since: str | float, selector: str):
        self.arguments = {
            "prometheus": without_credentials(str(address)),
            "since": since,
            "prometheus_selector": selector,
        }
        self.input = query_usage(address, since, selector)


@dataclass(frozen=True, slots=True, kw_only=True)
class ClusterRecipe:
    """How a cluster was built: the arguments of ``load``, and the changes made since (*steps*).

    The *inputs* apply on top of a *live* cluster. *in_memory* has the inputs that were given as dicts or DataFrames.
    *files* keeps what the first ``load`` read, so that later edits of the files do not enter the cluster.
    """

    inputs: tuple[str, ...] | Case
    in_memory: tuple[MemoryFile, ...] = ()
    live: LiveCluster | None = None
    prometheus: Prometheus | None = None
    loading: LoadOptions = field(default_factory=LoadOptions)
    rendering: RenderOptions = field(default_factory=RenderOptions)
    steps: tuple[RecipeStep, ...] = ()
    files: FileBundle = field(default_factory=dict, repr=False, compare=False)

    def load(self, *more_files: str) -> Revision:
        """Load the cluster, adding *more_files*, and repeat the recorded changes.

        Raise ScenarioError for invalid input.
        """
        if isinstance(self.inputs, Case) and more_files:
            raise ScenarioError(more_files[0], "cannot be added to a Case; pass the files to gxsim.cluster")
        model_fields = tuple(text for step in self.steps for text in self.list_model_fields(step))
        if isinstance(self.inputs, Case) and model_fields:
            raise ScenarioError(model_fields[0], "cannot be set in a Case; pass the files to gxsim.cluster")
        snapshots = [self.live.file] if self.live else []
        with (
            mounted(*snapshots, *self.in_memory),
            use_render_options(**self.rendering._replace(model_fields=model_fields)._asdict()),
            use_bundle(dict(self.files) if more_files else self.files, has_disk=True),
        ):
            inputs = self.inputs if isinstance(self.inputs, Case) else self._read(self.inputs, more_files)
            case = resolve_case(inputs, self.loading, allow_unrendered=True)
        revision = Revision.first(case, strict=self.loading.strict)
        for step in self.steps:
            revision = self.apply(revision, step)
        return revision

    @collector_paused()
    def _read(self, inputs: Sequence[str], more_files: Sequence[str]) -> ParsedInput:
        snapshots = [self.live.file.name] if self.live else []
        usage = [self.prometheus.input] if self.prometheus else []
        with progress.step(progress.LOAD):
            reading = read_bundled(
                "input", Path(), partial(read_paths, [*snapshots, *inputs, *usage], self.loading.variables)
            )
            return with_more_paths(reading, more_files) if more_files else reading

    def apply(self, revision: Revision, step: RecipeStep) -> Revision:
        """Roll out the change *step* on the cluster *revision*, and return the result.

        Raise ScenarioError if it is invalid.
        """
        with mounted(*self.in_memory), use_bundle(step.files, has_disk=True):
            revision = revision.apply_changes(step.cluster_changes, self.loading.variables)
        if step.edited:
            revision = step.edited.apply_to(revision)
        if step.final_state is None:
            return revision
        return Revision.first(step.final_state.restore(revision.checked_case), strict=self.loading.strict)

    def list_model_fields(self, step: RecipeStep) -> list[str]:
        """Return the assignments to the Model that *step* or its Plans make. They take effect while loading."""
        with mounted(*self.in_memory), use_bundle(step.files, has_disk=True):
            return list_model_fields(step.changes)

    def with_inputs(self, inputs: Any) -> tuple[ClusterRecipe, Any]:
        """Return a copy with the dicts among *inputs* as files in memory, and *inputs* with their names."""
        memory = InMemoryInputs(self.in_memory)
        paths = memory.to_paths(inputs)
        return replace(self, in_memory=memory.files), paths

    def with_step(self, step: RecipeStep) -> ClusterRecipe:
        """Return a copy that records *step* as the latest change to the cluster."""
        return replace(self, steps=(*self.steps, step))

    @property
    def python(self) -> str:
        """The Python expression that builds this cluster."""
        keywords: dict[str, Any] = {
            **(self.live.arguments if self.live else {}),
            **self.loading.keywords,
            **self.rendering.arguments,
            **(self.prometheus.arguments if self.prometheus else {}),
        }
        inputs = ["case"] if isinstance(self.inputs, Case) else [*map(repr, self.inputs)]
        arguments = [*inputs, *(f"{name}={value!r}" for name, value in keywords.items() if value)]
        return "".join([f"gxsim.cluster({', '.join(arguments)})", *(step.python for step in self.steps)])

    def command(self, *words: str) -> tuple[str, ...]:
        """Return the gxsim command line that starts with *words* and reads this cluster.

        The result is empty if no command does: for a Case, a Policy, input in memory, usage from a server, a snapshot
        of one namespace, the end of a simulation, an edit by a function, or changes in another order than the CLI
        applies them.
        """
        if isinstance(self.loading.scheduler, Policy) or any(step.final_state or step.edited for step in self.steps):
            return ()
        order = [CHANGE_ORDER.index(change.option) for step in self.steps for change in step.cluster_changes]
        is_partial = self.live is not None and bool(self.live.namespace)
        if isinstance(self.inputs, Case) or self.in_memory or self.prometheus or is_partial or order != sorted(order):
            return ()
        options: dict[str, Sequence[object]] = {
            "-f": self.inputs,
            **self.loading.flags,
            **self.rendering.flags,
        }
        for change in (change for step in self.steps for change in step.changes):
            options[change.flag] = [*options.get(change.flag, ()), change.value]
        command = command_words([*words, *(self.live.file.options if self.live else ())], options)
        return (*command, "--strict") if self.loading.strict else command
