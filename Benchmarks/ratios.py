"""ratios.py [--record]: compares the lines "KEY RATIO" on standard input with ratios.tsv, for quick.sh.

With --record, it writes them to that file instead, and redraws the chart.
"""

import csv
import sys
from pathlib import Path

TABLE = Path(__file__).with_name("ratios.tsv")
CHART = TABLE.parents[1] / "Docs/Internals/benchmarks.svg"
# Two runs of the same build differ by up to this factor. A smaller loss needs a longer run of its own benchmark.
NOISE = 1.2


def cost(row, ratio):
    """A ratio, turned so that less is better."""
    return 1 / float(ratio) if row["better"] == "higher" else float(ratio)


def compare(rows, measured):
    worse = []
    for row in rows:
        change = cost(row, measured[row["key"]]) / cost(row, row["ratio"])
        note = "  worse" if change > NOISE else ""
        print(f"{row['name']:52} {measured[row['key']]}   recorded {row['ratio']}   cost {change - 1:+4.0%}{note}")
        worse += [row["name"]] if note else []
    if worse:
        sys.exit(f"bench: worse than recorded: {'; '.join(worse)}. Repeat the run on an idle machine, and then profile it.")


def chart(rows):
    left, top, step, unit = 340, 36, 24, 240
    bottom = top + step * len(rows)
    parts = [
        f'<svg xmlns="http://www.w3.org/2000/svg" width="800" height="{bottom + 30}" font-family="sans-serif" font-size="13">',
        '<rect width="100%" height="100%" fill="white"/>',
        '<text x="12" y="20" font-weight="bold">Stellar\'s cost, relative to the baseline. Shorter is better.</text>',
    ]
    for index, row in enumerate(rows):
        y, value = top + step * index, cost(row, row["ratio"])
        name = row["name"] + (" (inverse)" if row["better"] == "higher" else "")
        width = round(min(value, 1.7) * unit)
        parts += [
            f'<text x="{left - 8}" y="{y + 13}" text-anchor="end">{name}</text>',
            f'<rect x="{left}" y="{y}" width="{width}" height="17" fill="{"#3572b0" if value <= 1 else "#d9822b"}"/>',
            f'<text x="794" y="{y + 13}" text-anchor="end">{value:.2f}</text>',
        ]
    parts += [
        f'<path d="M{left + unit} {top - 4}V{bottom}" stroke="black"/>',
        f'<text x="{left + unit}" y="{bottom + 16}" text-anchor="middle">baseline</text>',
    ]
    return "\n".join(parts + ["</svg>\n"])


def record(rows, measured):
    for row in rows:
        row["ratio"] = measured[row["key"]]
    with TABLE.open("w") as file:
        writer = csv.DictWriter(file, rows[0].keys(), delimiter="\t", lineterminator="\n")
        writer.writeheader()
        writer.writerows(rows)
    CHART.write_text(chart(rows))


if sys.argv[1:] not in ([], ["--record"]):
    print(__doc__)
    sys.exit(sys.argv[1:] != ["--help"])
with TABLE.open() as table:
    recorded = list(csv.DictReader(table, delimiter="\t"))
(record if sys.argv[1:] else compare)(recorded, dict(line.split() for line in sys.stdin))
