"""The Scenario document: a cluster, its faults, the simulated duration and the expectations."""

from dataclasses import dataclass
from datetime import UTC, datetime

from gxsim.model.base.fields import check_fields, spec
from gxsim.model.spec.expectation import Expectation
from gxsim.model.spec.fault import Fault
from gxsim.util.units import parse_date, parse_time_of_day_s

DEFAULT_SEED = 1


@dataclass(frozen=True, slots=True, kw_only=True)
class Incident:
    """The real incident that a scenario reproduces. `gxsim run` prints it next to the simulated result."""

    happened: str = spec(doc="One-sentence summary of the real incident")
    differs: str = spec("", doc="One-sentence summary of how the simulation differs from it")
    source: str = spec("", doc="Location and date of the incident record")


@dataclass(frozen=True, slots=True, kw_only=True)
class Scenario:
    """A cluster, the faults to inject and the expected results. Paths are relative to the scenario file."""

    name: str = spec(doc="Name of the scenario", default="scenario")
    question: str = spec("", doc="Question that the scenario answers, in one sentence")
    incident: Incident | None = spec(None, doc="Real incident that the scenario reproduces")
    base: str = spec(
        "",
        doc="Scenario file or bundled name from which to inherit manifests, overlays, patches, model, placement "
        "and scheduler",
    )
    manifests: tuple[str, ...] = spec((), doc="Files and folders of Kubernetes manifests. Add more with ``-f``")
    overlays: tuple[str, ...] = spec((), doc="Additional manifests that this scenario enables")
    patches: tuple[str, ...] = spec(
        (),
        doc="Files and folders of strategic merge patches for objects, the Model and the Placement, applied in order. "
        "A list without a merge key is replaced, unless its first item is `{$patch: merge}`",
    )
    model: str = spec("", doc="Model file with the facts that manifests lack")
    placement: str = spec(
        "", doc="Placement file with the initial nodes of pods. By default the scheduler places every pod"
    )
    scheduler: str = spec("", doc="KubeSchedulerConfiguration file. Defaults to kube-scheduler's default profile")
    ties: str = spec(
        "name",
        doc="How the scheduler breaks ties between nodes. Defaults to name, or to random with a different ``--seed``",
        choices=("random", "name"),
    )
    data_plane: tuple[str, ...] = spec(
        (), doc="Data planes to simulate in addition to pods", choices=("traffic", "ledger")
    )
    replay: bool = spec(
        False,
        doc="Follow the usage series in the input, and let autoscalers remove nodes. The run starts at the first "
        "sample, and ends with the last unless a horizon is set",
    )
    horizon_s: float = spec(86400.0, doc="Simulated duration", gt=0)
    date: str = spec(
        "2026-01-01", doc="Start date, used by CronJobs. Defaults to the date of the snapshot, if any", check=parse_date
    )
    clock: str = spec(
        "00:00",
        doc="Start time of day in UTC. If no date is set either, defaults to the time of the snapshot",
        check=parse_time_of_day_s,
    )
    seed: int = spec(DEFAULT_SEED, doc="Seed for all random streams", ge=0)
    faults: tuple[Fault, ...] = spec((), doc="Faults to inject")
    expect: tuple[Expectation, ...] = spec(
        (),
        doc="Conditions that must hold, such as 'quorum(orderers) == kept'. To cite a record, use "
        "``{that: …, source: …}``",
    )

    def __post_init__(self) -> None:
        check_fields(self)

    @property
    def clock_s(self) -> int:
        """The start time in seconds since midnight."""
        return parse_time_of_day_s(self.clock)

    @property
    def began_unix_s(self) -> float:
        """The start time in Unix seconds."""
        start = parse_date(self.date)
        return datetime(start.year, start.month, start.day, tzinfo=UTC).timestamp() + self.clock_s
