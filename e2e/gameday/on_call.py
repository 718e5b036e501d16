"""The person on call in an incident: is paged, asks the doctor, and runs what it prints."""

import re
import time

from clusters import WatchedCluster
from day import Scenario, Team
from remedies import MOVES_OFFSETS, REMOVES_NODE, RETIRES, commands_of, seconds_before, text_of

SHARED = ("shared", WatchedCluster)

# The past by which a group, a producer or a transaction is judged.
PAST_SECONDS = 180
# After the fault, an alert must be pending within the first time, and fire within the second.
NOTICE_SECONDS = 12 * 60
FIRE_SECONDS = 25 * 60


def incident(source, cluster=SHARED, **more):
    return lambda script: Scenario(script, OnCall, cluster, source, **more)


class OnCall(Team):
    def warm_up(self, application):
        """Lets the application work for a while."""
        self.wait_until("a record is acknowledged", lambda: application.feed.acknowledged)
        time.sleep(PAST_SECONDS)
        application.wait_until_caught_up()
        self.begin()

    def begin(self):
        self.began = time.monotonic()
        self.note("the incident begins")

    def is_mine(self, episode):
        """An alert that names no team is ours only if no other incident of this cluster waits for it."""
        if episode.cluster != self.job or episode.mentions("team"):
            return episode.mentions(self.name)

        owner = self.day.claims.setdefault((self.job, episode.name), self)
        assert owner is self, f"{episode} has no subject, and {owner.scenario.name} waits for it too"
        return True

    def expect_alert(self, *names):
        """One of these alerts must begin after the fault, and fire."""
        is_hurried = self.day.options.pending

        while True:
            ours = [one for one in self.day.monitoring.current() if one.name in names and self.is_mine(one)]
            ours = [one for one in ours if one.began > self.began]
            seconds = time.monotonic() - self.began
            if found := next((one for one in ours if one.has_fired or is_hurried), None):
                self.row["alert"] = f"{found.name}{'' if found.has_fired else ' pending'}, {seconds / 60:.0f} min"
                return

            if self.errors:
                raise RuntimeError("a client has failed") from self.errors[0]
            if seconds > (FIRE_SECONDS if ours else NOTICE_SECONDS):
                seen = [str(one) for one in self.day.monitoring.episodes if one.mentions(self.name)]
                self.row["alert"] = "none"
                self.miss(f"none of {names} has fired after {seconds / 60:.0f} minutes; its alerts: {seen}")
                return
            time.sleep(2)

    def expect_cause(self, *patterns, about=None):
        """One finding that is more than a hint must match all patterns. By default it must also name the team."""
        about = about or self.name
        self.findings = [one for one in self.cluster.findings(self.worker) if re.search(about, text_of(one))]
        for finding in self.findings:
            self.note(f"{finding['severity']} {finding['rule']}, {text_of(finding)}")

        faults = [one for one in self.findings if one["severity"] != "hint"]
        named = [one for one in faults if all(re.search(it, text_of(one), re.IGNORECASE) for it in patterns)]
        self.row["cause"] = named[0]["rule"] if named else "not named"
        if not named:
            self.miss(f"no finding matches {patterns}: {[text_of(one) for one in self.findings]}")

    def run_command(self, command):
        """A command that only shows a preview asks for `--execute`, and gets it."""
        result = self.cluster.shell(command, self.worker)
        self.note(f"$ {command}\n{result.stdout[:1500]}{result.stderr[:1500]}")
        if result.returncode != 0:
            self.miss(f"`{command}` exits with {result.returncode}: {result.stderr.strip()[:300]}")
            return False

        is_preview = "--execute" not in command and "--execute" in result.stdout + result.stderr
        return not is_preview or self.run_command(f"{command} --execute")

    def resolve(self, application, repair, cure=None, is_expiring=False):
        """Runs the printed commands, and checks that the application works again and has lost nothing by them.

        `repair` is what the team does, such as a fix of its code. It is left out if a command matches `cure`, so
        that this command must end the incident. `is_expiring` says that retention deletes unread records until then.
        """
        service = application.service
        commands = [command for command in commands_of(self.findings) if not REMOVES_NODE.match(command)]
        last = [command for command in commands if RETIRES.match(command)]
        if last and any(member.goes_on() for member in service.members):
            self.miss(f"`{last[0]}` is printed for an application that runs")

        application.excuse_deleted()
        done = []
        for command in (one for one in commands if one not in last):
            time.sleep(seconds_before(command, self.findings))
            members = service.stop() if MOVES_OFFSETS.match(command) else 0
            if self.run_command(command):
                done.append(command)
            service.start(members)

        if not (cure and any(re.match(cure, command) for command in done)):
            repair()
        if is_expiring:
            # A round of retention may have begun before the change.
            time.sleep(15)
            application.excuse_deleted()

        try:
            application.wait_until_it_works()
            self.row["recovery"] = "complete"
        except AssertionError as error:
            self.row["recovery"] = "failed"
            self.miss(f"after {done or 'the repair'}: {error}")

        if last:
            service.stop()
        done += [command for command in last if self.run_command(command)]
        self.row["commands"] = f"{len(done)} of {len(commands)}"
