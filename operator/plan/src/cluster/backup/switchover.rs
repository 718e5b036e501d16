//! Moves the role of the primary to the site in `spec.primary` (docs/internals/switchover.md has the proof).
//!
//! Each operator keeps a [`Note`] in its own brokers, and reads the other's through them. Each [`Step`] is refused by
//! the brokers unless role and note are still those from which it was planned.
//!
//! 1. The named standby *offers* to take over. The number of that note is its ticket.
//! 2. The primary stops its workers, is demoted, and *grants* that ticket.
//! 3. The standby is promoted if its present ticket is granted.
//! 4. The primary undoes its demotion only after the standby has replaced the note with the granted ticket.

pub use klamm_evidence::Site;

use super::standby::Report;
use crate::{Reason, Refusal, connect::status::Phase};
use klamm_operator_api::{Cluster, annotation};
use serde::{Deserialize, Serialize};

/// Producers wait while the standby catches up after the demotion.
const RPO_MAX_MILLIS: u64 = 10_000;

/// A note is one setting of the brokers.
const OBSTACLE_BYTES_MAX: usize = 600;

const SAME_SITE: &str = "the Cluster at the other site's address has the name of this site; correct the annotation \
                         klamm.dev/site, or the addresses in spec.sites";

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
enum Stage {
    #[default]
    Idle,
    Offering,
    /// The workers are stopped. The demotion may have happened, but no ticket is granted.
    Yielding,
    Granted(u64),
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Note {
    /// Each note has a higher one.
    number: u64,
    site: String,
    /// `spec.primary` of this site.
    primary: String,
    stage: Stage,
    /// The term of the first note. Promotions until then may have been drills.
    first_term: u64,
    /// The highest term for which `spec.primary` has named this site. A primary with a higher one has failed over.
    named_term: u64,
    /// What keeps this site from its next step.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    obstacle: Option<String>,
}

impl Note {
    /// A note of a later version is an error, and not an absent one.
    fn of(site: &Site) -> Result<Option<Self>, String> {
        let note = site.note.as_deref().map(serde_json::from_str).transpose();
        note.map_err(|_| "its operator has another version".to_owned())
    }

    #[must_use]
    pub fn text(&self) -> String {
        serde_json::json!(self).to_string()
    }
}

#[derive(Clone, Debug)]
pub struct Observed {
    /// The name of this site. Like `primary`, it is empty if the accepted spec has no sites any more.
    pub site: String,
    pub primary: String,
    pub own: Site,
    pub other: Result<Site, String>,
    /// The result of [`obstacle`], or on a primary a group of applications that has members.
    pub obstacle: Option<String>,
    /// A Connect worker or a sink that has not ended.
    pub worker: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    Write(Note),
    Demote,
    /// Writes the note once all brokers refuse producers.
    Grant(Note),
    Promote,
    /// Undoes the demotion.
    Resume,
}

/// What the status shows.
#[derive(Clone, Debug)]
pub struct State {
    pub(super) site: Option<String>,
    pub(super) phase: Phase,
    pub stops_workers: bool,
}

impl State {
    /// The state while the brokers or the accepted spec are behind. The workers stay as they are.
    #[must_use]
    pub fn waiting(cluster: &Cluster, event: &str) -> Self {
        let status = cluster.status.as_ref().and_then(|status| status.standby.as_ref());
        Self {
            site: status.and_then(|status| status.site.clone()),
            phase: Phase::Waiting(Reason::Progressing, format!("Waiting for {event}")),
            stops_workers: status.is_some_and(|status| status.workers_stopped == Some(true)),
        }
    }

    /// Adds what the brokers have answered to the step.
    pub fn explain(&mut self, answer: &str) {
        if let Phase::Waiting(_, message) = &mut self.phase {
            *message = format!("{message}: {answer}");
        }
    }

