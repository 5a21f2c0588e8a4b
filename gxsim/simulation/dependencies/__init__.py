"""The dependency graph: what each object depends on, when it is down, and why.

Start with ``graph`` (the data structure), ``build`` (where edges come from) and ``health`` (the state of each object
during a run). ``outages`` defines an outage, and ``root_cause`` traces one back to its origin.
"""
