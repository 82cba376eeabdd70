#!/usr/bin/env python3
"""No log line has a field twice. Checks the named JSON logs, or else the source."""

import json
import pathlib
import re
import sys

ROOT = pathlib.Path(__file__).resolve().parents[3]
OF_THE_LOGGER = ["ts", "level", "event", "truncated", "lines_dropped"]
FIELD = re.compile(r'LOGGER_(?:TEXT|NUMBER|FLAG)\(\s*"([^"]+)"')


def check(names, where):
    """Ends the program if a name occurs twice."""
    twice = sorted({name for name in names if names.count(name) > 1})
    if twice:
        sys.exit(f"{where}: more than one field {', '.join(twice)}")


def check_source():
    """A statement has the fields of at most one line."""
    seen = 0
    for path in [*ROOT.glob("node/**/*.c"), *ROOT.glob("gateway/**/*.c")]:
        if path.name != "logger.c":
            text = re.sub(r'"(?:[^"\\\n]|\\.)*"', lambda m: m[0].replace(";", ""), path.read_text())
            for statement in text.split(";"):
                names = FIELD.findall(statement)
                seen += len(names)
                check(OF_THE_LOGGER + names, path)
    assert seen > 100, "the search has missed the fields"


def check_log(path):
    """Lines that are put together at run time show only here."""
    for line in pathlib.Path(path).read_text(encoding="utf-8").splitlines():
        check([name for name, _ in json.loads(line, object_pairs_hook=list)], line)


for log in sys.argv[1:]:
    check_log(log)
if len(sys.argv) == 1:
    check_source()
