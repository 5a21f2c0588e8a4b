"""Load the input of a command into a Case, and summarize it. Start with ``case``.

``gaps`` finds what is unread or unsimulated. ``connectivity`` and ``rbac`` evaluate the input's policies.

This package decides:

- Which other errors does an invalid document have? ``input_errors``.
"""
