"""Propose a fix, try the files that it would write, and join the fixes into a plan. Start with ``advice.try_fix``.

``remediation`` proposes, and ``migration`` builds the files that replace a store. ``edits`` applies a fix as it does
any change by the user, with ``overlay`` for changed documents. ``advice`` tries the result, and makes the plan.
"""
