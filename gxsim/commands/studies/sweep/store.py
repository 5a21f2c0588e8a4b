"""Store the finished runs of a study in SQLite. Only the coordinating process writes, one transaction per run."""

import sqlite3
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

from gxsim.errors import ScenarioError
from gxsim.util.atomic_write import check_folder, write_file
from gxsim.util.file_formats import SWEEP_STORE_FORMAT

FILE = "runs.sqlite"
BUSY_S = 60.0  # how long to wait for a reader's lock
_CREATE = "CREATE TABLE IF NOT EXISTS runs (key TEXT PRIMARY KEY, point TEXT, seed TEXT, outcome TEXT) WITHOUT ROWID"
_INSERT = "INSERT OR REPLACE INTO runs VALUES (?, ?, ?, ?)"


class RunStore:
    """The runs saved in *folder*, or in memory without one. Rows are never deleted. All methods raise ScenarioError."""

    def __init__(self, folder: Path | None):
        self.file = None if folder is None else folder / FILE
        if self.file:
            check_folder(self.file.parent, self.file)
            if self.file.is_symlink():
                raise ScenarioError(str(self.file), "is a symbolic link; a study writes only inside its own folder")
            self.file.parent.mkdir(parents=True, exist_ok=True)
        with self._translate_errors():
            self._database = sqlite3.connect(self.file or ":memory:", timeout=BUSY_S, isolation_level=None)
            try:
                self._prepare(self._database)
            except ScenarioError, sqlite3.DatabaseError:
                self.close()
                raise

    def _prepare(self, database: sqlite3.Connection) -> None:
        """Check the format version before writing anything, then create what is missing."""
        (version,) = database.execute("PRAGMA user_version").fetchone()
        if SWEEP_STORE_FORMAT.check(version, str(self.file)) < SWEEP_STORE_FORMAT.version:
            database.execute(f"PRAGMA user_version = {SWEEP_STORE_FORMAT.version}")
        database.execute(_CREATE)

    def outcome(self, key: str) -> str | None:
        """Return the stored outcome of the run *key* as JSON, or None if there is none."""
        with self._translate_errors():
            rows = self._database.execute("SELECT outcome FROM runs WHERE key = ?", (key,)).fetchall()
        return rows[0][0] if rows else None

    def add(self, key: str, outcome: str, *, point: str, seed: int) -> None:
        """Save a run. *point* and *seed* are only for people who inspect the file."""
        with self._translate_errors():
            self._database.execute(_INSERT, (key, point, str(seed), outcome))

    def finish(self) -> None:
        """Close the file and rewrite it in key order, so that its bytes do not depend on the order of the workers."""
        if self.file:
            with self._translate_errors(), closing(sqlite3.connect(":memory:")) as ordered:
                with ordered:
                    self._prepare(ordered)
                    ordered.executemany(_INSERT, self._database.execute("SELECT * FROM runs ORDER BY key"))
                self.close()
                write_file(self.file, [ordered.serialize()])

    def close(self) -> None:
        self._database.close()

    @contextmanager
    def _translate_errors(self) -> Iterator[None]:
        """Convert SQLite errors to ScenarioError."""
        try:
            yield
        except sqlite3.DatabaseError as error:
            problem = f"cannot save runs: {error}; give each study its own writable folder"
            raise ScenarioError(str(self.file), problem) from None
