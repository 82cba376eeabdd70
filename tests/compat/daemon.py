#!/usr/bin/env python3
"""lockstepd accepts every released setting and flag, and ends with the released exit codes.

usage: daemon.py [PROGRAMS]

Each released lockstepd lists its settings and their bounds. PROGRAMS must accept each of them, in a
file, in the environment and as a flag, and must show the same value. The default is the build
directory. The options of the other programs are compared here, too.
"""

import os
import re
import shutil
import signal
import socket
import subprocess
import sys

import cluster
import release

BASE = {"node-id": "1", "cluster": "compat", "data-dir": "/nowhere/compat"}
# For settings whose table row names no value.
EXAMPLES = {
    "node-id": ("7", "9223372036854775807"), "cluster": ("a.B_c-1", "18446744073709551615"),
    "data-dir": ("/var/lib/other",), "listen": ("[::1]:7400", "localhost:0"),
    "peer-listen": ("0.0.0.0:7500",),
    "peers": ("1=127.0.0.1:1/127.0.0.1:2,2=[::1]:3/host:4", "1=h:1/h:2, 2=h:3/h:4"),
    "administrators": ("dns:admin", "uri:spiffe://example.org/a, dns:b dns:c"),
    "http-listen": ("127.0.0.1:7480", "[::1]:0"), "audit-file": ("/var/log/lockstep/audit.log",),
}


def run(programs, *flags, **environment):
    """Run lockstepd to its end."""
    clean = {name: value for name, value in os.environ.items() if not name.startswith("LOCKSTEPD_")}
    return subprocess.run([f"{programs}/bin/lockstepd", *flags], env={**clean, **environment},
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, check=False)


def in_effect(programs, flags, **environment):
    """The settings that --check-config shows, or None if it rejects one."""
    result = run(programs, *flags, "--check-config", **environment)
    if result.returncode != 0:
        return None
    section, found = "", {}
    for line in re.sub(r"\n +", " ", result.stdout).splitlines():  # a list has a line for each part
        if line.startswith("["):
            section = line
        elif line and not line.startswith("#"):
            name, value = line.split(" = ", 1)
            found[section, name] = value
    return found


def table(programs, what):
    """The cells of the rows that --print shows."""
    lines = run(programs, f"--print={what}").stdout.splitlines()[2:]
    return [[cell.strip().strip("`") for cell in line.strip("|").split("|")] for line in lines]


def values_of(name, default, allowed):
    """The default, the bounds or names, and the examples."""
    values = {default} - {"none"} | set(EXAMPLES.get(name, ()))
    if re.fullmatch(r"\d\w* to \d\w*", allowed):
        values |= set(allowed.split(" to "))
    elif re.fullmatch(r"\w+(, \w+)* or \w+", allowed):
        values |= set(re.split(", | or ", allowed))
    return sorted(values)


def flags_of(settings):
    """The settings as flags."""
    return [f"--{name}={value}" for name, value in settings.items()]


def compare_tls(compare, released, directory):
    """These settings need files, and only go together."""
    with cluster.Cluster(directory) as nodes:
        nodes.use_tls(programs=released)
        for mode in "accept", "require":
            flags = nodes.nodes[0].command(released, tls=mode)[1:]
            cluster.check(in_effect(released, flags), f"the release rejects {flags}")
            compare(f"tls = {mode}", flags)


def check_settings(released, programs, directory):
    """Whatever the released program accepts is accepted, with the same effect."""
    compared = 0

    def compare(what, flags, **environment):
        nonlocal compared
        expected = in_effect(released, flags, **environment)
        if expected is None:
            return  # the value does not go with the other settings
        compared += 1
        shown = in_effect(programs, flags, **environment)
        cluster.check(shown is not None, f"{what} is no longer accepted")
        for (section, name), value in expected.items():
            cluster.check(shown.get((section, name)) == value,
                          f"with {what}, {section} {name} is {shown.get((section, name))}; "
                          f"it was {value}")

    rows = table(released, "table")
    defaults = {name: default for name, _, default, _, _ in rows if default != "none"}
    for name, _, default, allowed, _ in rows:
        for value in values_of(name, default, allowed):
            compare(f"{name} = {value}", flags_of({**BASE, name: value}))
    cluster.check(compared > 2 * len(rows), f"only {compared} values were compared")

    variables = {f"LOCKSTEPD_{name.upper().replace('-', '_')}": value
                 for name, value in {**BASE, **defaults}.items()}
    compare("all environment variables", [], **variables)
    sample = run(released, "--print=sample").stdout
    config = f"{directory}/lockstepd.conf"
    with open(config, "w", encoding="utf-8") as file:
        file.write(re.sub(r"^#([a-z-]+ = )", r"\1", sample, flags=re.MULTILINE))
    compare("the released sample file", [f"--config={config}"])
    compare("LOCKSTEPD_CONFIG", [], LOCKSTEPD_CONFIG=config)
    compare("--dev", ["--dev"])
    if "tls" in defaults:
        compare_tls(compare, released, directory)
    print(f"{compared} values of {len(rows)} settings")


