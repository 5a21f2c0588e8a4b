"""Caveats, fixes and JSON output that all reports share. Start with ``answer``, which every command builds."""
