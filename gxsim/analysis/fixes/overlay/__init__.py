"""Build the cluster that edited documents describe, and lay it over one that runs. Start with ``rebuild``.

``state_overlay`` turns a placed state into a snapshot. ``resource_edits`` does what an operator does when its resource
is edited, and ``deletions`` what the garbage collector does. The package ``edits`` rolls the result out.
"""
