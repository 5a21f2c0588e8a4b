"""The changed clusters that the explorer's controls stand for, and their cached answers."""

import shlex
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cached_property, lru_cache
from typing import Any, NamedTuple
from weakref import WeakValueDictionary

from gxsim.analysis.base.arguments import name_nodes
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.races import in_one_order
from gxsim.analysis.fit.placement.place import Placed
from gxsim.analysis.fit.utilisation.meter import has_load, has_requests
from gxsim.commands.capacity.headroom.fullness import FullnessMeter
from gxsim.errors import ScenarioError
from gxsim.loader.node_pools.node_sets import find_nodes
from gxsim.notebook.explorer_needs import NEEDS_GROWTH, NEEDS_REQUESTS, NEEDS_USAGE
from gxsim.notebook.pictures import nodes_image
from gxsim.notebook.reply import Reply
from gxsim.report.capacity.names import join_nodes
from gxsim.report.common.answer import Answer
from gxsim.simulation.storage.plan import has_storage_growth
lazy from gxsim import Cluster

MAX_CACHED = 16  # changed clusters, and answers
MAX_FAILURE_LENGTH = 40
Changes = tuple[tuple[Any, ...], ...]  # each is the name of a method of the cluster, followed by its arguments


class Settings(NamedTuple):
    """The values of the controls."""

    replicas: tuple[tuple[str, int], ...]
    growth_percent: int
    load: float
    extra_nodes: int
    like: str
    failed_nodes: tuple[str, ...]  # also pools and zones
    workload_growth: str  # as for ``--growth`` of headroom; empty for none
    monthly_growth: str  # as for ``--growth`` of forecast; empty until the user asks for a plan

    @property
    def changes(self) -> Changes:
        """The changes to the cluster, in the order in which a command applies them."""
        changes: list[tuple[Any, ...]] = []
        if self.extra_nodes:
            changes.append(("add_nodes", f"like={self.like}", self.extra_nodes))
        changes += [("scale", name, count) for name, count in self.replicas]
        if self.growth_percent:
            changes.append(("grow", f"{self.growth_percent}%"))
        if self.load != 1:
            changes.append(("load", self.load))
        return tuple(changes)


class ExplorerQuestion(NamedTuple):
    """A ``command`` about the cluster after ``changes``, with its ``growth``."""

    command: str
    changes: Changes
    targets: tuple[str, ...] = ()
    growth: str = ""
    has_sweep: bool = False  # of the load, for ``paths``


type Verdicts = dict[ExplorerQuestion, Answer]


