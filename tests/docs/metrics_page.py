"""The table of docs/monitoring.md, and whether the files of deploy/monitoring fit code and docs."""

import pathlib
import re

ROOT = pathlib.Path(__file__).resolve().parents[2]
PAGE = ROOT / "docs/monitoring.md"
RULES = ROOT / "deploy/monitoring/alerts.yml"


def metrics():
    """Name, type, label and help of each row of the node's table."""
    text = (ROOT / "node/metrics/metrics_table.h").read_text().replace("\\\n", "")
    labels = dict(re.findall(r'X\(([A-Z_]+), +"(\w*)"', text))
    rows = re.findall(r'X\((\w+), (\w+), (\w+), \w+, +"([^"]*)"\)', text)
    assert len(rows) + len(labels) == text.count(" X("), "a row has an unknown form"
    return [(name, kind.lower(), labels[label], meaning) for name, kind, label, meaning in rows]


def table():
    lines = ["| metric | type | meaning |", "| --- | --- | --- |"]
    for name, kind, label, meaning in metrics():
        series = f"{name}{{{label}}}" if label else name
        lines.append(f"| `lockstep_{series}` | {kind} | {meaning} |")
    return "\n".join(lines) + "\n"


def check_alerts(checker):
    """Each alert links to its own paragraph, and rules and dashboard use metrics that exist."""
    for rule in RULES.read_text().split("- alert: ")[1:]:
        name = rule.split()[0]
        has_link = f"/monitoring.md#{name.lower()}\n" in rule
        if not has_link or f"\n### {name}\n" not in PAGE.read_text():
            checker.problem(RULES, 1, f"{name} needs a link to its heading in docs/monitoring.md")
    known = {name + suffix for name, kind, _, _ in metrics()
             for suffix in (("_bucket", "_sum", "_count") if kind == "histogram" else ("",))}
    for path in sorted(RULES.parent.iterdir()):
        for name in sorted(set(re.findall(r"lockstep_(\w+)", path.read_text())) - known):
            checker.problem(path, 1, f"there is no metric lockstep_{name}")
