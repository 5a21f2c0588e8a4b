"""Evaluate recording and alerting rules over a run. Start with ``manager``."""
