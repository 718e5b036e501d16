//! The findings of `klamm doctor`.

use crate::{
    problem::Problem,
    ui::{self, Tone},
    visit::Visit,
};
use klamm_advice::{Advice, Finding, Severity, State, Subject, advise};
use klamm_console_core::{text::Name, units};
use maud::{Markup, html};
use std::time::{Duration, Instant};

pub const EVERY: Duration = Duration::from_secs(10);

const FINDINGS_MAX: usize = 30;

#[derive(Default)]
pub struct Advised {
    /// The rules about rates compare with this state.
    earlier: Option<State>,
    shown: Option<(Instant, Markup)>,
}

/// Shows recent advice without a wait for the cluster.
pub fn known(visit: &Visit) -> Markup {
    let shown = visit.user.advised.try_lock().ok().and_then(|advised| advised.shown.clone());
    let recent = shown.filter(|(at, _)| at.elapsed() < 3 * EVERY).map(|(_, shown)| shown);
    recent.unwrap_or_else(|| html! { p #advice .card.note { "The console is looking at the cluster…" } })
}

pub async fn refresh(visit: &Visit) -> Markup {
    let mut advised = visit.user.advised.lock().await;
    if let Some((_, shown)) = advised.shown.as_ref().filter(|(at, _)| at.elapsed() < EVERY) {
        return shown.clone();
    }
    let content = match klamm_observer::observe(visit.cluster()).await {
        Ok(state) => {
            let advice = advise(&state, advised.earlier.as_ref());
            advised.earlier = Some(state);
            show(&advice)
        }
        Err(error) => html! { p.card.note { "There is no advice: " (Name(&Problem::from(error).message)) } },
    };
    let shown = html! { div #advice { (content) } };
    advised.shown = Some((Instant::now(), shown.clone()));
    shown
}

fn show(advice: &Advice) -> Markup {
    let more = advice.findings.len().saturating_sub(FINDINGS_MAX);
    html! {
        div.card {
            @for finding in advice.findings.iter().take(FINDINGS_MAX) { (self::finding(finding)) }
            p.note {
                @if advice.findings.is_empty() { "Nothing to change. " }
                @if more > 0 { (units::counted(more, "more finding")) ". " }
                (units::counted(advice.passed.len(), "check")) " passed"
                @if !advice.skipped.is_empty() { ", " (advice.skipped.len()) " could not run" }
                ". " code { "klamm doctor" } " has the details."
            }
        }
    }
}

fn finding(finding: &Finding) -> Markup {
    let tone = match finding.severity {
        Severity::Critical => Tone::Bad,
        Severity::Warning => Tone::Warn,
        Severity::Hint => Tone::Plain,
    };
    html! {
        section.finding {
            h3 {
                (ui::badge(tone, finding.severity.name())) " " (finding.title) " "
                span.muted {
                    @match &finding.subject {
                        Subject::Topic(name) => { "topic " (ui::link("topics", name)) }
                        Subject::Group(name) => { "group " (ui::link("groups", name)) }
                        other => (Name(&other.to_string())),
                    }
                }
            }
            p { (ui::with_code(&finding.evidence)) " " span.muted { (ui::with_code(finding.effect)) } }
            p { b { "Change: " } (ui::with_code(&finding.change)) }
        }
    }
}
