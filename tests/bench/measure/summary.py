"""The first table and the chart of docs/performance.md: Lockstep beside the other services."""

import html
from collections.abc import Callable
from typing import NamedTuple

from measure import report
from measure.pictures import SVG

NAMES = {"lockstep": "Lockstep", "etcd": "etcd 3.4", "etcd35": "etcd 3.5", "zookeeper": "ZooKeeper",
         "redis": "Redis, one process"}


class Row(NamedTuple):
    title: str
    workload: str
    clients: int
    shared: bool
    value: Callable[[dict], float]
    is_rate: bool = False # otherwise microseconds


RATE = report.per_s("cycles")
ROWS = (
    Row("1 client: time to acquire, p50", "w1", 1, False, report.percentile("acquire", "p50")),
    Row("256 clients, a connection each: cycles/s", "w1", 256, False, RATE, is_rate=True),
    Row("256 clients on 4 connections: cycles/s", "w1", 256, True, RATE, is_rate=True),
    Row("256 clients, a connection each: time to acquire, p99", "w1", 256, False,
        report.percentile("acquire", "p99")),
    Row("16 clients wait for one lock: time to hand it on, p50", "w2", 16, False,
        report.percentile("handoff", "p50")),
)


def best_values(row: Row, records: list) -> dict[str, float]:
    """For each service, the best median among its modes with the row's kind of connections."""
    medians: dict[str, list[float]] = {}
    for (workload, peer, mode, clients), found in report.grouped(records).items():
        shared = report.shares_connections(peer, mode)
        if (workload, clients, shared) == (row.workload, row.clients, row.shared):
            medians.setdefault(peer, []).append(report.median(found, row.value))
    return {peer: max(values) if row.is_rate else min(values) for peer, values in medians.items()}


def cell(row: Row, value: float | None) -> str:
    if value is None:
        return "not measured"
    if row.is_rate:
        return report.whole(value)
    decimals = 2 if value < 1000 else 1 if value < 10000 else 0
    return f"{value / 1000:.{decimals}f} ms"


def table(records: list) -> str:
    peers = [peer for peer in NAMES if any(record["peer"] == peer for record in records)]
    lines = ["| | " + " | ".join(NAMES[peer] for peer in peers) + " |",
             "| --- |" + " ---: |" * len(peers)]
    for row in ROWS:
        values = best_values(row, records)
        cells = [cell(row, values.get(peer)) for peer in peers]
        lines.append(f"| {row.title} | " + " | ".join(cells) + " |")
    return "\n".join(lines)


# ---- the chart ----

WIDTH, BARS_LEFT, BAR_MAX, LINE = 730, 152, 500, 26
STYLE = """<style>
  text { font: 14px "Segoe UI", Helvetica, Arial, sans-serif; fill: #1f2328 }
  .name { font-weight: 600 }
  .page { fill: #ffffff }
  .ours { fill: #0969da }
  .theirs { fill: #8c959f }
  @media (prefers-color-scheme: dark) {
    text { fill: #e6edf3 }
    .page { fill: #0d1117 }
    .ours { fill: #4493f8 }
    .theirs { fill: #6e7681 }
  }
</style>"""


def bar_of(peer: str, rate: float, greatest: float, top: int) -> str:
    width = max(1, round(BAR_MAX * rate / greatest))
    kind = "ours" if peer == "lockstep" else "theirs"
    return (f'<text x="12" y="{top + 14}">{NAMES[peer]}</text>'
            f'<rect class="{kind}" x="{BARS_LEFT}" y="{top}" width="{width}" height="18"/>'
            f'<text x="{BARS_LEFT + width + 6}" y="{top + 14}">{report.whole(rate)}</text>')


def chart(records: list) -> str:
    """The rates of the table as bars on one scale, in SVG."""
    groups = [(row.title, best_values(row, records)) for row in ROWS if row.is_rate]
    greatest = max([1, *(rate for _, rates in groups for rate in rates.values())])
    parts, top = [], 12
    for title, rates in groups:
        parts.append(f'<text class="name" x="12" y="{top + 14}">{html.escape(title)}</text>')
        for peer in sorted(rates, key=rates.__getitem__, reverse=True):
            top += LINE
            parts.append(bar_of(peer, rates[peer], greatest, top))
        top += LINE + 12
    height = top - 6
    return "\n".join([
        "<!-- tidy: host because it names the namespace of SVG -->",
        f'<svg xmlns="{SVG}" width="{WIDTH}" height="{height}" viewBox="0 0 {WIDTH} {height}">',
        "<title>Acquires and releases per second</title>", STYLE,
        f'<rect class="page" width="{WIDTH}" height="{height}" rx="8"/>', *parts, "</svg>\n"])
