"""The events that the applications of one run have reported, and the harm that follows from them."""

from collections import Counter
from dataclasses import dataclass, field

from everyday.verdict import Harm

PARTITIONS = range(3)


@dataclass
class Record:
    client: str
    partition: int
    sent: float
    answered: float | None = None
    error: str | None = None


@dataclass
class Member:
    client: str
    group: str
    first_read: float = 0
    # For each partition, the time at which the newest record that it has read was sent.
    newest: dict[int, float] = field(default_factory=dict)
    # For each partition, the time at which it has read that record.
    advanced: dict[int, float] = field(default_factory=dict)
    errors: list[tuple[float, str]] = field(default_factory=list)


@dataclass
class History:
    """The value of a record is its index in `records`."""

    records: list[Record] = field(default_factory=list)
    members: dict[str, Member] = field(default_factory=dict)

    def apply(self, line: str, now: float) -> None:
        match line.strip().split(" ", 2):
            case ["ack", value]:
                self.records[int(value)].answered = now
            case ["failed", value, text]:
                self.records[int(value)].answered = now
                self.records[int(value)].error = text
            case ["error", name, text]:
                self.members[name].errors.append((now, text))
            case ["read", name, value]:
                member = self.members[name]
                record = self.records[int(value)]
                member.first_read = member.first_read or now
                if record.sent > member.newest.get(record.partition, 0):
                    member.newest[record.partition] = record.sent
                    member.advanced[record.partition] = now
            case _:
                raise ValueError(f"an application has printed {line!r}")

    def is_answered(self, until: float) -> bool:
        return all(record.answered for record in self.records if record.sent <= until)

    def find_stalled(self, since: float, may_lag: bool = False) -> list[tuple[str, str]]:
        """The client and a description of each consumer that has read no record that was sent after `since`.

        With `may_lag`, it is enough to have advanced through older records since then.
        """
        stalled = []
        for client, group in dict.fromkeys((one.client, one.group) for one in self.members.values()):
            members = {name: one for name, one in self.members.items() if one.group == group}

            # Reads before the last member has joined do not show that the others have survived the rebalance.
            # `may_lag` is for the deadline, after which they have no time to show it.
            fresh = since if may_lag else max(since, *(one.first_read for one in members.values()))
            times = {name: one.advanced if may_lag else one.newest for name, one in members.items()}
            read = {name: {partition for partition, at in times[name].items() if at > fresh} for name in members}

            idle = [(client, f"{name} reads nothing") for name in members if not read[name]]
            unread = sorted(set(PARTITIONS).difference(*read.values()))
            stalled += idle
            if unread and not idle:
                stalled.append((client, f"partitions {unread} are not read by {' or '.join(members)}"))
        return stalled

    def assess(self, client: str, stored: Counter[int], began: float, now: float) -> Harm:
        """`stored` counts the values in the topics. The time before `began` is the warm-up."""
        records = {value: one for value, one in enumerate(self.records) if one.client == client and one.sent >= began}
        acknowledged = [value for value, one in records.items() if one.answered and not one.error]

        errors = [f"producer: {one.error}" for one in records.values() if one.error]
        errors += ["producer: no answer until the end of the run" for one in records.values() if not one.answered]
        for name, member in self.members.items():
            errors += [f"{name}: {text}" for at, text in member.errors if member.client == client and at >= began]

        return Harm(
            lost=sum(not stored[value] for value in acknowledged),
            duplicates=sum(max(stored[value] - 1, 0) for value in records),
            errors=tuple(errors),
            longest_wait=max((one.answered or now) - one.sent for one in records.values()),
        )
