"""One risk, with its cause and its fix. Headlines, screens, pages and pull requests all read this record."""

from collections.abc import Collection, Hashable, Iterable, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from gxsim.analysis.base.fix_table import Fix
from gxsim.analysis.failures.targets.tiers import Tier
from gxsim.model.base.object_ref import ObjectRef
from gxsim.report.common.block import Block
from gxsim.report.text.formatting import listed, time_range
from gxsim.report.text.grid import Tone
from gxsim.util.sentences import Sentence, capitalise, join_sentences

if TYPE_CHECKING:  # the capacity commands do not load the simulator
    from gxsim.analysis.failures.outage.impact import Impact
    from gxsim.analysis.failures.outage.races import OrderShare
    from gxsim.analysis.failures.targets.applications import Application
    from gxsim.analysis.failures.targets.judge import Judgement
    from gxsim.analysis.failures.targets.mechanisms import Mechanism
    from gxsim.analysis.failures.targets.root_causes import RootCause
    from gxsim.analysis.failures.targets.stakes import Stake

MAX_TITLE_NAMES = 3
MAX_SUBJECTS_WIDTH = 80
ERROR_LEVEL = "error"
USERS_PREFIX = "users in "


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class Risk:
    """A harm to *subject*, which belongs to *application*.

    ``describe_record`` makes one. ``attach_fixes`` then adds their fixes, and merges those that are alike.

    Attributes
    ----------
    stake
        Decides the order, and whether the risk gets a block.
    name
        What the owner calls the subject: a workload with its namespace, "cluster DNS" or "users in asia".
    harm, downtimes_s
        Such as "down until repair"; or "down", with the times that complete it.
    trigger, shared_trigger
        The failure that sets it off, such as "if its node fails", and its plural if it has one. It is empty if the
        question names the failure, or if none is needed.
    failure
        The *trigger* in words that suit any subject, for the table of other risks.
    remark, shared_remark
        Follows either of them, and begins with its own punctuation. The second is there if the downtime is estimated,
        and does not say so.
    order_share
        How often the harm occurs, if that depends on the order in which pods are scheduled.
    why, breaks
        Whole sentences: the mechanism, and who else suffers (empty if nobody is known to).
    fixes, key
        Its rows of the result's table ``fixes``, and the subject by which they refer to it.
    place
        Where the fix is made.
    level
        The severity of a finding. The title marks an error.
    cause_key
        Equal for risks that have the same mechanism. With None, the risk is never merged.
    parts
        The risks that this one stands for, if it is merged. Its other fields then describe the first.
    keys, victims
        The names by which a fix or another risk refers to it, and those of the other workloads that it takes down.
    fallout
        Equal for risks that break the same things, apart from their names.
    owners
        Empty unless the reader has asked for them.
    mechanism, impacts, dependants, root_cause
        The records behind the texts, as far as there are any.
    """

    subject: ObjectRef
    application: Application
    stake: Stake
    name: str
    harm: str
    downtimes_s: tuple[float, ...] = ()
    trigger: str = ""
    shared_trigger: str = ""
    failure: str = ""
    remark: str = ""
    shared_remark: str | None = None
    order_share: OrderShare | None = None
    why: str
    breaks: str = ""
    fixes: tuple[Fix, ...] = ()
    key: str = ""
    place: str = ""
    level: str = ""
    cause_key: Hashable = None
    parts: tuple[Risk, ...] = field(default=(), repr=False)
    keys: frozenset[str] = frozenset()
    victims: frozenset[str] = frozenset()
    fallout: Hashable = field(default=frozenset(), repr=False)
    owners: tuple[str, ...] = ()
    mechanism: Mechanism | None = field(default=None, repr=False)
    impacts: tuple[Impact, ...] = field(default=(), repr=False)
    dependants: tuple[Judgement, ...] = field(default=(), repr=False)
    root_cause: RootCause | None = field(default=None, repr=False)

    @property
    def tier(self) -> Tier:
        return self.stake.tier

    @property
    def subjects(self) -> list[str]:
        """The names of all that it stands for."""
        return list(dict.fromkeys(risk.name for risk in self.parts or (self,)))

    @property
    def short_name(self) -> str:
        """The name without its namespace."""
        return self.name.removeprefix(f"{self.subject.namespace}/")

    @property
    def common_remark(self) -> str:
        """The remark by which risks are grouped, whether their downtimes are simulated or estimated."""
        return self.remark if self.shared_remark is None else self.shared_remark

    @property
    def outcome(self) -> str:
        """What happens, for how long and in which failure, such as "down for ~6m if its node fails"."""
        length = f"for {time_range(self.downtimes_s)}" if self.downtimes_s else ""
        share = describe_shares(self.order_shares)
        return join_sentences([join_sentences([self.harm, length, self.trigger]) + self.remark, share])

    @property
    def order_shares(self) -> list[OrderShare]:
        """The ``order_share`` of all that it stands for."""
        return [risk.order_share for risk in self.parts or (self,) if risk.order_share]

    @property
    def title(self) -> str:
        mark = "ERROR " if self.level == ERROR_LEVEL else ""
        subjects = _join_subjects(self.subjects)
        is_phrase = " " in self.name  # the name of an object has no space, and keeps its case
        return Sentence(mark, capitalise(subjects) if is_phrase else subjects, ": ", self.outcome)

    @property
    def tone(self) -> Tone:
        stake = self.stake
        is_severe = stake.is_error or stake.is_permanent or stake.loses_data or stake.tier is Tier.MISSED
        return "bad" if is_severe else "warn"

    @property
    def block(self) -> Block:
        """The risk as every output shows it."""
        return Block(
            title=self.title,
            why=self.why,
            breaks=self.breaks,
            fixes=self.fixes,
            place=self.place,
            owners=self.owners,
            tone=self.tone,
        )


