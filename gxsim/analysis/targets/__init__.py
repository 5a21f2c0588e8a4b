"""Judge what a failure does to each application against a team's recovery targets. Start with ``judge``."""
