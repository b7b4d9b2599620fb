"""Extract test cases from a test's output, store them and summarise them."""

import re
from collections import Counter
from collections.abc import Iterator
from typing import NamedTuple
from xml.etree import ElementTree

CASE_LINE = re.compile(r"^case (passed|failed|skipped): (.+?)"
                       r"(?: \(([\d.]+) s\))?(?: # (.*))?$", re.M)
FAILED_CHECK = re.compile(r"^FAILED: (.{0,200})", re.M)
FAILED_CHECKS = re.compile(r"^\d+ passed, [1-9]\d* failed$", re.M)
SANITIZER_REPORT = re.compile(r"ERROR: \w*Sanitizer|WARNING: ThreadSanitizer"
                              r"|: runtime error: ")
EXIT_SKIPPED, EXIT_TIMEOUT = 77, 124
# A case that runs in several builds counts once, with the last of these.
PRECEDENCE = ("skipped", "passed", "failed")
SLOWEST_SHOWN = 10


class Case(NamedTuple):
    outcome: str
    name: str
    seconds: float = 0
    note: str = ""
    build: str = ""


def junit_cases(test, path):
    """Read the report of Criterion or pytest."""
    for suite in ElementTree.parse(path).iter("testsuite"):
        for case in suite.iter("testcase"):
            outcome, note = "passed", ""
            for child in case:
                if child.tag in ("failure", "error"):
                    outcome, note = "failed", child.get("message", "")[:200]
                elif child.tag == "skipped":
                    outcome, note = "skipped", child.get("message", "")
            place = f"{test} {suite.get('name')}/"
            if suite.get("name") == "pytest":
                module = case.get("classname", "").rpartition(".")[2]
                place = f"system/{module}.py " if module else f"{test} "
            yield Case(outcome, place + case.get("name", ""),
                       float(case.get("time", 0)), note)


def printed_cases(test: str, output: str) -> Iterator[Case]:
    """Read a script's report. A failed case notes its first failed check."""
    start = 0
    for line in CASE_LINE.finditer(output):
        outcome, name, took, note = line.groups("")
        check = FAILED_CHECK.search(output, start, line.start())
        if outcome == "failed" and check:
            note = check[1]
        yield Case(outcome, f"{test} {name}", float(took or 0), note)
        start = line.end()


def problem_of(status, output):
    """Return why a test failed as a whole, or None."""
    if SANITIZER_REPORT.search(output):
        return "sanitizer report"
    if status == EXIT_TIMEOUT:
        return "timed out"
    if status not in (0, EXIT_SKIPPED):
        return f"exit status {status}"
    return "failed checks" if FAILED_CHECKS.search(output) else None


def cases_of(test, status, output, junit, seconds):
    """Return a finished test's cases. One that reports none is one case."""
    cases = list(printed_cases(test, output))
    problem = problem_of(status, output)
    if junit.exists():
        try:
            cases += junit_cases(test, junit)
        except ElementTree.ParseError:
            problem = problem or "unreadable JUnit report"
    if problem:
        if not any(case.outcome == "failed" for case in cases):
            if check := FAILED_CHECK.search(output):
                problem += f": {check[1]}"
            cases.append(Case("failed", test, seconds, problem))
    elif status == EXIT_SKIPPED:
        reason = output.strip().rpartition("\n")[2]
        cases.append(Case("skipped", test, seconds, reason))
    elif not cases and not junit.exists():
        cases.append(Case("passed", test, seconds))
    return cases


def append(path, cases):
    """Add tab-separated lines in one write, since runners share the file."""
    lines = ("\t".join(" ".join(str(field).split()) for field in case) + "\n"
             for case in cases)
    with open(path, "ab", buffering=0) as file:
        file.write("".join(lines).encode())


def load(path):
    with open(path, encoding="utf-8") as file:
        cases = [Case(*line.rstrip("\n").split("\t")) for line in file]
    return [case._replace(seconds=float(case.seconds)) for case in cases]


def totals(cases):
    count = Counter(case.outcome for case in cases)
    return f"{count['passed']} passed, {count['failed']} failed"


def print_section(title, cases):
    if cases:
        print(f"\n{title}:")
    for case in cases:
        build = f" [{case.build}]" if case.build else ""
        note = f": {case.note}" if case.note else ""
        print(f"  {case.seconds:6.1f} s  {case.name}{build}{note}")


def summarise(cases):
    """Print the closing report and return the exit status."""
    ranked = sorted(cases, key=lambda case: PRECEDENCE.index(case.outcome))
    distinct = {case.name: case for case in ranked}.values()
    failed = [case for case in cases if case.outcome == "failed"]
    skipped = [case for case in distinct if case.outcome == "skipped"]
    slowest = sorted(cases, key=lambda case: -case.seconds)
    print_section("Slowest", slowest[:SLOWEST_SHOWN])
    print_section("Skipped", skipped)
    print_section("Failed", failed)
    if not cases:
        print("No test was selected.")
    print(f"\n{len(skipped)} skipped\n{totals(distinct)}")
    return 1 if failed or not cases else 0
