"""The customers of the shop. They fill the table `orders`, with which all destinations are compared."""

import random
import threading
from datetime import datetime, timedelta
from decimal import Decimal

from harness import eventually
from harness.servers import Postgres
from pg8000.exceptions import Error as DatabaseError

TABLE = """create table orders (
    id bigint primary key,
    customer int not null,
    cancels bigint,
    amount numeric(12, 2) not null,
    quantity int not null,
    placed timestamp(3) not null,
    note text
)"""

CUSTOMERS = 50
ROWS_IN_A_STEP = 10
STEP_S = 0.1
AMOUNTS = [Decimal("0.00"), Decimal("-1.10"), Decimal("9999999999.99")]
TIMES = [datetime(1969, 12, 31, 23, 59, 59, 999_000), datetime(9999, 12, 31, 23, 59, 59, 999_000)]
NOTES = [None, "", "null", "'\"\\\n\t", "naïve 東京 🫖"]
NARROW = [0, -(2**31), 2**31 - 1]
WIDE = [2**53 + 1, -(2**63), 2**63 - 1]


def insist(database: Postgres, sql: str) -> None:
    """Repeats a statement, because the database may be down."""

    def attempt() -> bool:
        try:
            database.query(sql)
        except DatabaseError as error:
            raise AssertionError(error) from error
        return True

    eventually(sql, attempt)


class Orders(threading.Thread):
    """It is the only writer, so no row commits after one with a higher id."""

    def __init__(self, database: Postgres, seed: int):
        super().__init__(daemon=True)
        self.database = database
        self.chance = random.Random(seed)
        self.stopped = threading.Event()
        self.quantities = NARROW
        self.new_columns: list[str] = []
        database.query(TABLE)

    def run(self) -> None:
        while not self.stopped.is_set():
            try:
                self.write()
            except (DatabaseError, OSError):
                self.stopped.wait(STEP_S)

    def write(self) -> None:
        with self.database.connect() as connection:
            cursor = connection.cursor()
            cursor.execute("select coalesce(max(id), 0) from orders")
            [last] = cursor.fetchone()

            while not self.stopped.wait(STEP_S):
                columns = list(self.new_columns)
                rows = [self.order(last + 1 + number, columns) for number in range(ROWS_IN_A_STEP)]
                marks = f"({', '.join(['%s'] * len(rows[0]))})"
                sql = f"insert into orders ({', '.join(rows[0])}) values {', '.join([marks] * len(rows))}"
                cursor.execute(sql, [value for row in rows for value in row.values()])
                last += len(rows)

    def order(self, number: int, new_columns: list[str]) -> dict[str, object]:
        """One value in ten is an edge. One order in five cancels an earlier one of its customer."""
        chance = self.chance

        def value(edges: list, usual: object) -> object:
            return chance.choice(edges) if chance.random() < 0.1 else usual

        cancelled = number - CUSTOMERS * chance.randint(1, 60)
        row = {
            "id": number,
            "customer": number % CUSTOMERS,
            "cancels": cancelled if cancelled > 0 and chance.random() < 0.2 else None,
            "amount": value(AMOUNTS, Decimal(chance.randrange(100_000)).scaleb(-2)),
            "quantity": value(self.quantities, chance.randint(1, 9)),
            "placed": value(TIMES, datetime(2027, 1, 1) + timedelta(milliseconds=7 * number)),
            "note": value(NOTES, chance.randbytes(150).hex()),
        }
        return row | {name: value(NOTES, f"{name} of {number}") for name in new_columns}

    def stop(self) -> None:
        self.stopped.set()
        self.join()
