"""The rules of ``gxsim diff``, one module per subject.

Start with ``workload``, whose WorkloadChange most rules use. ``rollout`` and ``failures`` have the rules that simulate.

This package decides:

- Which failures may a change worsen? ``ChangeScope`` in ``failure_domains``, with the proof for targets in
  ``edit_reach``.
- Can a change affect a request path? ``can_affect_paths`` in ``latency``.
- Does a hook get what it needs in time? ``hook_findings`` in ``hooks``.
- Is a rollout worse than before? ``RolloutClass`` in ``rollout``.
"""
