"""Extract test cases from a test's output, store them and summarise them."""

import re
from collections import Counter
from collections.abc import Iterator
from typing import NamedTuple
from xml.etree import ElementTree

CASE_LINE = re.compile(r"^case (passed|failed|skipped): (.+?)"
                       r"(?: \(([\d.]+) s\))?(?: \(CPU ([\d.]+) s\))?"
                       r"(?: # (.*))?$", re.M)
CRITERION_CPU = re.compile(r"^case cpu: (\S+) ([\d.]+)$", re.M)
# A case with such a reason belongs to a longer gate, and lacks nothing.
LATER_GATE = re.compile(r"needs (--ci|--full|--release|utils/test soak)$")
FAILED_CHECK = re.compile(r"^FAILED: (.{0,200})", re.M)
FAILED_CHECKS = re.compile(r"^\d+ passed, [1-9]\d* failed$", re.M)
SANITIZER_REPORT = re.compile(r"ERROR: \w*Sanitizer|WARNING: ThreadSanitizer"
                              r"|: runtime error: ")
EXIT_SKIPPED, EXIT_TIMEOUT = 77, 124
# A case that runs in several builds counts once, with the last of these.
PRECEDENCE = ("deferred", "skipped", "passed", "failed")
COSTLIEST_SHOWN = 10


class Case(NamedTuple):
    outcome: str
    name: str
    seconds: float = 0
    note: str = ""
    build: str = ""
    cpu: float = 0


def junit_cases(test, path, output):
    """Read the report of Criterion or pytest."""
    printed = dict(CRITERION_CPU.findall(output))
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
            cpu = printed.get(f"{suite.get('name')}/{case.get('name')}", 0)
            for value in case.iterfind("*/property[@name='cpu']"):
                cpu = value.get("value")
            yield Case(outcome, place + case.get("name", ""),
                       float(case.get("time", 0)), note, cpu=float(cpu))


def printed_cases(test: str, output: str) -> Iterator[Case]:
    """Read a script's report. A failed case notes its first failed check."""
    start = 0
    for line in CASE_LINE.finditer(output):
        outcome, name, took, cpu, note = line.groups("")
        check = FAILED_CHECK.search(output, start, line.start())
        if outcome == "failed" and check:
            note = check[1]
        yield Case(outcome, f"{test} {name}", float(took or 0), note,
                   cpu=float(cpu or 0))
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


def cases_of(test, status, output, junit, seconds, cpu):
    """Return a finished test's cases. One that reports none is one case."""
    cases = list(printed_cases(test, output))
    problem = problem_of(status, output)
    if junit.exists():
        try:
            explained = {(case.outcome, case.name) for case in cases}
            cases += [case for case in junit_cases(test, junit, output)
                      if (case.outcome, case.name) not in explained]
        except ElementTree.ParseError:
            problem = problem or "unreadable JUnit report"
    if problem:
        if problem == "sanitizer report" or not any(
                case.outcome == "failed" for case in cases):
            if check := FAILED_CHECK.search(output):
                problem += f": {check[1]}"
            cases.append(Case("failed", test, seconds, problem))
    elif status == EXIT_SKIPPED:
        reason = output.strip().rpartition("\n")[2]
        cases.append(Case("skipped", test, seconds, reason))
    elif not cases and not junit.exists():
        cases.append(Case("passed", test, seconds, cpu=round(cpu, 2)))
    return [case._replace(outcome="deferred")
            if case.outcome == "skipped" and LATER_GATE.match(case.note)
            else case for case in cases]


def append(path, cases):
    """Add tab-separated lines in one write, since runners share the file."""
    lines = ("\t".join(" ".join(str(field).split()) for field in case) + "\n"
             for case in cases)
    with open(path, "ab", buffering=0) as file:
        file.write("".join(lines).encode())


def load(path):
    with open(path, encoding="utf-8") as file:
        cases = [Case(*line.rstrip("\n").split("\t")) for line in file]
    return [case._replace(seconds=float(case.seconds), cpu=float(case.cpu))
            for case in cases]


def totals(cases):
    count = Counter(case.outcome for case in cases)
    return f"{count['passed']} passed, {count['failed']} failed"


def print_section(title, cases):
    if cases:
        print(f"\n{title}:")
    for case in cases:
        build = f" [{case.build}]" if case.build else ""
        note = f": {case.note}" if case.note else ""
        print(f"  {case.cpu:6.1f} s  {case.name}{build}{note}")


def summarise(cases, allows_skips=True):
    """Print the closing report and return the exit status."""
    ranked = sorted(cases, key=lambda case: PRECEDENCE.index(case.outcome))
    distinct = {case.name: case for case in ranked}.values()
    failed = [case for case in cases if case.outcome == "failed"]
    skipped = [case for case in distinct if case.outcome == "skipped"]
    if skipped and not allows_skips:
        return summarise(cases + [
            case._replace(outcome="failed", note=f"skipped: {case.note}")
            for case in skipped])
    costliest = sorted(cases, key=lambda case: -case.cpu)
    print_section("Most CPU", costliest[:COSTLIEST_SHOWN])
    print_section("Skipped", skipped)
    print_section("Failed", failed)
    if not cases:
        print("No test was selected.")
    if deferred := sum(case.outcome == "deferred" for case in distinct):
        print(f"\nLonger gates run {deferred} more cases of these tests.")
    print(f"\n{len(skipped)} skipped\n{totals(distinct)}")
    return 1 if failed or not cases else 0
