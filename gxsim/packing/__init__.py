"""The best possible placement, as opposed to the scheduler's: bounds that prove it, and packings that reach them."""
