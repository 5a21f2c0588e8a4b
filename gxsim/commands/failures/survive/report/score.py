"""The score of ``gxsim survive``: its tables and its badge."""

from collections.abc import Iterator

from gxsim.analysis.failures.outage.ingress_paths import describe_blocked_ingress
from gxsim.commands.failures.survive.score import Score, ScoreRow, ServiceScoreRow, format_score
from gxsim.report.text.formatting import listed
from gxsim.report.text.grid import Cell, Grid
from gxsim.report.text.table_drawing import draw_table

MAX_NAMES = 4
BADGE_LABEL = "gxsim score"
LETTER_PX, PADDING_PX = 7, 6
GREY, BLUE, RED = "#555", "#0969da", "#cf222e"  # no colour scale, because scores grow with cluster size


def score_notes(score: Score) -> list[str]:
    """Say why there is no score, or what it leaves out."""
    notes = []
    if score.closed:
        notes.append(f"The score ignores that {describe_blocked_ingress(score.closed)}.")
    if score.why_none:
        notes.append(f"No score: {score.why_none}{'; use --score' if score.is_too_large else ''}.")
    if score.not_judged:
        notes.append(f"Not scored, for lack of long-running pods: {listed(score.not_judged, MAX_NAMES)}.")
    return notes


def score_grids(score: Score) -> Iterator[Grid]:
    """Yield the score by kind of failure and by Service."""
    scores = ("score_percent", lambda row: format_score(row.score_percent)), ("at_worst_percent", _format_at_worst)
    legend = "The share of one-hour failures that a Service survives; it grows with cluster size."
    yield draw_table(score.total, "Score", "failure_kind", "failures", "outages", *scores, legend=legend)
    yield draw_table(score.services, "Score by Service", "service", *scores, ("stopped_by", _stopped_by))


def _format_at_worst(row: ScoreRow | ServiceScoreRow) -> str:
    return "–" if row.at_worst_percent == row.score_percent else format_score(row.at_worst_percent)


def _stopped_by(service: ServiceScoreRow) -> Cell:
    """Name the failures that take down *service*."""
    if service.fails_anyway:
        return Cell("down without any failure", "bad")
    return Cell(listed(service.stopped_by, MAX_NAMES) if service.stopped_by else "–")


def badge_svg(score: Score) -> str:
    """Draw *score* as a self-contained SVG badge. It is red if Services are down without any failure."""
    down = sum(service.fails_anyway for service in score.services.records())
    if score.percent is None:
        value, colour = "unknown", GREY
    elif down:
        value, colour = f"{format_score(score.percent)}, {down} down", RED
    else:
        value, colour = format_score(score.percent), BLUE
    parts, left = [], 0
    for text, fill in ((BADGE_LABEL, GREY), (value, colour)):
        width = LETTER_PX * len(text) + 2 * PADDING_PX
        parts.append(f'<rect x="{left}" width="{width}" height="20" fill="{fill}"/>')
        parts.append(f'<text x="{left + width / 2:g}" y="14" fill="#fff">{text}</text>')
        left += width
    return (
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{left}" height="20" role="img" text-anchor="middle" '
        f'font-family="Verdana,DejaVu Sans,sans-serif" font-size="11"><title>{BADGE_LABEL}: {value}</title>'
        f"{''.join(parts)}</svg>\n"
    )
