"""Try the fixes that ``remediation`` proposes, and give each finding the one that helps. ``edits`` applies them.

Start with ``try_fix``, the one trial behind every table ``fixes``. It takes a ``question`` and each finding with its
``candidate`` list, looks for harm with ``trial_checks``, and words the result with ``fix_sentences``.

For failures and drains, ``adviser`` proposes the candidates, ``risk_fixes`` groups the risks that share one, and
``failure_trials`` asks the question again. ``needs`` says what input would settle an undecided one.

A plan is the tried rows of ``fixes``. ``whole_plan`` joins them, adds their ``plan_nodes``, and checks them
against every failure with ``plan_harm``. ``plan_steps`` names and orders their steps, and ``patch_plan`` makes patches
of those that are safe to apply.

This package decides:

- Does a fix help, and is it safe with the others? ``try_fix``.
- How often may the default screen repeat a costly question? ``choose_budget`` in ``try_fix``.
- Which steps do the Pending pods of a run get? ``pending_fixes``, and ``plan_nodes`` for those of a trial.
- Which fixes get a patch? ``plan_fixes`` in ``patch_plan``.
"""
