"""Offline HTML pages. Start with ``answer_page`` for the page of any answer and ``html`` for the page of a run."""
