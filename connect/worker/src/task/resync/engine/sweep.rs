//! The sink's half of a resync. It keeps no state, so it can be repeated after a kill at any point.

use super::{
    Consent, Doubt, Scope, Site,
    census::Census,
    consent::{doomed, hold},
};
use klamm_connect_api::{Offsets, Result, ranges::KeyRange};
use klamm_connect_client::{CopyResync, CopyState};

/// Each row that the table had at `to` has a record between these offsets.
pub struct Proof {
    pub from: Offsets,
    pub to: Offsets,
}

/// The sink must have committed `proof.to`. Also returns the doubts for which rows were kept.
pub async fn sweep_stale_rows(
    site: &mut dyn Site,
    scope: &Scope,
    proof: &Proof,
    consent: Option<Consent>,
) -> Result<(CopyResync, Vec<Doubt>)> {
    let mut census = Census::new(scope, proof.from.clone());
    census.advance(site, &proof.to).await?;
    let is_empty = census.upserts == 0;

    census.follow(site).await?;
    census.check_complete()?;

    let all = [KeyRange::default()];
    let surplus = census.sweep(site, &all, &[]).await?;
    let mut doubts = census.doubts(&surplus);
    doubts.extend((is_empty && !scope.may_be_empty).then_some(Doubt::EmptyTable));

    let mut report = CopyResync {
        state: CopyState::Done,
        unconfirmed: surplus.rows,
        foreign: surplus.foreign,
        sample: surplus.sample,
        ..CopyResync::default()
    };
    if surplus.rows == 0 {
        return Ok((report, Vec::new()));
    }
    if let Some(state) = hold(&doubts, consent) {
        let reasons = doubts.iter().map(Doubt::to_string).collect();
        return Ok((CopyResync { state, reasons, ..report }, doubts));
    }

    report.deleted = census.sweep(site, &all, doomed(consent)).await?.deleted;
    Ok((report, Vec::new()))
}
