"""A workload whose changes no stream of rows describes, so that its copies need resyncs."""

from replication.workload import TYPES, Workload


class Migrations(Workload):
    """The column `id` stays unique, whatever the key is."""

    # The lake rightly reports that such a decimal becomes a string. test_cdc_faults.py has it.
    types = tuple(kind for kind in TYPES if kind != "decimal(65,30)")

    def __init__(self, source, seed, partitions):
        self.surrogate = None
        self.pending = []
        super().__init__(source.database, source, seed, hard=True, partitions=partitions)

        self.shops = f"shops{seed}"
        self.run(f"create table {self.shops} (id int primary key)")
        self.run(f"insert into {self.shops} values (1)")
        self.alter(f"add foreign key (shop) references {self.shops} (id) on delete cascade on update cascade")

    def names(self):
        return super().names() + [self.surrogate] * bool(self.surrogate)

    def step(self):
        """Each kind of change comes once in a round. Sometimes no row follows it."""
        if not self.pending:
            self.pending = [self.add, self.drop, self.widen, self.rename, self.narrow, self.add_computed, self.convert]
            self.pending += [self.swap, self.extend_key, self.move_key, self.rename_key, self.cascade]
            self.random.shuffle(self.pending)
        self.pending.pop()()

        for _ in range(self.random.randrange(4)):
            self.random.choice([self.insert, self.update, self.delete])()

    def convert(self):
        """MySQL has no USING, but rounds."""
        name = f"c{self.next_number()}"
        self.alter(f"add {name} decimal(10,2)")
        self.run(f"update {self.table} set {name} = id / 4.0")
        self.columns[name] = "bigint"
        self.alter(f"alter {name} type bigint using {name} * 100" if self.is_postgres else f"modify {name} bigint")

    def swap(self):
        one, other = self.random.sample(list(self.columns), 2)
        for former, name in [(one, "parked"), (other, one), ("parked", other)]:
            self.alter(f"rename column {former} to {name}")

        self.columns[one], self.columns[other] = self.columns[other], self.columns[one]
        if len(self.required & {one, other}) == 1:
            self.required ^= {one, other}

    def replace_key(self, addition, surrogate):
        former = f"constraint {self.table}_pkey" if self.is_postgres else "primary key"
        self.alter(f"drop {former}, " + f"drop {self.surrogate}, " * bool(self.surrogate) + f"add {addition}")
        self.surrogate = surrogate

    def extend_key(self):
        self.replace_key("primary key (id, shop)", None)

    def move_key(self):
        name = f"k{self.next_number()}"
        self.replace_key(f"{name} {'bigserial' if self.is_postgres else 'bigint auto_increment'} primary key", name)

    def rename_key(self):
        if not self.surrogate:
            self.move_key()
        name = f"k{self.next_number()}"
        self.alter(f"rename column {self.surrogate} to {name}")
        self.surrogate = name

    def cascade(self):
        """One row goes with its shop, and another follows its shop to a new id."""
        self.insert()
        for key, change in [(self.ids.pop(0), "delete from {}"), (self.ids[0], "update {} set id = -id")]:
            shop = self.next_number()
            self.run(f"insert into {self.shops} values ({shop})")
            self.run(f"update {self.table} set shop = {shop} where id = {key}")
            self.run(f"{change.format(self.shops)} where id = {shop}")
