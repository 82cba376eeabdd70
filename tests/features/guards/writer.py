#!/usr/bin/env python3
"""A writer that is stopped and goes on after it has lost its locks.

usage: writer.py STORAGE DIRECTORY TTL KEY...

Acquires the locks, writes, and stops itself with SIGSTOP. When somebody continues it, it writes
again with its old fences, and prints a JSON object: what the storage's client said for each key.
"""

import json
import os
import signal
import sys

import storages


def main():
    name, directory, ttl, *keys = sys.argv[1:]
    storage = storages.STORAGES[name](directory)
    fences = {key: storages.acquire(key, ttl) for key in keys}
    for key, fence in fences.items():
        storage.write(key, fence, "first")
    os.kill(os.getpid(), signal.SIGSTOP)
    print(json.dumps({key: [fence, storage.write(key, fence, "late")]
                      for key, fence in fences.items()}))


if __name__ == "__main__":
    main()