def choose_remark(risks: Sequence[Risk]) -> str:
    """Return the remark for *risks* with one ``common_remark``. It says so if any downtime is estimated."""
    return next((risk for risk in risks if risk.shared_remark is not None), risks[0]).remark


def describe_shares(shares: Collection[OrderShare]) -> str:
    """Return a remark such as "(in 18 of 32 scheduling orders)", or "" if there is no share."""
    if not shares:
        return ""
    affected, orders = max(shares, key=lambda share: share.affected / share.orders)
    return f"(in {'up to ' if len(set(shares)) > 1 else ''}{affected} of {orders} scheduling orders)"


def _join_subjects(names: Sequence[str]) -> str:
    """Join *names* for a title. Several populations read "users in asia and emea"."""
    if all(name.startswith(USERS_PREFIX) for name in names):
        names = [names[0], *(name.removeprefix(USERS_PREFIX) for name in names[1:])]
    text = listed(names, MAX_TITLE_NAMES)
    if len(text) <= MAX_SUBJECTS_WIDTH:
        return text
    namespace, _, short_name = names[0].rpartition("/")
    if len(names) > 2 and all(name.endswith(f"/{short_name}") for name in names):
        others = [name.removesuffix(f"/{short_name}") for name in names[1:]]
        return f"{names[0]}, also in {listed(others, MAX_TITLE_NAMES)}"
    if all(name.startswith(f"{namespace}/") for name in names):
        text = listed([names[0], *(name.removeprefix(f"{namespace}/") for name in names[1:])], MAX_TITLE_NAMES)
    # Nothing else on the screen would name the other one of two.
    return text if len(text) <= MAX_SUBJECTS_WIDTH or len(names) == 2 else listed(names, 1)


def rank_risks(risks: Iterable[Risk]) -> list[Risk]:
    """Sort *risks* by their stake. Ties keep their order."""
    return sorted(risks, key=lambda risk: risk.stake.rank)


def split_risks(risks: Iterable[Risk]) -> list[Risk]:
    """Replace each merged one of *risks* by its parts."""
    return [part for risk in risks for part in risk.parts or (risk,)]
