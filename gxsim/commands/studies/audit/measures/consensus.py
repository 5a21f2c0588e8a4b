"""Measures of healthy consensus groups: their quorum, fault tolerance and heartbeat."""

from gxsim.analysis.questions.scenario.quorum_tables import CONSENSUS_GROUPS, ConsensusGroupRow
from gxsim.commands.failures.quorum.quorum import quorum
from gxsim.commands.studies.audit.measure import Measurement, MeasureTopic, not_measured
from gxsim.commands.studies.audit.quantities import DURATION, NUMBER
from gxsim.commands.studies.audit.subject import AuditSubject
from gxsim.loader.files.fields import suggest_name
from gxsim.simulation.raft.profiles import PROFILES
from gxsim.util.units import human_duration

_WITHOUT_GROUPS = not_measured("The input has no consensus group.", lacking="the consensusGroups of a Model")
MEASURES = MeasureTopic()


def _group_rows(subject: AuditSubject) -> dict[str, ConsensusGroupRow]:
    return {row.group: row for row in CONSENSUS_GROUPS.read(quorum(subject.case).tables)}


def _group_row(subject: AuditSubject, name: str) -> ConsensusGroupRow:
    """Return the row of the group *name* in the table ``consensus_groups``. Raises ValueError."""
    groups = subject.cached(_group_rows)
    if name not in groups:
        problem = (
            f"no consensus group with members is named {name!r} (declare others under consensusGroups in the Model)"
        )
        raise ValueError(f"{problem}; {suggest_name(name, groups)}")
    return groups[name]


@MEASURES.declare("spare_nodes(GROUP)", NUMBER, "Node failures that it always tolerates", column="tolerates_nodes")
@MEASURES.declare(
    "spare_members(GROUP)", NUMBER, "Member failures that it always tolerates", column="tolerates_members"
)
@MEASURES.declare("majority(GROUP)", NUMBER, "Members needed for quorum", column="needed")
@MEASURES.declare("voters(GROUP)", NUMBER, "Members of the consensus group", column="members")
def _measure_column(subject: AuditSubject, name: str, *, column: str) -> Measurement:
    """Measure a *column* of the table ``consensus_groups`` for the group *name*."""
    if not subject.case.model.consensus_groups:
        return _WITHOUT_GROUPS
    row = _group_row(subject, name)
    members, nodes = max(row.tolerates_members, 0), max(row.tolerates_nodes, 0)
    evidence = f"Quorum is {row.needed} of {row.members} and {row.up} are up, so any {members} can fail"
    evidence += f"; {'only ' if nodes < members else ''}{nodes} of their {row.nodes} nodes can."
    return Measurement(value=getattr(row, column), evidence=evidence, command=subject.command("quorum"))


@MEASURES.declare("heartbeat(GROUP)", DURATION, "Time between two heartbeats of its leader")
def _measure_heartbeat(subject: AuditSubject, name: str) -> Measurement:
    """Measure the heartbeat interval of the group *name*. It is only an input, so the verdict is "depends"."""
    if not subject.case.model.consensus_groups:
        return _WITHOUT_GROUPS
    row = _group_row(subject, name)
    if row.heartbeat_s is None:
        return not_measured(f"The timers of {name} are unknown.", lacking="the consensusGroups of a Model")
    heartbeat_s, default_s = row.heartbeat_s, PROFILES[row.protocol].tick_s
    default_text = f"default of {row.protocol} is {human_duration(default_s)}."
    return Measurement(
        value=heartbeat_s,
        evidence=f"The Model sets {human_duration(heartbeat_s)}; the {default_text}"
        if heartbeat_s != default_s
        else f"The {default_text}",
        depends_on="the group's actual configuration",
        command=subject.command("quorum"),
    )
