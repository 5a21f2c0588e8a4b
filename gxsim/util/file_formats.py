"""Versions of the files that gxsim writes and reads back."""

from msgspec import Struct

from gxsim.errors import ScenarioError
from gxsim.version import VERSION


class FileFormat(Struct, frozen=True):
    """A stored format. gxsim writes *version* and reads every version up to it."""

    name: str
    version: int

    def check(self, version: object, source: str) -> int:
        """Return the format *version* of the file *source*, or 1 if it is None.

        Raises ScenarioError if it is not an integer, or is newer than this gxsim can read.
        """
        if version is None:
            return 1
        if not isinstance(version, int):
            raise ScenarioError(source, f"expected an integer as the {self.name} format, got {version!r}")
        if version > self.version:
            problem = f"{self.name} format {version} was written by a newer gxsim"
            raise ScenarioError(source, f"{problem}; gxsim {VERSION} reads up to format {self.version}. Upgrade gxsim")
        return version


SNAPSHOT_FORMAT = FileFormat("snapshot", 2)
BENCH_HISTORY_FORMAT = FileFormat("bench history", 1)
OUTPUT_RECORD_FORMAT = FileFormat("output record", 1)
SWEEP_STORE_FORMAT = FileFormat("sweep store", 1)
