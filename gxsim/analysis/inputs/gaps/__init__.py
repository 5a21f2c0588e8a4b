"""Find what is unread or unsimulated, and whether an answer rests on it. Start with ``gaps``.

This package decides:

- Does an answer rest on a gap? ``find_touched_gaps`` in ``gaps``.
- Which gaps does the user accept? ``accepted_gaps``.
- What should run pods, but is not simulated? ``unseen_workloads``, judged by ``analysis.failures.targets.unseen``.
"""
