"""Propose fixes for outages, reject unsafe ones, and word them. The package ``advice`` tries them.

Start with ``fixes``, which defines a fix and its options. ``chooser`` proposes them, next to the
entries of ``known_remedies``, and ``safety`` objects to some. A ``plan`` holds the patches of those that were
tried, and its ``outcomes``.

A fix is worded by ``changes``, and everything else by ``decisions``. ``drain_remedies`` handles PDBs
that block a drain, and ``recovery_actions`` ends an ongoing outage. Commands without root causes pass one of the
``causes`` to ``propose``, which applies the same checks.

This package decides:

- Which fix follows from a cause, without simulating? ``propose_fix`` in ``propose``.
- What lies behind a Pending pod, or one that is not Ready? ``scheduling`` and ``unready_pods``.
- Which steps leave no pod Pending? ``Unblocker`` in ``unblock``.
  It tries ``spread_settings`` first, and takes its nodes from the package ``buying``, with ``mix_trials``.
  ``replica_trials`` gives it the pods that do not exist yet.
- Does a workload get a second replica or a spread constraint? ``list_redundancy_fixes`` in ``redundancy``.
- Which of several PDBs stays with a pod, and what becomes of the others? ``overlapping_pdbs``.
- Is there evidence that a workload can run twice? ``needs_confirmation`` in ``second_replica``.
- Is a known remedy safe here, and does this version have its keys? ``remedy_finder``.
- Which remedy ends a root cause? ``RemedyChooser`` in ``chooser``. All remedies are members of ``remedy.Remedy``.
"""
