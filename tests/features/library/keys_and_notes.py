#!/usr/bin/env python3
"""Runs keys_and_notes.c with a node."""

import os
import sys

import cluster


def test(directory):
    """The program reports its own failures."""
    with cluster.Cluster(directory) as nodes:
        nodes.start_all(cluster.CURRENT)
        process = cluster.spawn([f"{cluster.CURRENT}/bin/lockstep_test_keys_and_notes"],
                                env={**os.environ, "LOCKSTEP_ENDPOINTS": nodes.endpoints})
        cluster.check(process.wait(90) == 0, "keys_and_notes.c has failed")


if __name__ == "__main__":
    sys.exit(cluster.run(test))
