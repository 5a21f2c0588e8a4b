"""Answer "do these pods fit?", now and after a failure, with the scheduler but without the simulation's clock.

Start with ``checker``. It takes the failures from ``sampling`` and their pods from ``displaced_pods``, and returns the
records of ``outcomes``. Only it uses the ``engines``. ``orders`` repeats a failure in other orders of pods, and
``placer`` changes a state in place. Whether the pods could fit in any arrangement is a question for ``packing``.

``placement`` is ``gxsim place``, with the checks that other commands share. ``buying`` chooses the nodes to add until
the pods fit, and ``utilisation`` measures whether they carry their load.

The checker does not consider admission, the retry limits of Jobs or the health of the control plane. For PDBs, see
``analysis.base.state.pdb_eviction``.

This package decides:

- Does a pod get a replacement, and would more nodes help it? ``rescheduling_blocker`` and ``is_pinned_to_nodes`` in
  ``displaced_pods``.
- Which failures does a capacity check try? ``choose_node_sets`` and ``enumerate_failures`` in ``sampling``.
- Does a bound, a trial or a rescheduling give the answer? ``FitChecker`` in ``checker``.
- Do the pods also fit in other orders? ``OrderTrial`` in ``orders``.
"""
