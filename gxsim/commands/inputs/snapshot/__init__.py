"""``gxsim snapshot``: save a running cluster through the user's kubectl.

Start with ``running_cluster``, which lists the objects. ``redact`` removes what could be a credential, with
``harmless_text`` and ``vocabulary``. ``anonymise`` replaces all names for sharing, ``same_answers`` saves what that
would hide, and ``snapshot_file`` writes the result.
"""
