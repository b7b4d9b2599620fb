"""The working directives of src/config/directives.h."""

import re
from collections import namedtuple

from harness import TOP

Row = namedtuple("Row", "name kind scope moment flags default least most "
                        "choices")
ROW = re.compile(r'^X\(\w+, "([^"]+)", (\w+), WORKS, (\w+), (\w+), ([^,]+), '
                 r'"([^"]*)", ([^,]+), ([^,]+), (\w+), \w+\)', re.M)


def read_rows():
    table = (TOP / "src/config/directives.h").read_text()
    sets = (TOP / "src/config/choices.h").read_text()
    choices = {name: re.findall(r'"([^"]+)"', words)
               for name, words in re.findall(r"X\((\w+), ([^)]+)\)", sets)}
    rows = [Row(*fields[:-1], choices.get(fields[-1]))
            for fields in ROW.findall(table)]
    assert len(rows) == table.count(", WORKS, ")
    return rows


ROWS = read_rows()
