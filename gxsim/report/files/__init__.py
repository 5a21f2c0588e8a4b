"""Files that commands write: their pages, charts, JSON Schemas, and the starter files of ``gxsim init``.

Start with ``audit_page`` for a page and ``scaffold`` for ``gxsim init``.
"""
