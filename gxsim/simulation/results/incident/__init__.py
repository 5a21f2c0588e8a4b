"""The incident timeline: a chronological account of a run. Start with ``timeline``."""
