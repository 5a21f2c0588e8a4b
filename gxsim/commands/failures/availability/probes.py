"""Model when failing probes take a workload down.

A probe fails some time after the dependency that it checks. Where a simulated failure contradicts the dependency
graph, the simulation wins.
"""

from collections import defaultdict
from collections.abc import Sequence

import numpy as np

from gxsim.commands.failures.availability.components import PartFailure
from gxsim.commands.failures.availability.effects import MAX_DISTINCT_OUTAGES, BasicEvents
from gxsim.commands.failures.availability.fault_tree.system import FALSE
from gxsim.commands.failures.availability.recoveries import ObservedRecovery
from gxsim.commands.failures.availability.timers import ClusterTimers
from gxsim.simulation.dependencies.graph import Dependency, Vertex
from gxsim.util.grouping import group_by

MIN_CONFIRMING_FRACTION = 0.9  # a run confirms the graph if it shows this fraction of the predicted downtime; chosen
PROBE_JITTER_S = 15.0  # run-to-run variation from probe timing; chosen


class ProbeEffects:
    """Adjusts gates for probe timing. ``parts`` collects, by workload, the parts that can fail its probes."""

    def __init__(
        self,
        events: BasicEvents,
        timers: ClusterTimers,
        failures: Sequence[PartFailure],
        recoveries: Sequence[ObservedRecovery],
    ):
        self.events, self.timers, self.failures, self.recoveries = events, timers, failures, recoveries
        self.parts = defaultdict[Vertex, set[int]](set)

    def delay(self, dependency: Dependency, gate: int) -> int:
        """Return a copy of *gate* whose events begin later, by the time that the probe on *dependency* takes to fail.

        *gate* is true while the target of the dependency is down.
        """
        events, delay_s = self.events, self.timers.probe_delay_s(dependency)

        def delay_event(event: int) -> int:
            effect = events.effects[event]._replace(from_s=events.effects[event].from_s + delay_s)
            last_s = min(effect.until_s, self.failures[effect.part].part.repair_s[1] + effect.after_repair_s)
            return events.event(effect) if effect.from_s < last_s else FALSE

        return events.formula.copy_gate(events.formula, gate, delay_event) if delay_s else gate

    def endpoints_frozen_gate(self, control_plane_down: int) -> int:
        """Return the gate that is true while Service endpoints are not updated.

        That is while the gate *control_plane_down* is true, extended by ``PROBE_JITTER_S`` after the repair.
        """
        events = self.events

        def extend_event(event: int) -> int:
            effect = events.effects[event]
            return events.event(effect._replace(after_repair_s=effect.after_repair_s + PROBE_JITTER_S))

        return events.formula.copy_gate(events.formula, control_plane_down, extend_event)

    def drop_unconfirmed(self, workload: Vertex, gate: int) -> int:
        """Remove from *gate* the probe failures that the simulation did not confirm, and return the new gate.

        *gate* predicts, from the dependency graph, when failing probes take *workload* down. A part is removed if its
        simulated failure took *workload* down for less time than predicted, so that only the observed downtime counts
        for it. All parts that *gate* depends on are also recorded in ``parts``.
        """
        effects, refuted = self.events.below(gate), set[int]()
        events_by_part = group_by(effects, lambda event: effects[event].part)
        self.parts[workload].update(events_by_part)
        for part, events in events_by_part.items():
            repair_s, gaps = self.failures[part].duration_s, self.recoveries[part].vertices.get(workload, ())
            observed_s = sum(max(min(gap.to_s, repair_s) - gap.from_s, 0.0) for gap in gaps)
            if gaps:
                observed_s += PROBE_JITTER_S
            # Crash-looping pods serve between restarts.
            min_fraction = MIN_CONFIRMING_FRACTION if len(gaps) <= MAX_DISTINCT_OUTAGES else 1.0
            if observed_s < min_fraction * self._predicted_down_s(gate, events, repair_s):
                refuted.update(events)
        return self.events.formula.without_events(gate, refuted)

    def _predicted_down_s(self, gate: int, events: list[int], repair_s: float) -> float:
        """Return how long the *events* of one part make *gate* true before the repair at *repair_s*."""
        effects = self.events.effects
        spans_s = np.array([(effects[event].from_s, effects[event].until_s) for event in events]).clip(max=repair_s)
        times_s = np.unique(spans_s)
        holding = np.zeros((len(effects), len(times_s) - 1), bool)
        holding[events] = (spans_s[:, :1] <= times_s[:-1]) & (times_s[:-1] < spans_s[:, 1:])
        return float(self.events.formula.evaluate([gate], holding)[0] @ np.diff(times_s))
