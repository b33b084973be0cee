"""Reports the records that the check of repeats has missed, if a program has asked for it."""
from __future__ import annotations

import warnings

from ._values import Unnoticed


class Uncompared:
    """The repeated records that count as committed without a comparison."""

    def __init__(self) -> None:
        self.count = 0
        self._reported_count = 0

    def warn(self) -> None:
        """Warn of those that the program has not heard of."""
        count, self._reported_count = self.count - self._reported_count, self.count
        if count > 0:
            warnings.warn(f"{count} repeated records count as committed, but could not be compared "
                          "with the log, because it is trimmed", Unnoticed)