    #[must_use]
    pub fn is_done(&self) -> bool {
        matches!(self.phase, Phase::Done(_))
    }
}

pub struct Plan {
    pub step: Option<Step>,
    pub state: State,
    /// True between an offer and the end of the switchover.
    pub is_urgent: bool,
}

/// Returns what the Cluster itself has against a switchover. The texts have no figures, because each is stored.
#[must_use]
pub fn obstacle(cluster: &Cluster, report: &Report) -> Option<String> {
    let status = cluster.status.as_ref()?;
    if annotation::is_paused(cluster) {
        return Some("the Cluster is paused".to_owned());
    }
    if status.rollout.is_some() {
        return Some("the brokers are being restarted".to_owned());
    }
    if report.role != klamm_evidence::StandbyRole::Standby {
        // Afterwards neither site would delete it.
        let due = status.deletions.iter().flatten().find(|one| one.time.is_some())?;
        return Some(format!("the deletion of {} is pending", due.name));
    }

    let problem = report.problems.first().map(|one| format!("{}. {}", one.text, one.remedy));
    let is_close =
        report.rpo_millis.is_some_and(|rpo| rpo <= RPO_MAX_MILLIS) && report.offsets_age_millis.is_some();
    problem
        .or_else(|| report.differences.first().or(report.rejoin_waits_for.first()).cloned())
        .or_else(|| (!is_close).then(|| "the copy has not caught up".to_owned()))
}

/// The other site, with its note.
struct Other<'a> {
    site: &'a Site,
    note: Note,
}

/// The next stage, or with an unchanged stage the next step.
struct Decision {
    stage: Stage,
    step: Option<Step>,
    phase: Phase,
    obstacle: Option<String>,
}

impl Decision {
    fn new(stage: Stage, phase: impl Into<Phase>) -> Self {
        Self { stage, step: None, phase: phase.into(), obstacle: None }
    }

    fn waiting(stage: Stage, message: String) -> Self {
        Self::new(stage, Phase::Waiting(Reason::SwitchingOver, message))
    }

    fn blocked(stage: Stage, site: &str, obstacle: &str) -> Self {
        let obstacle = obstacle[..obstacle.floor_char_boundary(OBSTACLE_BYTES_MAX)].to_owned();
        Self { obstacle: Some(obstacle.clone()), ..Self::waiting(stage, waits_at(site, &obstacle)) }
    }

    fn then(self, step: Step) -> Self {
        Self { step: Some(step), ..self }
    }
}

fn waits_at(site: &str, obstacle: &str) -> String {
    format!("The switchover waits in {site}: {obstacle}")
}

#[must_use]
pub fn plan(observed: &Observed) -> Plan {
    let own = &observed.own;
    let site = Some(observed.site.clone()).filter(|name| !name.is_empty());
    let stored = match Note::of(own) {
        Ok(stored) => stored,
        Err(_) => {
            let message = "a later operator has managed spec.sites; upgrade this one";
            let phase = Refusal::new(Reason::NewerOperator, message).into();
            return Plan { step: None, state: State { site, phase, stops_workers: false }, is_urgent: false };
        }
    };

    let mut note =
        stored.clone().unwrap_or(Note { first_term: own.term, named_term: own.term, ..Note::default() });
    note.site.clone_from(&observed.site);
    note.primary.clone_from(&observed.primary);
    note.named_term = match observed.site == observed.primary {
        true => own.term + u64::from(own.is_standby),
        false => note.named_term.min(own.term),
    };

    let other = observed.other.as_ref().map_err(String::clone).and_then(|site| {
        let note = Note::of(site)?.filter(|note| !note.site.is_empty()).ok_or("it has no spec.sites yet")?;
        match note.site == observed.site {
            true => Err(SAME_SITE.to_owned()),
            false => Ok(Other { site, note }),
        }
    });
    let Decision { stage, step, phase, obstacle } = match own.is_standby {
        _ if site.is_none() => Decision::new(Stage::Idle, Phase::Done("The Cluster has no sites".to_owned())),
        true => of_standby(observed, &note, &other),
        false => of_primary(observed, &note, &other),
    };

    // The advice to fail over would be wrong here.
    let phase = match &other {
        Err(error) if error == SAME_SITE => Refusal::new(Reason::InvalidSpec, SAME_SITE).into(),
        _ => phase,
    };

    // A step acts only on a stored note. A grant is stored after its step.
    let next = Note { stage, obstacle, ..note };
    let step = match (stored.as_ref() == Some(&next), stage) {
        (true, _) => step,
        (false, Stage::Granted(_)) if stage != note.stage => {
            Some(Step::Grant(Note { number: next.number + 1, ..next }))
        }
        (false, _) => Some(Step::Write(Note { number: next.number + 1, ..next })),
    };

    // The name stays until the note is written, so that the operator comes back for that.
    let site = site.or_else(|| stored.map(|stored| stored.site).filter(|name| !name.is_empty()));
    let stops_workers = matches!(stage, Stage::Yielding | Stage::Granted(_));
    let is_urgent = step.is_some() || stage != Stage::Idle;
    Plan { step, state: State { site, phase, stops_workers }, is_urgent }
}

