"""The parts of the benchmarks. People start these directly, so they find tests/support here."""

import pathlib
import sys

sys.path.append(str(pathlib.Path(__file__).resolve().parents[2] / "support"))