class Variants:
    """Changes *cluster* and answers questions about it. A change is rolled out only when an answer needs it."""

    def __init__(self, cluster: Cluster):
        self._first = cluster
        self.get_cluster = lru_cache(MAX_CACHED)(self._change)
        # For a page that differs only in its headline
        self.draw_nodes = lru_cache(1)(lambda reply: nodes_image(reply.answer))
        self.get_meter = lru_cache(MAX_CACHED)(self._build_meter)
        self._get_reply = lru_cache(MAX_CACHED)(self._ask)
        self._get_loss_draft = lru_cache(MAX_CACHED)(self._lose_in_one_order)
        self._answered = WeakValueDictionary[ExplorerQuestion, Reply[Any]]()  # those that ``_get_reply`` still holds
        self.verdicts: Verdicts = {}  # These are small, and the worker shares them.
        self._open_questions: list[ExplorerQuestion] | None = None  # None unless drafting

    @contextmanager
    def drafting(self) -> Iterator[list[ExplorerQuestion]]:
        """Compute only what a picture needs within the block, and yield the list of the questions that stay open."""
        self._open_questions = []
        try:
            yield self._open_questions
        finally:
            self._open_questions = None

    def ask(self, question: ExplorerQuestion) -> Reply[Any]:
        """Answer *question*. A draft simulates a failure in only one order of pods."""
        if self._open_questions is None or question.command != "lose" or question in self._answered:
            reply = self._answered[question] = self._get_reply(question)
            return reply
        draft, is_final = self._get_loss_draft(question)
        if is_final:
            self.verdicts[question] = _summarise(draft)
        else:
            self._open_questions.append(question)
        return draft

    def find_verdict(self, question: ExplorerQuestion) -> Answer | None:
        """Return the verdict and the headline of *question*. A draft gets None if that takes a simulation."""
        if question not in self.verdicts:
            is_quick = question.command == "place" or question in self._answered
            if self._open_questions is not None and not is_quick:
                self._open_questions.append(question)
                return None
            try:
                self.verdicts[question] = _summarise(self.ask(question))
            except ScenarioError as error:  # The other views can still be shown.
                self.verdicts[question] = Answer(verdict=Verdict.UNKNOWN, headline=str(error), document=dict)
        return self.verdicts[question]

    @property
    def is_draft(self) -> bool:
        """True if a question has been left open."""
        return bool(self._open_questions)

    def get_placed(self, changes: Changes) -> Placed:
        placed: Placed = self.ask(ExplorerQuestion("place", changes)).answer
        return placed

    @cached_property
    def missing_inputs(self) -> dict[str, str]:
        """Each view that lacks its input, and ``load`` if that control does, with a sentence on what to add."""
        placed, missing = self.get_placed(()), dict[str, str]()
        model = placed.case.model
        if not has_load(model, placed.state):
            missing["load"] = NEEDS_USAGE
        if not has_requests(model):
            missing["latency"] = NEEDS_REQUESTS
        if not has_storage_growth(placed.state, model):
            missing["storage"] = NEEDS_GROWTH
        return missing

    @cached_property
    def has_hpas(self) -> bool:
        return bool(self._first.case.cluster.autoscalers)

    def select_simulated(self, settings: Settings) -> Settings:
        """Return the settings to simulate. Without HPAs, load moves no pod, so one run serves every load."""
        return settings if self.has_hpas else settings._replace(load=1.0)

    def list_failed_nodes(self, settings: Settings) -> tuple[str, ...]:
        """Return the names of the nodes that fail, with those of the chosen pools and zones."""
        return tuple(name_nodes(self.get_cluster(settings.changes).case, settings.failed_nodes))

    def name_failure(self, settings: Settings) -> str:
        """Name what fails as it was chosen, so a pool or a zone is not named by its nodes."""
        cluster = self.get_cluster(settings.changes).case.cluster
        return join_nodes([find_nodes(cluster, text).label for text in settings.failed_nodes], MAX_FAILURE_LENGTH)

    def format_python(self, question: ExplorerQuestion) -> str:
        arguments = "load_sweep=True" if question.has_sweep else ", ".join(map(repr, question.targets))
        if question.growth:
            arguments = f"growth={question.growth!r}"
        return f"{self.get_cluster(question.changes)._source.python}.{question.command}({arguments})"

    def format_command(self, question: ExplorerQuestion) -> str:
        """Return the command line that asks *question*, or an empty string if none can."""
        arguments = ("--sweep",) if question.has_sweep else question.targets
        if question.growth:
            arguments = ("--growth", question.growth)
        return shlex.join(self.get_cluster(question.changes)._source.command(question.command, *arguments))

    def _change(self, changes: Changes) -> Cluster:
        if not changes:
            return self._first
        method, *arguments = changes[-1]
        changed: Cluster = getattr(self.get_cluster(changes[:-1]), method)(*arguments)
        return changed

    def _build_meter(self, changes: Changes, growth: str) -> FullnessMeter:
        return FullnessMeter(self.get_placed(changes), growth)

    def _lose_in_one_order(self, question: ExplorerQuestion) -> tuple[Reply[Any], bool]:
        """Return the answer to *question*, and True if no other order can change it."""
        cluster = self.get_cluster(question.changes)
        _ = cluster.case  # The cluster keeps the rollout of its changes, which must therefore be complete.
        with in_one_order() as skipped:
            reply = cluster.lose(question.targets, advise=False)  # It remembers no question that has a tuple.
        return reply, not skipped

    def _ask(self, question: ExplorerQuestion) -> Reply[Any]:
        cluster = self.get_cluster(question.changes)
        match question.command:
            case "lose":
                return cluster.lose(*question.targets, advise=False)
            case "paths":
                return cluster.paths(load_sweep=question.has_sweep, advise=False)
            case "headroom":
                return cluster.headroom(growth=question.growth or ())
            case "forecast":
                return cluster.forecast(growth=question.growth or None)
        return cluster.place()


def _summarise(reply: Reply[Any]) -> Answer:
    """Return the verdict and the headline of *reply*, without trying its fixes. Only an UNKNOWN keeps a block."""
    # What settles an UNKNOWN is among the fixes.
    is_unknown = reply.verdict is Verdict.UNKNOWN
    report = reply._report if is_unknown else reply._findings or reply._report
    blocks = report.blocks[:1] if is_unknown else ()
    return Answer(verdict=report.verdict, status=report.status, headline=report.headline, blocks=blocks, document=dict)