fn follows(one: &Site, other: &Site) -> bool {
    one.source_cluster_id.as_ref() == Some(&other.cluster_id)
}

/// Returns true if `one` was promoted after `other`, and that was no drill from before `spec.sites`.
fn succeeds((one, note): (&Site, &Note), other: &Site) -> bool {
    let is_related = follows(one, other) || follows(other, one);
    is_related && one.term > other.term && (one.term > note.first_term || note.primary == note.site)
}

fn failed_over(site: &str) -> Decision {
    let message = format!(
        "{site} was promoted by a command, and stays the primary. Set spec.primary to {site}; a later change switches \
         back"
    );
    Decision::new(Stage::Idle, Refusal::new(Reason::FailedOver, message))
}

/// Returns the other site's ticket, or the reason why it makes no offer that this site can take.
fn offer(observed: &Observed, other: &Result<Other<'_>, String>) -> Result<u64, String> {
    let primary = &observed.primary;
    let Other { site, note } =
        other.as_ref().map_err(|error| format!("The switchover waits for {primary}: {error}"))?;

    if note.primary != *primary || note.site != *primary {
        return Err(format!("The switchover waits until {} has the same spec.primary", note.site));
    }
    if note.stage == Stage::Offering && site.is_standby && follows(site, &observed.own) {
        return Ok(note.number);
    }
    Err(waits_at(primary, note.obstacle.as_deref().unwrap_or("its operator has not answered yet")))
}

fn of_primary(observed: &Observed, note: &Note, other: &Result<Other<'_>, String>) -> Decision {
    let Observed { site, primary, own, .. } = observed;
    if own.is_promoting {
        return Decision::waiting(Stage::Idle, "The topics are being promoted".to_owned());
    }

    if let Some(other) = other.as_ref().ok().filter(|other| !other.site.is_standby) {
        let name = &other.note.site;
        if succeeds((other.site, &other.note), own) {
            return Decision::waiting(Stage::Idle, format!("{name} was promoted; demoting"))
                .then(Step::Demote);
        }
        if succeeds((own, note), other.site) {
            return Decision::waiting(Stage::Idle, format!("Waiting until {name} has demoted itself"));
        }
        let message = "both sites take records, and neither is known to be the later one. Run `klamm standby rejoin` \
                       in the one that is to follow";
        return Decision::new(Stage::Idle, Refusal::new(Reason::TwoPrimaries, message));
    }

    if site == primary {
        return Decision::new(Stage::Idle, Phase::Done(format!("{site} is the primary")));
    }
    if own.term > note.named_term {
        return failed_over(site);
    }
    if let Err(message) = offer(observed, other) {
        return Decision::waiting(Stage::Idle, message);
    }

    match (&observed.obstacle, &observed.worker) {
        (Some(obstacle), _) => Decision::blocked(Stage::Idle, site, obstacle),
        (None, Some(worker)) => Decision::blocked(Stage::Yielding, site, worker),
        (None, None) => Decision::waiting(Stage::Yielding, format!("Demoting {site}")).then(Step::Demote),
    }
}

