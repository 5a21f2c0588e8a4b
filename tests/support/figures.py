"""Read texts and data back from matplotlib figures."""

from matplotlib.text import Text


def figure_texts(figure):
    """Return every text of *figure*, each on one line."""
    return [" ".join(text.get_text().split()) for text in figure.findobj(Text) if text.get_text()]


def plotted_lines(figure):
    return {line.get_label(): line for ax in figure.axes for line in ax.lines}


def plotted_bars(ax):
    """Return the (row, start, end) of the horizontal bars, by legend label."""
    boxes = {bars.get_label(): [path.get_extents() for path in bars.get_paths()] for bars in ax.collections}
    return {label: [(round(box.y1), box.x0, box.x1) for box in boxes[label]] for label in boxes}


def assert_fits(figure):
    """Check that nothing is cut off, and that the labels leave each panel some width."""
    figure.draw_without_rendering()
    drawn, page = figure.get_tightbbox(), figure.bbox_inches.padded(0.02)
    assert page.contains(*drawn.min)
    assert page.contains(*drawn.max)
    assert min(ax.get_position().width for ax in figure.axes) > 0.1
