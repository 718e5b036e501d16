"""The columns of the table, and the rule by which a row fails. All functions are pure."""

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

# The amount by which Klamm may exceed Kafka in each column.
TOLERANCES = {"lost": 0, "duplicates": 0, "errors": 0, "longest wait": 1, "stalled consumers": 0}


@dataclass(frozen=True)
class Harm:
    """The effects of one run on one client."""

    lost: int = 0
    duplicates: int = 0
    errors: tuple[str, ...] = ()
    longest_wait: float = 0
    stalled: tuple[str, ...] = ()

    def columns(self) -> dict[str, float]:
        values = (self.lost, self.duplicates, len(self.errors), self.longest_wait, len(self.stalled))
        return dict(zip(TOLERANCES, values, strict=True))

    def texts(self) -> list[str]:
        return [*(f"{count} x {text}" for text, count in Counter(self.errors).most_common()), *self.stalled]


Outcome = Mapping[str, Harm]


def find_worse(klamm: Outcome, kafka: Outcome) -> list[tuple[str, str]]:
    """Each client and column in which Klamm is worse. One client's gain does not make up for another's harm."""
    assert klamm.keys() == kafka.keys()
    return [
        (client, column)
        for client in klamm
        for column, tolerance in TOLERANCES.items()
        if klamm[client].columns()[column] > kafka[client].columns()[column] + tolerance
    ]


def row_fails(looked_worse: Sequence[bool]) -> bool | None:
    """A row that looks worse is repeated, and fails if it is so in two of three runs. None asks for another run."""
    if sum(looked_worse) >= 2:
        return True
    if list(looked_worse) == [False] or len(looked_worse) == 3:
        return False
    return None


def format_cells(klamm: Outcome, kafka: Outcome) -> dict[str, str]:
    """Each column as `Klamm / Kafka`, for all clients together."""

    def total(outcome: Outcome, column: str) -> str:
        values = [harm.columns()[column] for harm in outcome.values()]
        return f"{max(values):.1f}" if column == "longest wait" else str(sum(values))

    return {column: f"{total(klamm, column)} / {total(kafka, column)}" for column in TOLERANCES}


def explain_worse(klamm: Outcome, kafka: Outcome) -> list[str]:
    worse = find_worse(klamm, kafka)
    lines = []
    for client in dict.fromkeys(client for client, _ in worse):
        cells = format_cells({client: klamm[client]}, {client: kafka[client]})
        lines.append(f"{client}: " + ", ".join(f"{column} {cells[column]}" for one, column in worse if one == client))
        lines += [f"  Klamm: {text}" for text in klamm[client].texts()]
        lines += [f"  Kafka: {text}" for text in kafka[client].texts()]
    return lines
