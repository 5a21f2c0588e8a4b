"""A Raft log without payloads, run-length encoded by term."""

from dataclasses import dataclass

TermRun = tuple[int, int]  # a term, and the index of its last entry


@dataclass(frozen=True, slots=True)
class RaftLog:
    """The entries 1 to ``last_index``. Terms never decrease, so ``runs`` gives the term of every entry."""

    runs: tuple[TermRun, ...] = ()

    @property
    def last_index(self) -> int:
        return self.runs[-1][1] if self.runs else 0

    @property
    def last_term(self) -> int:
        return self.runs[-1][0] if self.runs else 0

    def term_at(self, index: int) -> int:
        """Return the term of entry *index*; 0 for index 0, and -1 beyond the end of the log."""
        if index == 0:
            return 0
        entry_term = -1
        for term, end in reversed(self.runs):
            if end < index:
                break
            entry_term = term
        return entry_term

    def append(self, term: int, count: int) -> RaftLog:
        """Return a log with *count* more entries of *term*."""
        runs = self.runs[:-1] if self.last_term == term and self.runs else self.runs
        return RaftLog((*runs, (term, self.last_index + count)))

    def after(self, index: int) -> tuple[TermRun, ...]:
        """Return the entries after *index* for an append message, as one (term, last index) pair per term."""
        return tuple([run for run in self.runs if run[1] > index])

    def spliced(self, index: int, runs: tuple[TermRun, ...]) -> RaftLog:
        """Return a log with new entries placed after the existing entry *index*, dropping conflicting entries.

        *runs* gives the new entries as one (term, last index) pair per term.
        """
        if not runs or self.term_at(runs[-1][1]) == runs[-1][0]:
            return self  # the same term at the same index means equal logs up to there
        if len(runs) == 1 and self.runs and self.runs[-1] == (runs[0][0], index):
            return RaftLog(self.runs[:-1] + runs)  # the last run continues, which is the usual case
        prefix = [(term, min(end, index)) for term, end in self.runs]
        ends = {term: end for term, end in prefix if end > 0 and self.term_at(end) == term}
        ends.update(runs)
        return RaftLog(tuple(sorted(ends.items())))

    def find_conflict_by_term(self, index: int, term: int) -> int:
        """Return the highest index up to *index* whose term is at most *term*, where two logs may still agree."""
        for position in range(len(self.runs) - 1, -1, -1):
            run_term, end = self.runs[position]
            start = self.runs[position - 1][1] + 1 if position else 1
            if run_term <= term and start <= index:
                return min(end, index)
        return 0

    def is_up_to_date(self, term: int, index: int) -> bool:
        """Return True if a log that ends at (*term*, *index*) is at least as up to date as this one."""
        return (term, index) >= (self.last_term, self.last_index)
