"""Read growth.table, whose header describes its format."""

import re
from pathlib import Path

TEXT = Path(__file__).with_name("growth.table").read_text()
ROWS = [line for line in TEXT.splitlines() if line and line[0] != "#"]


def split(row: str) -> tuple[str, str]:
    """Return a row's setup, which may be empty, and its measured commands."""
    setup, _, measured = row.rpartition(" | ")
    return setup, measured


def measured_names() -> set[str]:
    """Return each command as GET, and with its next word as OBJECT|FREQ."""
    return {"|".join(command.split()[:count]) for row in ROWS
            for command in split(row)[1].split(" ; ") for count in (1, 2)}


def excused_names() -> set[str]:
    """Return the commands that are listed below a reason."""
    lists = re.findall(r"^# Not run, because [^:]+:\n((?:#   .+\n)+)", TEXT,
                       re.MULTILINE)
    return set("".join(lists).split()) - {"#"}
