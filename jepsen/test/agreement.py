#!/usr/bin/env python3
"""Runs the tests that need no cluster.

Among them: the checkers in Clojure and the judge of tests/torture agree about the histories of the
judge's own tests, and about random ones of a small lock service, correct and broken in each way.

usage: agreement.py PATH/torture_judge
"""

import os
import runpy
import subprocess
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
TESTS = [f"lockstep.{name}-test"
         for name in ("protocol", "checker", "effects", "model", "suite", "agreement")]
OPERATIONS = 400
# Short, as the random service is idle for 15 s at the end.
OPTIONS = ["--calm-seconds", "12", "--margin-ms", "2000"]


def write_random(directory: Path, seed: int) -> list[Path]:
    """A history of the correct service, and one of each broken one."""
    service = runpy.run_path(str(ROOT / "tests/torture/judge/random_test.py"))
    paths = []
    for broken in [None, *service["BREAKS"]]:
        paths.append(directory / f"{(broken or 'correct').replace(' ', '-')}.edn")
        lines = service["history"](seed, OPERATIONS, broken)
        paths[-1].write_text("\n".join(lines) + "\n", encoding="utf-8")
    return paths


def accepts(judge: str, path: Path, options: list[str]) -> bool:
    """The verdict of torture_judge."""
    done = subprocess.run([judge, *options, str(path)], capture_output=True, text=True, check=False)
    if done.returncode not in (0, 1):
        sys.exit(f"{path}: {done.stderr}")
    return done.returncode == 0


def main() -> int:
    """Write down the verdicts of torture_judge for agreement_test.clj."""
    judge = sys.argv[1]
    # CI judges the same histories each time. Another seed may show a difference between the judges.
    seed = int(os.environ.get("LOCKSTEP_SEED") or 1)
    print(f"LOCKSTEP_SEED={seed}", flush=True)
    with tempfile.TemporaryDirectory() as name:
        directory = Path(name)
        rows = [(path, "{}", accepts(judge, path, []))
                for path in sorted((ROOT / "tests/torture/judge").glob("*/*.edn"))]
        for path in write_random(directory, seed):
            accepted = accepts(judge, path, OPTIONS)
            # A broken service need not show it in one history, and one judge may see more.
            if path.stem == "correct" or not accepted:
                rows.append((path, "{:calm-ms 12000 :margin-ms 2000}", accepted))
        verdicts = directory / "verdicts"
        verdicts.write_text("".join(f'["{path}" {options} {str(accepted).lower()}]\n'
                                    for path, options, accepted in rows), encoding="utf-8")
        return subprocess.run([ROOT / "jepsen/test/run.sh", *TESTS],
                              env={**os.environ, "VERDICTS": str(verdicts)}, check=False).returncode


if __name__ == "__main__":
    sys.exit(main())
