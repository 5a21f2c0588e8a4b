"""Format downtime to the two digits that failure rates support."""


def format_downtime(minutes: float) -> str:
    """Round a downtime to two digits: ``~42h``, ``~1.5h``, ``~13m``, ``<1s``."""
    if minutes <= 0:
        return "none"
    if minutes * 60 < 1:
        return "<1s"
    if minutes < 1:
        amount, unit = minutes * 60, "s"
    elif minutes < 60:
        amount, unit = minutes, "m"
    else:
        amount, unit = minutes / 60, "h"
    return f"~{float(f'{amount:.2g}'):g}{unit}"
