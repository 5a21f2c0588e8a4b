"""Files that commands write: HTML pages, charts, JSON Schemas, and the starter files of ``gxsim init``.

Start with ``answer_page`` for pages and ``scaffold`` for ``gxsim init``.
"""
