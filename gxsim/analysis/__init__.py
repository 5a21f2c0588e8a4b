"""Mechanisms that several commands share. They return tables and dataclasses, never text for the screen.

``inputs`` loads a Case, ``state`` builds the cluster at time zero, and ``runs`` simulates failures from it. ``outage``
finds the harm in a run, ``targets`` judges it, and ``remediation`` proposes fixes. ``edits`` applies a change, and
``advice`` tries the fixes with it. ``latency`` judges objectives on requests. ``fit`` decides whether pods fit,
``capacity`` how much more does, and ``buying`` which nodes to add. ``migration`` builds the files that replace a store.
``base`` turns harm and ``gaps`` into a verdict. Start with ``outage.failure_sweep``.
"""
