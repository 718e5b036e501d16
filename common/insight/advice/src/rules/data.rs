//! Rules about damaged and lost records, and about compaction.

use super::{Check, Rule};
use crate::{
    Alert, Component,
    Severity::{Critical, Warning},
    Subject,
    text::count,
};

pub(super) const RULES: &[Rule] = &[
    Rule {
        name: "damaged-partitions",
        title: "Partitions have corrupt records",
        effect: "Consumers of this broker cannot read past the damage until it is repaired.",
        reports: "Records that a broker cannot read, and has not [repaired](../guides/damage.md) yet. Klamm only.",
        cause: Some(Component::Data.rank(55)),
        alerts: &[Alert {
            name: "PartitionsDamaged",
            severity: Critical,
            minutes: 1,
            query: Some("klamm_partitions_damaged > 0"),
            runbook: "Bring back the other replicas, or [skip the \
                      records](../guides/damage.md#skip-records-that-no-replica-has).",
        }],
        check: damaged_partitions,
    },
    Rule {
        name: "coordinator-failed",
        title: "A coordinator cannot load its log",
        effect: "Its consumer groups or transactional ids are unavailable.",
        reports: "A partition of `__consumer_offsets` or `__transaction_state` that its leader cannot read or \
                  create. Klamm only.",
        cause: Some(Component::Data.rank(115)),
        alerts: &[
            Alert {
                name: "GroupCoordinatorFailed",
                severity: Critical,
                minutes: 1,
                query: Some("klamm_group_coordinators{state=\"failed\"} > 0"),
                runbook: "The log has the cause. If this broker's disk is full, free some space or inodes. Otherwise \
                          stop the broker, so that another replica leads.",
            },
            Alert {
                name: "TransactionCoordinatorFailed",
                severity: Critical,
                minutes: 1,
                query: Some("klamm_transaction_coordinators{state=\"failed\"} > 0"),
                runbook: "Proceed as for `KlammGroupCoordinatorFailed`.",
            },
        ],
        check: coordinator_failed,
    },
    Rule {
        name: "truncated-records",
        title: "A leader lacks committed records",
        effect: "Acknowledged records are no longer in their topic.",
        reports: "Committed records that a follower has set aside in the last hour. Klamm only.",
        cause: Some(Component::Data.rank(116)),
        alerts: &[Alert {
            name: "CommittedRecordsCut",
            severity: Warning,
            minutes: 1,
            query: Some("rate(klamm_log_cut_committed_records_total[1h]) > 0"),
            runbook: "The follower has [kept them in files](../guides/damage.md#files-with-lost-records).",
        }],
        check: truncated_records,
    },
    Rule {
        name: "repaired-logs",
        title: "A broker has repaired corrupt segments",
        effect: "A disk that has damaged one file may damage more.",
        reports: "Repairs in the last hour. Klamm only.",
        cause: None,
        alerts: &[Alert {
            name: "LogsRepaired",
            severity: Warning,
            minutes: 1,
            query: Some("rate(klamm_log_repairs_total[1h]) > 0"),
            runbook: "Check its disk: [damage](../guides/damage.md).",
        }],
        check: repaired_logs,
    },
    Rule {
        name: "orphan-transactions",
        title: "Hanging transactions were aborted",
        effect: "Consumers with isolation.level=read_committed do not get their records.",
        reports: "Transactions that a leader has aborted in the last hour, because no coordinator knew them. Klamm \
                  only.",
        cause: None,
        alerts: &[Alert {
            name: "OrphanTransactionsAborted",
            severity: Warning,
            minutes: 1,
            query: Some("rate(klamm_orphan_transactions_aborted_total[1h]) > 0"),
            runbook: "The log names partition and producer. Check that `transaction.partition.verification.enable` is \
                      on, and whether an unclean election has lost a marker.",
        }],
        check: orphan_transactions,
    },
    Rule {
        name: "compaction-failing",
        title: "Partitions cannot be compacted",
        effect: "They grow until the disk is full.",
        reports: "Partitions at which the log cleaner has given up. Klamm only.",
        cause: Some(Component::Data.rank(117)),
        alerts: &[Alert {
            name: "CompactionFails",
            severity: Warning,
            minutes: 10,
            query: Some("klamm_compaction_uncleanable_partitions > 0"),
            runbook: "The log names the partition. Reassign this replica to another broker, while another replica \
                      leads.",
        }],
        check: compaction_failing,
    },
    Rule {
        name: "compaction-held-back",
        title: "Compaction waits for a replica",
        effect: "Tombstones and transaction markers stay, so the logs grow.",
        reports: "Compacted logs that keep expired tombstones or markers for another replica. Klamm only.",
        cause: None,
        alerts: &[Alert {
            name: "CompactionHeldBack",
            severity: Warning,
            minutes: 30,
            query: Some("klamm_compaction_held_back_partitions > 0"),
            runbook: "The log names the partitions. Start that broker, check its `log.cleaner.*` settings, or \
                      reassign its replicas.",
        }],
        check: compaction_held_back,
    },
];