def check_prints(released, programs):
    """What needs no settings."""
    for flag in ("--help", "--version", "--print=sample", "--print=table", "--print=exits"):
        result = run(programs, flag)
        cluster.check(result.returncode == 0 and result.stdout, f"lockstepd {flag} prints nothing")
    codes = {row[0]: row[1:3] for row in table(programs, "exits")}
    for code, *rest in table(released, "exits"):
        cluster.check(codes.get(code) == rest[:2], f"exit code {code} was {rest[0]}")


def check_options(released, programs):
    """Each program and subcommand still knows the long options that its help listed."""
    def said(home, *words):
        return subprocess.run([f"{home}/bin/{words[0]}", *words[1:]], stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, check=False).stdout

    commands = [[name] for name in os.listdir(f"{released}/bin")]
    names = re.findall(r"^  ([a-z][a-z-]+)(?: [^ ].*)?$", said(released, "lockstep", "--help"),
                       re.MULTILINE)
    cluster.check(len(names) > 10, f"the subcommands are {names}")
    for command in commands + [["lockstep", name] for name in sorted(set(names))]:
        listed, now = (set(re.findall(r"^ +(?:-., )?(--[a-z-]+)", said(home, *command, "--help"),
                                      re.MULTILINE)) for home in (released, programs))
        cluster.check("--help" in listed, f"{command} lists no options")
        for option in listed - now:  # it may have become a hidden name of another one
            cluster.check("unrecognized" not in said(programs, *command, option, "--help"),
                          f"{' '.join(command)} no longer knows {option}")


def check_exit(programs, code, flags, what):
    """lockstepd ends by itself with this code."""
    result = run(programs, *flags)
    cluster.check(result.returncode == code,
                  f"exit code {result.returncode} instead of {code} of {what}: {result.stderr}")


def check_exits(programs, directory):
    """The exit codes that a user can cause without a broken disk."""
    with cluster.Cluster(directory, 1) as nodes, socket.socket() as taken:
        nodes.start_all(programs)
        data = nodes.data(1)
        [(peer, client)] = cluster.free_addresses(1)
        own = {"node-id": "1", "cluster": "local", "data-dir": data, "listen": client,
               "peer-listen": peer, "peers": f"1={peer}/{client}"}
        check_exit(programs, 2, ["--no-such-flag"], "an unknown flag")
        check_exit(programs, 5, flags_of(own), "a directory that another node uses")
        cluster.check(nodes.stop(1, signal.SIGTERM) == 0, "exit code after SIGTERM")

        taken.bind(("127.0.0.1", 0))
        taken.listen()
        address = f"127.0.0.1:{taken.getsockname()[1]}"
        check_exit(programs, 3, flags_of({**own, "listen": address}), "an address that is taken")
        missing = {**own, "data-dir": f"{directory}/no/parent"}
        check_exit(programs, 4, flags_of(missing), "a directory without a parent")
        foreign = {**own, "cluster": "other"}
        check_exit(programs, 6, flags_of(foreign), "a directory of another cluster")
        shutil.rmtree(f"{data}/log")
        check_exit(programs, 7, flags_of(own), "a directory without its log")


def test(commit, directory):
    """All of it."""
    released = release.released(commit)
    programs = sys.argv[1] if len(sys.argv) > 1 else cluster.CURRENT
    check_prints(released, programs)
    check_settings(released, programs, directory)
    check_options(released, programs)
    if commit == release.ALL[-1]:
        check_exits(programs, directory)


if __name__ == "__main__":
    sys.exit(release.for_each(test))
