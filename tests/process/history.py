"""Check that a history of transactions on registers is linearizable.

Each written value is unique, and most writes return the value that they
replace. So the versions of a key form chains, each of which starts at a blind
write. The checker collects the orderings that follow from those and from real
time, and looks for a cycle. A write that ran twice follows itself. The checker
does not search among the orders of chains that nothing constrains.
"""

import collections
import dataclasses
import graphlib
import itertools
import math


class Violation(Exception):
    pass


@dataclasses.dataclass(eq=False)
class Op:
    """A write whose outcome is unknown has no reads, and ends at infinity."""
    start: float
    end: float
    reads: dict
    writes: dict
    after: list = dataclasses.field(default_factory=list, repr=False)


def effective(ops):
    """Leave out the writes in doubt that nobody has seen."""
    seen = {version for op in ops for version in op.reads.items()}
    return [op for op in ops if op.end < math.inf or op.reads
            or not seen.isdisjoint(op.writes.items())]


def order_by_time(ops):
    """Return each node's predecessors. Times are nodes too."""
    times = sorted({time for op in ops for time in (op.start, op.end)})
    before = {time: set(times[at - 1:at]) for at, time in enumerate(times)}
    for op in ops:
        before[op] = {op.start, *op.after}
        before[op.end].add(op)
    return before


def order_by_versions(ops, before):
    """Return each key's chains: the first write, and the last version's ops."""
    writer = {version: op for op in ops for version in op.writes.items()}
    readers, successor = collections.defaultdict(set), {}
    for op in ops:
        for key, value in op.reads.items():
            if (key, value) not in writer:
                raise Violation(f"nobody wrote {value} to {key}: {op}")
            before[op].add(writer[key, value])
            if key not in op.writes:
                readers[key, value].add(op)
            elif successor.setdefault((key, value), op) is not op:
                raise Violation(f"{value} of {key} was replaced twice: {op}, "
                                f"{successor[key, value]}")
    for version, op in successor.items():
        before[op] |= readers[version]
    chains = collections.defaultdict(list)
    for (key, value), first in writer.items():
        if key not in first.reads:
            while (key, value) in successor:
                value = successor[key, value].writes[key]
            chains[key].append((first,
                                readers[key, value] | {writer[key, value]}))
    return chains


def find_ancestors(before, bits):
    """Return, for each node, the union of its ancestors' bits."""
    try:
        order = list(graphlib.TopologicalSorter(before).static_order())
    except graphlib.CycleError as error:
        cycle = [node for node in error.args[1][1:] if isinstance(node, Op)]
        raise Violation(f"a cycle of {len(cycle)}: {cycle[:20]}") from None
    ancestors = collections.defaultdict(int)
    for node in order:
        for other in before[node]:
            ancestors[node] |= ancestors[other] | bits.get(other, 0)
    return ancestors


def verify(ops):
    """Raise Violation if no serial order can explain the ops."""
    ops = effective(ops)
    before = order_by_time(ops)
    chains = order_by_versions(ops, before).values()
    firsts = {first for of_key in chains for first, _ in of_key}
    bits = {first: 1 << at for at, first in enumerate(firsts)}
    has_grown = True
    while has_grown:
        ancestors, has_grown = find_ancestors(before, bits), False
        for of_key in chains:
            # A chain that begins before another ends precedes all of it.
            for (first, last), (other, other_last) in \
                    itertools.permutations(of_key, 2):
                if not last <= before[other] and \
                        any(ancestors[op] & bits[first] for op in other_last):
                    before[other] |= last
                    has_grown = True
