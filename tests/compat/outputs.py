#!/usr/bin/env python3
"""Scripts and monitoring that read the output of the newest release can read the current one.

usage: outputs.py [PROGRAMS]

The same commands and HTTP requests go to a cluster of the release and to one of PROGRAMS. The
default is the build directory. Exit codes must be equal. JSON may have more members, a line of text
may go on, and a text may have more lines at its end. Values that differ from run to run are left
out. cli.py checks what the commands do.
"""

import contextlib
import http.client
import json
import os
import pathlib
import re
import subprocess
import sys

import cluster
import release

RULES = ("[web]\nidentity = dns:web\nlock = web/\nlocks-max = 2\nttl-max = 1h\n"
         "[ci]\nidentity = password\nlock = ci/\n")
# Each runs twice, for JSON and for text, unless it begins with "json:" or "text:".
COMMANDS = """
certificates more --cluster=other --nodes=1=localhost --clients=uri:spiffe://example.org/a --valid=1d
acquire k --ttl=2h --value=v --shared --quiet --request-timeout=30s
acquire k --ttl=2h --try --quiet
lock k --try --quiet -- true
status k
status none
list
sessions
check k 1
cluster status --check
cluster upgrade --raise-fences
cluster transfer 1
cluster backup file
access check rules
access check rules web lock web/1
access check rules web lock other
access check missing
access diff rules
access apply rules --observe
text: access apply rules
access diff rules
access password ci --keep-old 2h
access password none
access show
access show --rules
--identity=tls/client-web acquire web/1 --ttl=30m --shared
--identity=tls/client-web acquire other --ttl=30m
--identity=tls/client-web access show
force-release k --reason=test
kill-session 99 --reason=test
json: cluster add NODE
text: cluster add NODE
cluster move NODE
cluster replace 3
json: cluster remove 2
text: cluster remove 2
"""
ROUTES = ("/livez", "/readyz", "/leader", "/metrics", "/no/such/path")


def shape(value, path=""):
    """The members of a JSON value, with their types."""
    if isinstance(value, dict):
        return {one for name, inner in value.items() for one in shape(inner, f"{path}.{name}")}
    if isinstance(value, list) and value:
        return {one for i, inner in enumerate(value) for one in shape(inner, f"{path}[{i}]")}
    return {f"{path}: {type(value).__name__}"}


def words_of(text):
    """Each word with its line and its place in it. Those with digits differ from run to run."""
    return {f"line {row}, word {column}: {'#' if re.search('[0-9]', word) else word}"
            for row, line in enumerate(text.splitlines(), 1)
            for column, word in enumerate(line.split(), 1)}


def facts_of(result):
    """What a script can rely on. The text of an error is for people."""
    facts = {f"exit code {result.returncode}"}
    if result.stderr.startswith("{"):
        error = json.loads(result.stderr)
        facts |= shape(error, "error") | {error["error"]}
    is_json = result.stdout.startswith("{")
    return facts | (shape(json.loads(result.stdout)) if is_json else words_of(result.stdout))


def observe_commands(nodes, programs):
    pathlib.Path("rules").write_text(RULES, "ascii")
    environment = {"LOCKSTEP_ENDPOINTS": nodes.endpoints}
    new = nodes.add()
    new.start(programs)
    cluster.wait_until("the start of node 2", lambda: "event=started" in new.log())
    for line in COMMANDS.strip().splitlines():
        only, _, command = line.rpartition(": ")
        for output in [only] if only else ["json", "text"]:
            result = nodes.lockstep("-o", output, *command.replace("NODE", new.member).split(),
                                    codes=None, programs=programs, environment=environment)
            yield f"lockstep -o {output} {command}", facts_of(result)
    handle = nodes.lockstep("acquire", "h", "--ttl=1m", programs=programs, environment=environment)
    environment["LOCKSTEP_HANDLE"] = handle.stdout.strip()
    for words in ("extend", "--ttl=2m"), ("release",):
        result = nodes.lockstep(*words, programs=programs, environment=environment)
        yield f"lockstep {words[0]} with LOCKSTEP_HANDLE", facts_of(result)


def observe_recovery(node, programs):
    """The commands of lockstepd that change nothing."""
    node.stop()
    for command in (["restore", "--check", "file"], ["restore", "--check", "rules"],
                    ["recover", "--show", "SETTINGS"], ["recover", "SETTINGS"]):
        full = [f"{programs}/bin/lockstepd", *command]
        if command[-1] == "SETTINGS":
            full = node.command(programs, *command[:-1])
        result = subprocess.run(full, capture_output=True, text=True, check=False)
        yield f"lockstepd {' '.join(command)}", facts_of(result)


def observe_http(node):
    """Status and type of each route, and each series with its type and labels."""
    node.becomes("/readyz", 200)
    for method in "GET", "HEAD":
        for path in ROUTES:
            connection = http.client.HTTPConnection("127.0.0.1", node.http_port, timeout=60)
            with contextlib.closing(connection):
                connection.request(method, path)
                response = connection.getresponse()
                body = response.read().decode()
            facts = {f"status {response.status}", response.getheader("Content-Type")}
            if path == "/metrics":
                lines = re.sub(r'version="[^"]*"', "version", body).splitlines()
                facts |= {line if line.startswith("# TYPE") else line.rpartition(" ")[0]
                          for line in lines if not line.startswith("# HELP")}
                cluster.check(method == "HEAD" or len(facts) > 100, f"few metrics: {body}")
            else:
                facts |= shape(json.loads(body)) if body.startswith("{") else words_of(body)
            yield f"{method} {path}", facts


def observe(programs, directory):
    """{what was asked: facts about the answer}"""
    os.mkdir(directory)
    os.chdir(directory)
    with release.logs_on_failure(directory), cluster.Cluster(directory) as nodes:
        nodes.settings |= release.QUICK
        nodes.use_tls("web", programs=programs)
        node = nodes.nodes[0]
        node.http_port = nodes.free_port()
        nodes.start_all(programs)
        release.wait_for_level(nodes, programs)
        return [*observe_commands(nodes, programs), *observe_http(node),
                *observe_recovery(node, programs)]


def test(directory):
    released = observe(release.released(release.ALL[-1]), f"{directory}/released")
    programs = os.path.abspath(sys.argv[1]) if len(sys.argv) > 1 else cluster.CURRENT
    current = observe(programs, f"{directory}/current")
    lost = [f"{asked}: no longer {sorted(before - now)}; new: {sorted(now - before)[:20]}"
            for (asked, before), (_, now) in zip(released, current) if before - now]
    cluster.check(not lost, "\n".join(lost))
    print(f"{sum(len(facts) for _, facts in released)} facts of {len(released)} answers")


if __name__ == "__main__":
    sys.exit(cluster.run(test))
