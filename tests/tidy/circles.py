"""Which C files of a folder use each other's functions, and whether they do so in a circle."""

import graphlib
import re

from source import c_functions

# A name, but not that of a member or a type. It may be called, or stand in a table of functions.
NAME = re.compile(r"(?<![\w.>])(?<!struct )(?<!enum )[a-z]\w*")


def public_functions(source):
    """The names of the functions that other files can call."""
    return [function.name for function in c_functions(source)
            if "static " not in source.code[function.first - 1]]


def uses_of(source, homes):
    """{path of another file: (line, function)}, with the first use of each file."""
    own = {function.name for function in c_functions(source)}
    uses = {}
    for number, line in enumerate(source.code, start=1):
        if line.startswith("#include"):
            continue
        for name in NAME.findall(line):
            if name in homes and name not in own:
                uses.setdefault(homes[name], (number, name))
    return uses


def find_circle(sources):
    """One circle as [(path, line, function of the next file)], from its first path on; or []."""
    homes = {name: source.path for source in sources for name in public_functions(source)}
    uses = {source.path: uses_of(source, homes) for source in sources}
    try:
        graphlib.TopologicalSorter(uses).prepare()
    except graphlib.CycleError as error:
        paths = error.args[1][::-1]
        steps = [(path, *uses[path][callee]) for path, callee in zip(paths, paths[1:])]
        first = steps.index(min(steps))
        return steps[first:] + steps[:first]
    return []
