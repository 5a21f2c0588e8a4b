"""Read the free text that controllers and webhooks write into a status or an Event."""

lazy from gxsim.util.credentials import mask_text  # compiling its patterns would slow down every command


def read_message(message: object) -> str:
    """Return *message* without the credentials that it may quote, because answers repeat it."""
    return mask_text(str(message)) if message else ""