fn of_standby(observed: &Observed, note: &Note, other: &Result<Other<'_>, String>) -> Decision {
    let Observed { site, primary, own, .. } = observed;

    // An answer with a lower term is from before the last promotion of this site.
    let leader = other.as_ref().ok().filter(|other| !other.site.is_standby && other.site.term >= own.term);
    if leader.is_none()
        && let Some(decision) = hand_over(observed, note, other)
    {
        return decision;
    }

    match (other, leader) {
        (_, Some(leader)) if site == primary && leader.site.term > leader.note.named_term => {
            failed_over(&leader.note.site)
        }
        (Ok(other), _) if site == primary => take_over(observed, note, other),
        (Err(error), _) if site == primary => {
            let message = format!(
                "The switchover waits for the other site: {error}. If that is lost, or does not exist yet, run `klamm \
                 standby failover` here"
            );
            Decision::waiting(Stage::Idle, message)
        }
        _ => Decision::new(Stage::Idle, Phase::Done(format!("{site} is the standby of {primary}"))),
    }
}

/// Steps 2 and 4, while the other site is not known to be the primary. Returns `None` if neither applies.
fn hand_over(observed: &Observed, note: &Note, other: &Result<Other<'_>, String>) -> Option<Decision> {
    let Observed { site, primary, own, .. } = observed;
    let granted = if let Stage::Granted(ticket) = note.stage { Some(ticket) } else { None };
    let is_demoted = own.source_cluster_id.is_none();

    // Two new sites follow each other. The standby of a third cluster has nothing to hand over.
    let may_grant = site != primary && (is_demoted || other.as_ref().is_ok_and(|one| follows(own, one.site)));
    let ticket = offer(observed, other).ok().filter(|ticket| may_grant && Some(*ticket) >= granted);
    if let Some(ticket) = ticket {
        return Some(Decision::waiting(
            Stage::Granted(ticket),
            format!("Waiting for the promotion of {primary}"),
        ));
    }

    let is_withdrawn =
        |ticket| other.as_ref().is_ok_and(|one| one.site.is_standby && one.note.number > ticket);
    if granted.is_some_and(|ticket| !is_withdrawn(ticket)) {
        let cause = other.as_ref().err().map_or("its operator has not answered yet", String::as_str);
        let message = format!(
            "{site} is demoted, and the other site may be promoted: {cause}. If that is lost, run `klamm standby \
             failover` here"
        );
        return Some(Decision::waiting(note.stage, message));
    }

    let resumes = is_demoted && matches!(note.stage, Stage::Yielding | Stage::Granted(_));
    resumes.then(|| Decision::waiting(note.stage, "Cancelling the switchover".to_owned()).then(Step::Resume))
}

/// Steps 1 and 3.
fn take_over(observed: &Observed, note: &Note, other: &Other<'_>) -> Decision {
    let (site, name) = (&observed.site, &other.note.site);
    if other.note.primary != *site {
        return Decision::waiting(
            Stage::Idle,
            format!("The switchover waits until {name} has the same spec.primary"),
        );
    }

    let stray = (!follows(&observed.own, other.site)).then_some("it does not follow the other site");
    if let Some(obstacle) = observed.obstacle.as_deref().or(stray) {
        return Decision::blocked(Stage::Idle, site, obstacle);
    }
    if other.site.is_standby
        && note.stage == Stage::Offering
        && other.note.stage == Stage::Granted(note.number)
    {
        return Decision::waiting(Stage::Offering, format!("Promoting {site}")).then(Step::Promote);
    }
    let obstacle = other.note.obstacle.as_deref().unwrap_or("it is not demoted yet");
    Decision::waiting(Stage::Offering, waits_at(name, obstacle))
}
