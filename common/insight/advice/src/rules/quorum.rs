//! Rules about the metadata quorum.

use super::{Check, Rule};
use crate::{
    Alert, Component, Condition, Quorum,
    Severity::{Critical, Hint, Warning},
    Subject, Voter,
    text::{capital, count, list, verb},
};
use std::time::Duration;

pub(super) const RULES: &[Rule] = &[
    Rule {
        name: "no-quorum",
        title: "The metadata quorum has no leader",
        effect: "No partition gets a new leader, and no replica leaves the ISR. Producers and consumers go on, but \
                 acks=all, consumer groups and transactions wait where a replica is down. The brokers show the state \
                 from before the outage.",
        reports: "Brokers that respond, but no controller. Klamm also says which voters to start.",
        cause: Some(Component::Quorum.rank(10)),
        alerts: &[Alert {
            name: "QuorumLost",
            severity: Critical,
            minutes: 1,
            query: None,
            runbook: "Start the controllers that are down, until a majority of the voters runs. If they run, check \
                      their disk space and the network between them. `klamm doctor` names them. If only one \
                      node raises the alert, that node is cut off.",
        }],
        check: no_quorum,
    },
    Rule {
        name: "fragile-quorum",
        title: "The metadata quorum tolerates no failure",
        effect: "If one more voter fails, no leader can be elected and no topic can be changed.",
        reports: "A metadata quorum that would lose its majority if one more voter failed; only a hint for a whole \
                  cluster of one or two brokers.",
        cause: Some(Component::Quorum.rank(80)),
        alerts: &[Alert {
            name: "QuorumDegraded",
            severity: Warning,
            minutes: 10,
            query: None,
            runbook: "Bring the voter back before you stop any other. If it runs, its `/readyz` names the cause. If \
                      it has lost its disk, format a new one with `--no-initial-controllers`; the operator does that \
                      by itself.",
        }],
        check: fragile_quorum,
    },
];

fn no_quorum(check: &mut Check<'_>) {
    let state = check.state;
    let error = match &state.quorum {
        Quorum::Led { .. } => return,
        Quorum::Hidden(reason) => return check.skip(reason),
        Quorum::Silent(error) => error,
    };

    let evidence = state.brokers.values().flat_map(|broker| &broker.evidence);
    let views: Vec<_> = evidence.flat_map(|evidence| &evidence.quorum).collect();
    let voters = views.first().map_or(&[][..], |view| &view.voters);
    let mut absent = state.brokers_in(&[Condition::Silent, Condition::Fenced]);
    absent.retain(|id| voters.is_empty() || voters.contains(id));

    let lacks_majority = !voters.is_empty() && voters.len() - absent.len() <= voters.len() / 2;
    if !lacks_majority && views.iter().any(|view| view.is_active_controller) {
        return check.skip("the broker that was asked does not reach the active controller");
    }

    // A node that is only a controller has no address for clients, so nothing shows which of those run.
    let is_only_controller = |id: &&i32| !state.places.contains_key(*id);
    let controllers: Vec<_> = voters.iter().filter(is_only_controller).collect();
    let blames_brokers = !absent.is_empty() && (lacks_majority || controllers.is_empty());
    let step = match (blames_brokers, controllers.is_empty()) {
        (true, _) => format!("start {}", list("broker", &absent)),
        (_, false) => format!("check {}", list("controller", &controllers)),
        _ => "check the controllers, and the network between them".to_owned(),
    };

    let lacks = if lacks_majority { "majority" } else { "leader" };
    check.fault(Critical, format!("The metadata quorum has no {lacks}: {step}."), [format!("no {lacks}")]);

    let mut evidence = format!("No controller answers: {error}.");
    if lacks_majority {
        evidence +=
            &format!(" Of {}, {} {} down.", count(voters.len(), "voter"), absent.len(), verb(absent.len()));
    }

    // The metadata has no address of a fenced broker, so one that runs looks like one that is down.
    let mut change = format!("{}.", capital(&step));
    if blames_brokers {
        change += " If a broker runs already, check its disk space and its link to the other voters.";
    }

    check.report(Critical, Subject::Cluster, evidence, change);
}

fn fragile_quorum(check: &mut Check<'_>) {
    let state = check.state;
    let (voters, observers) = match &state.quorum {
        Quorum::Led { voters, .. } if voters.is_empty() => return,
        Quorum::Led { voters, observers, .. } => (voters, observers),
        Quorum::Hidden(reason) | Quorum::Silent(reason) => return check.skip(reason),
    };

    // A node can be back with a new disk before its voter is behind. It follows the log as an observer then.
    let has_new_disk = |voter: &Voter| {
        let is_later = |one: &Voter| one.behind < voter.behind.or(Some(Duration::MAX));
        observers.iter().any(|one| one.id == voter.id && !one.is_behind() && is_later(one))
    };
    let lost = || voters.iter().filter(|voter| voter.is_behind() || has_new_disk(voter));

    let failed: Vec<_> = lost().map(|voter| voter.id).collect();
    for id in &failed {
        let problem = format!("voter {id} is behind");
        match state.fenced.contains(id) {
            true => check.effect(Warning, [problem]),
            false => {
                check.fault(Warning, format!("Voter {id} does not follow the metadata quorum."), [problem])
            }
        }
    }
    if voters.len() - failed.len() > voters.len() / 2 + 1 {
        return;
    }

    let size = count(voters.len(), "voter");
    if failed.is_empty() {
        // Whoever runs fewer than three brokers has not planned for a failure.
        let severity = if state.brokers.len() >= 3 { Warning } else { Hint };
        let change = "In production, run at least three brokers, and make three or five nodes voters. Without the \
                      operator, a controller becomes one with controller.quorum.auto.join.enable=true.";
        check.report(severity, Subject::Cluster, format!("It has {size}, and needs a majority."), change);
    } else {
        let evidence = format!("It has {size}. Not up to date: {}.", list("node", &failed));
        let change = match lost().all(has_new_disk) {
            true => {
                "Stop no other node. These run with a new disk, and get their votes back within seconds. If not, \
                 upgrade all controllers, remove controller.quorum.auto.join.enable=false, and read the log of the \
                 active controller."
            }
            false => {
                "Bring these nodes back before you stop any other. If one runs, its /readyz names the cause. Without \
                 the operator, format a new disk with --no-initial-controllers, or give a node up with `klamm cluster \
                 remove NODE`."
            }
        };
        check.report(Warning, Subject::Cluster, evidence, change);
    }
}
