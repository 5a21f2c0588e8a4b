"""Render results as text, HTML, JSON, CSV and SARIF. Start with ``common.answer`` and ``commands``."""