fn damaged_partitions(check: &mut Check<'_>) {
    for (id, vitals) in check.vitals().into_iter().filter(|(_, vitals)| vitals.damaged_partitions > 0) {
        check.fail(Critical, format!("broker {id} has damaged partitions"));

        let partitions = count(vitals.damaged_partitions as usize, "partition");
        let evidence =
            format!("Records cannot be read in {partitions}: {}.", vitals.damaged_examples.join(", "));
        let change = "Bring back the other replicas, from which the broker repairs itself. If none has the records, \
                      restore the topic or skip them; the broker's log has the topic setting for that.";
        check.report(Critical, Subject::Broker(id), evidence, change);
    }
}

fn coordinator_failed(check: &mut Check<'_>) {
    for (id, coordinators) in check.coordinators().into_iter().filter(|(_, all)| all.failed > 0) {
        check.fail(Critical, format!("coordinators on broker {id} have failed"));

        let evidence = format!(
            "It cannot load {} of internal topics.",
            count(coordinators.failed as usize, "partition")
        );
        let change = "Its log has the cause. If its disk is full, free some space or inodes. Otherwise stop it, so \
                      that another replica leads.";
        check.report(Critical, Subject::Broker(id), evidence, change);
    }
}

fn truncated_records(check: &mut Check<'_>) {
    for (id, records) in check.counts(1, |vitals| vitals.recent.truncated_records) {
        check.fail(Warning, format!("broker {id} had committed records that its leader lacks"));

        let evidence = format!("It has set {} aside in the last hour.", count(records, "record"));
        let change = "Its log names the files that have them. Produce them again if you need them.";
        check.report(Warning, Subject::Broker(id), evidence, change);
    }
}

fn repaired_logs(check: &mut Check<'_>) {
    for (id, segments) in check.counts(1, |vitals| vitals.recent.repaired_segments) {
        let evidence = format!("It has repaired {} in the last hour.", count(segments, "segment"));
        check.report(
            Warning,
            Subject::Broker(id),
            evidence,
            "Check its disk, its memory and the kernel log.",
        );
    }
}

fn orphan_transactions(check: &mut Check<'_>) {
    for (id, aborted) in check.counts(1, |vitals| vitals.recent.orphan_transactions) {
        let evidence = format!("It has aborted {} in the last hour.", count(aborted, "transaction"));
        let change =
            "Its log names the producers. Check that transaction.partition.verification.enable is on.";
        check.report(Warning, Subject::Broker(id), evidence, change);
    }
}

fn compaction_failing(check: &mut Check<'_>) {
    for (id, partitions) in check.counts(1, |vitals| vitals.uncleanable_partitions) {
        check.fail(Warning, format!("compaction fails on broker {id}"));

        let evidence = format!("The log cleaner has given up on {}.", count(partitions, "partition"));
        let change =
            "Its log names them. Reassign these replicas to another broker, while another replica leads.";
        check.report(Warning, Subject::Broker(id), evidence, change);
    }
}

fn compaction_held_back(check: &mut Check<'_>) {
    for (id, replicas) in check.counts(1, |vitals| vitals.held_back_compactions) {
        let evidence = format!("Its log cleaner waits for {} on other brokers.", count(replicas, "replica"));
        let change =
            "Its log names them. Start their broker, check its log.cleaner settings, or reassign them.";
        check.report(Warning, Subject::Broker(id), evidence, change);
    }
}
