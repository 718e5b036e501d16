"""No everyday disturbance harms an application more with Klamm than with Apache Kafka."""

import time

import pytest

from everyday.rows import ROWS
from everyday.verdict import explain_worse, format_cells, row_fails


@pytest.mark.parametrize("row", ROWS)
def test_klamm_is_not_worse(pair, row, record_property, capsys):
    looked_worse = []
    report = []

    while (fails := row_fails(looked_worse)) is None:
        name = f"{row}-{len(looked_worse) + 1}"
        began = time.monotonic()
        klamm, kafka = pair.run(name, ROWS[row])

        worse = explain_worse(klamm, kafka)
        looked_worse.append(bool(worse))
        cells = format_cells(klamm, kafka) | {"worse": "yes" if worse else "no"}
        record_property(f"{pair.shape}-{name}", cells)

        summary = ", ".join(f"{column} {cell}" for column, cell in cells.items())
        lines = [f"{pair.shape}-{name} ({time.monotonic() - began:.0f} s), Klamm / Kafka: {summary}"]
        if worse:
            lines += [f"  {line}" for line in [*worse, f"logs: {pair.keep_logs(name)}"]]

        report += lines
        with capsys.disabled():
            print("", *lines, sep="\n", flush=True)

    if fails:
        pytest.fail("\n".join(["Klamm is worse in two runs", *report]), pytrace=False)
