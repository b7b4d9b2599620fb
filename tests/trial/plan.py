"""Choose combinations of values so that all pairs are covered in turn."""

import itertools
import random


def pairs_of(choice):
    return set(itertools.combinations(sorted(choice.items()), 2))


def covering(dimensions, dice):
    """Yield choices until any two values of two dimensions have met."""
    missing = {((a, x), (b, y))
               for a, b in itertools.combinations(sorted(dimensions), 2)
               for x in dimensions[a] for y in dimensions[b]}
    while missing:
        choice = dict(dice.choice(sorted(missing)))
        rest = [name for name in dimensions if name not in choice]
        for name in dice.sample(rest, len(rest)):
            choice[name] = max(dimensions[name], key=lambda value: (
                len(pairs_of({**choice, name: value}) & missing),
                dice.random()))
        missing -= pairs_of(choice)
        yield {name: choice[name] for name in dimensions}


def choices(dimensions, seed):
    """Yield one covering after another, for ever."""
    dice = random.Random(seed)
    while True:
        yield from covering(dimensions, dice)
