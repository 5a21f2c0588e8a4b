"""The base class of results, verdicts, and the arguments that commands share. Start with ``result``.

``state`` builds the cluster at time zero, and ``runs`` simulates failures from it.

This package decides:

- What is the verdict? ``CommandResult`` in ``result``, from a result's harm and gaps.
- What is the application of a workload called? ``application_names``.
- Does a result rest on an assumed value? ``find_assumed_load`` in ``assumed_load``.
"""
