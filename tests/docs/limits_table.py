"""The table of docs/limits.md.

It has the constants below with their values from the headers, and all settings that are a maximum.
"""

import pathlib
import re
import subprocess
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[2]
HEADERS = ("protocol/limits.h", "client/c/core/client_internal.h", "node/core/request.h")

INVALID = "`INVALID`"
RETRIED = "`LIMIT_REACHED`"

# What is limited, the constant, and what happens beyond it.
REQUEST = [
    ("Bytes of a key, 1 or more", "PROTO_KEY_BYTES_MAX", INVALID),
    ("Bytes of a value", "PROTO_VALUE_BYTES_MAX", INVALID),
    ("Bytes of an owner, or of a client's name in its hello", "PROTO_OWNER_BYTES_MAX",
     f"{INVALID}; in a hello, `MALFORMED`"),
    ("Bytes of an administrator's reason, 1 or more", "PROTO_REASON_BYTES_MAX", INVALID),
    ("Shortest TTL, in ms", "PROTO_TTL_MS_MIN", INVALID),
    ("Longest TTL, in ms", "PROTO_TTL_MS_MAX", INVALID),
    ("Longest lock-delay, in ms", "PROTO_LOCK_DELAY_MS_MAX", INVALID),
    ("Longest min-hold, in ms", "PROTO_MIN_HOLD_MS_MAX", INVALID),
    ("Keys of one acquire", "PROTO_KEYS_MAX", "`MALFORMED`"),
    ("Bytes of a note", "PROTO_NOTE_BYTES_MAX", INVALID),
    ("Longest wait that ends, in ms", "PROTO_WAIT_MS_MAX", INVALID),
    ("Permits of a lock", "PROTO_PERMITS_MAX", INVALID),
    ("Rows in a page of a list", "PROTO_LIST_MAX", INVALID),
    ("Ranges of acknowledged ids in a request", "PROTO_ACK_RANGES_MAX", "`MALFORMED`"),
    ("Bytes of the access rules", "PROTO_RULES_BYTES_MAX", INVALID),
    ("Identities in the access rules", "PROTO_RULES_IDENTITIES_MAX", INVALID),
    ("Bytes of an identity", "PROTO_IDENTITY_BYTES_MAX", "`INVALID`; ignored in a certificate"),
    ("Bytes of a password", "PROTO_PASSWORD_BYTES_MAX", "`MALFORMED`"),
    ("Bytes of a request, expanded", "PROTO_REQUEST_BODY_BYTES_MAX",
     "`MALFORMED`, and the node closes the connection"),
]
STATE = [
    ("Sessions", "FSM_SESSIONS_MAX", RETRIED),
    ("Locks, including free ones with a value", "FSM_LOCKS_MAX", RETRIED),
    ("Holders of one lock", "FSM_HOLDERS_PER_LOCK_MAX", f"{RETRIED}, unless the acquire may wait"),
    ("Waiting acquires of one lock", "FSM_WAITERS_PER_LOCK_MAX", RETRIED),
    ("Bytes of all values that wait for one lock", "FSM_WAITING_BYTES_PER_LOCK_MAX", RETRIED),
    ("Times that one client may enter a lock again", "FSM_HOLDS_MAX", "`TOO_MANY_HOLDS`"),
    ("Unacknowledged requests of one session", "FSM_WINDOW_REPLIES_MAX", "`WINDOW_FULL`"),
    ("Ranges of acknowledged ids that the cluster keeps of one session", "FSM_ACK_RANGES_MAX",
     "the answers of a further one stay in the window"),
    ("Passwords of one identity", "FSM_PASSWORDS_MAX", "the cluster forgets the oldest"),
    ("Nodes of a cluster", "PROTO_MEMBERS_MAX", "the node does not start"),
]
NODE = [
    ("Unanswered requests above 224 bytes that are not in the log yet",
     "REQUEST_LARGE_BODIES_MAX", "`OVERLOADED`"),
    ("Administrators' operations per second", "REQUEST_ADMIN_PER_SECOND_MAX", "`OVERLOADED`"),
]
CLIENT = [
    ("Endpoints of a client", "LOCKSTEP_ENDPOINTS_MAX", "`LOCKSTEP_INVALID`"),
    ("Open requests of a client, including acquires that wait",
     "CALL_WINDOW_MAX",
     "they wait, then `LOCKSTEP_LIMIT`"),
    ("The same, if the next request is a release or a cancel", "CALL_WINDOW_URGENT",
     "they wait in the background"),
]
MESSAGE = [
    ("Bytes of a message, expanded", "PROTO_FRAME_BODY_BYTES_MAX",
     "the receiver closes the connection"),
    ("Bytes of a message above which a node compresses it", "PROTO_COMPRESS_ABOVE_BYTES", ""),
    ("Levels of arrays or maps in an element that the receiver does not know",
     "PROTO_SKIPPED_DEPTH_MAX", "`MALFORMED`"),
    ("Holders, and waiters, that `lock.get` shows", "PROTO_STATUS_HOLDERS_MAX",
     "it shows the first ones, and counts all"),
    ("Bytes of a backup in one reply", "PROTO_BACKUP_BYTES_MAX", ""),
    ("Bytes of the metrics of a node", "PROTO_METRICS_BYTES_MAX", ""),
    ("Bytes of a refusal's detail", "PROTO_DETAIL_BYTES_MAX", ""),
    ("Bytes of the rows of a reply", "PROTO_ROWS_BYTES_MAX", "the reply has fewer rows"),
    ("Bytes of an address", "PROTO_ADDRESS_BYTES_MAX", ""),
]
TABLES = {"request": REQUEST, "cluster": STATE, "node": NODE, "client": CLIENT,
          "message": MESSAGE}

