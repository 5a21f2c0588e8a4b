"""Sphinx settings for the manual."""

from gxsim import __version__

project = "gxsim"
release = __version__
extensions = ["myst_parser"]
exclude_patterns = ["_build"]
myst_heading_anchors = 3
highlight_language = "text"
html_theme = "furo"
html_static_path = ["_static"]
html_css_files = ["wide.css"]
html_title = f"gxsim {release}"
html_show_copyright = False
