"""The file of results that the benchmarks share. Each line is a JSON object."""

import json
import time
from pathlib import Path

# The values of each row, by column.
Results = dict[str, dict[str, list[float]]]

# A phase that has failed gets a row whose name begins with this.
FAILED_RUNS = "failed runs of "


class ResultFile:
    """`values` and `versions` have what this object has written or read. Earlier runs stay in the file."""

    def __init__(self, path: str | Path) -> None:
        self.path = Path(path)
        self.values: Results = {}
        self.versions: list[str] = []

    @classmethod
    def read(cls, path: str | Path) -> "ResultFile":
        file = cls(path)
        for line in file.path.read_text().splitlines():
            file._keep(json.loads(line))
        return file

    def begin_run(self, versions: list[str], is_quick: bool) -> None:
        self._append({"time": time.strftime("%F %T"), "versions": versions, "quick": is_quick})

    def record(self, column: str, row: str, value: float) -> None:
        print(f"   {column}: {row}: {value:.4g}", flush=True)
        self._append({"broker": column, "row": row, "value": value})

    def record_failure(self, column: str, phase: str, failure: Exception) -> None:
        print(f"   FAILED: {failure!r}", flush=True)
        self._append({"broker": column, "phase": phase, "failed": repr(failure)})

    def _append(self, line: dict) -> None:
        with self.path.open("a") as out:
            print(json.dumps(line), file=out)
        self._keep(line)

    def _keep(self, line: dict) -> None:
        if "versions" in line:
            self.versions = line["versions"]
            return

        row, value = (FAILED_RUNS + line["phase"], 1) if "failed" in line else (line["row"], line["value"])
        self.values.setdefault(row, {}).setdefault(line["broker"], []).append(value)