# Names of protocol/limits.h that limit nothing a user can reach.
INTERNAL = {"PROTO_KEY_BYTES_MIN", "PROTO_SECRET_BYTES", "PROTO_DIGEST_BYTES",
            "PROTO_RULES_REQUEST_BYTES_MAX", "PROTO_PASSWORD_DIGEST_BYTES",
            "PROTO_FRAME_HEADER_BYTES", "FSM_ENTRY_BYTES_MAX", "FSM_ENTRY_COMMANDS_MAX",
            "FSM_EXPIRIES_PER_ENTRY", "FSM_RELEASES_PER_ENTRY", "PROTO_ROW_BYTES_MAX",
            "PROTO_CLIENT_ADDRESS_BYTES_MAX", "FSM_VALUE_OVERHEAD_BYTES"}


def missing():
    """The constants of protocol/limits.h that have no row."""
    text = (ROOT / "protocol" / "limits.h").read_text()
    names = re.findall(r"^    ((?:PROTO|FSM)_\w+) = ", text, flags=re.MULTILINE)
    listed = [constant for rows in TABLES.values() for _, constant, _ in rows]
    return [name for name in names if name not in INTERNAL and listed.count(name) != 1]


def values(compiler):
    """The value of each constant, as the compiler has it."""
    names = [constant for rows in TABLES.values() for _, constant, _ in rows]
    lines = ["#include <stdio.h>", *(f'#include "{header}"' for header in HEADERS)]
    lines.append("int main(void) {")
    lines += [f'printf("%llu\\n", (unsigned long long)({name}));' for name in names]
    with tempfile.TemporaryDirectory() as directory:
        source = pathlib.Path(directory) / "limits.c"
        source.write_text("\n".join([*lines, "return 0; }"]))
        program = source.with_suffix("")
        subprocess.run([compiler, "-std=c17", "-D_GNU_SOURCE", f"-I{ROOT}", "-o", str(program),
                        str(source)], check=True)
        output = subprocess.run([str(program)], capture_output=True, text=True, check=True).stdout
    return dict(zip(names, output.split(), strict=True))


def settings(table):
    """(what, value, beyond) for each setting of `lockstepd --print table` that is a maximum."""
    row = r"^\| `([\w-]+)` \| \w+ \| `([^`]*)` \| .* \| (Maximum .*) \|$"
    for name, default, text in re.findall(row, table, flags=re.MULTILINE):
        what, _, beyond = text.partition(". ")
        what = re.sub(r"^Maximum (number of )?", "", what).removesuffix(".")
        value = f"{default}, [`{name}`](settings.md)"
        yield what[0].upper() + what[1:], value, beyond or "further ones wait"


def limits_table(compiler, settings_table):
    """The whole table."""
    found = values(compiler)
    lines = ["| of | limit | value | beyond it |", "| --- | --- | --- | --- |"]
    for name, rows in TABLES.items():
        cells = [(what, f"{int(found[constant]):,}", beyond) for what, constant, beyond in rows]
        cells = [*settings(settings_table), *cells] if name == "node" else cells
        lines += [f"| {name} | {' | '.join(row)} |" for row in cells]
    return "\n".join(lines) + "\n"
