"""The storages that have a guard, by name, and the locks for their tests."""

import json
import subprocess

from mariadb_storage import MariaDB, MySQL
from postgresql_storage import PostgreSQL
from redis_storage import Redis
from sqlite_storage import SQLite
from storage import cluster

STORAGES = {storage.name: storage for storage in (PostgreSQL, SQLite, Redis, MariaDB, MySQL)}


def acquire(key, ttl):
    """Wait for a lock and return its fence. The lock ends with its TTL."""
    done = subprocess.run([f"{cluster.CURRENT}/bin/lockstep", "-o", "json", "acquire", key, "--ttl",
                           ttl, "--wait", "1m"], stdout=subprocess.PIPE, check=True)
    return json.loads(done.stdout)["fence"]
