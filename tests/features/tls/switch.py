"""A cluster under load switches to TLS in the steps of docs/tls.md, and no client notices.

With --released, the nodes begin with the first release, which knows nothing of TLS.
"""

import os
import sys

import release
from secured import PROGRAMS, Load, Nodes, command, run, wait_until


def test(directory):
    first = release.released() if "--released" in sys.argv else PROGRAMS
    with Nodes(directory, 3) as nodes:
        os.environ["LOCKSTEP_ENDPOINTS"] = nodes.endpoints
        nodes.start_all(first, log_segment="1MiB")
        handle = command("acquire", "kept", "--ttl=10m").strip()
        command("--identity=tls/client-web", "lock", "a", "--", "true", fails="it does not use TLS")

        plain = Load(nodes)
        for number in nodes.numbers:
            nodes.launch(number, "accept")
            nodes.all_advance()

        os.environ["LOCKSTEP_IDENTITY"] = "tls/client-web"
        secure = Load(nodes)
        wait_until("both kinds of clients", lambda: len(
            nodes.command(PROGRAMS, "sessions")["sessions"]) > 2 * Load.CLIENTS)
        plain.finish()

        for number in nodes.numbers:
            nodes.launch(number, "require")
            nodes.all_advance()
        secure.finish()
        command("release", handle)

        del os.environ["LOCKSTEP_IDENTITY"]
        command("lock", "a", "--", "true", program=f"{first}/bin/lockstep", fails="requires TLS")
        nodes.finish()


run(test)
