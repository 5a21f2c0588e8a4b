"""Read the settings of a recorded etcd configuration from its name, such as ``e35_n5_hb100_pv``, or its summary."""

import re
from typing import Annotated

from msgspec import Meta, Struct

from gxsim.commands.studies.validate.conformance.base.record import Count, NotNegative

ELECTION_MS = {50: 300, 100: 1000, 500: 5000}  # by heartbeat interval


Members = Annotated[int, Meta(ge=1, le=99, description="a whole number from 1 to 99")]


class EtcdSettings(Struct, kw_only=True):
    """The settings that summaries and rows of trials have in common."""

    members: Members
    heartbeat_ms: Count
    election_ms: Count
    prevote: bool

    @property
    def election_ticks(self) -> int:
        return self.election_ms // self.heartbeat_ms


class RecordedEtcdConfig(EtcdSettings, kw_only=True):
    """The settings that a summary lists. ``label`` is the name of the configuration."""

    label: str
    oneway_ms: NotNegative = 0.0


def settings_from_name(name: str) -> RecordedEtcdConfig:
    """Parse the settings in a configuration's *name*, with etcd's defaults for the rest. See the recordings' README."""
    members, heartbeat = re.search(r"_n(\d+)", name), re.search(r"_hb(\d+)", name)
    heartbeat_ms = int(heartbeat[1]) if heartbeat else 100
    return RecordedEtcdConfig(
        label=name,
        members=int(members[1]) if members else 3,
        heartbeat_ms=heartbeat_ms,
        election_ms=ELECTION_MS.get(heartbeat_ms, 10 * heartbeat_ms),
        prevote="_pv" in name,
    )
