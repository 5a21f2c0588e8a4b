"""The dependency graph: what each object depends on, when it is down, and why.

Start with ``graph`` (the data structure), ``build`` (where edges come from) and ``health`` (the state of each object
during a run). ``outages`` defines an outage, and ``root_cause`` traces one back to its origin.

This package decides:

- Which object does telemetry name? ``NameMatcher`` in ``name_matcher``.
- Is a file an address book? ``find_address_books`` in ``observed``.
- Who uses a datastore whose address is in a Secret? ``infer_datastore_clients`` in ``inferred``.
- Which share of connections fails, and when? ``ConnectionErrors`` in ``connection_errors``.
- Which Services must a run recount? ``service_series`` in ``endpoints``.
- Which dead endpoints get connections? ``DeadEndpoints`` in ``dead_endpoints``.
- How long may a caller back off? ``CrashBackoffs`` in ``crash_backoff``.
- Can a group do without this member? ``find_redundant_members`` in ``group_members``.
- Which nodes serve a load balancer? ``find_eligible_nodes`` in ``load_balancers``.
- Could the cluster start from nothing? ``find_startup_cycles`` in ``startup_cycles``.
"""
