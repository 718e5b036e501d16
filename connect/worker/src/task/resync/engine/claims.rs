//! Ends the claims whose rows somebody else has deleted from the copy, such as a person or a foreign key.
//!
//! Otherwise such a claim would outlast its key in the source, and pass for proof once an application uses that key.
//!
//! 1. The claims are read first, so the row of each was committed before the scan.
//! 2. A scan that misses the row shows that it has gone, or that a record has touched it since.
//! 3. Such a record has stored a newer claim or a deletion, and the release leaves those alone.

use super::{Scope, Site, census::Scan};
use crate::bugs::Bug;
use klamm_connect_api::{ClaimPage, ClaimStore, Result, ranges::KeyRange};
use std::collections::BTreeSet;

/// A claim takes about as much memory here as this number of rows in a comparison.
const ROWS_PER_CLAIM: usize = 5;

pub async fn release_orphaned_claims(site: &mut dyn Site, scope: &Scope) -> Result<()> {
    if scope.claims != ClaimStore::Open || Bug::KeepOrphanedClaims.is_active() {
        return Ok(());
    }

    let mut pages = Vec::new();
    let mut count = 0;
    let mut cursor = None;
    loop {
        let page = site.read_claims(cursor.as_deref()).await?;
        count += page.key_hashes.len();
        cursor.clone_from(&page.next);
        pages.push(page);

        if cursor.is_none() || count * ROWS_PER_CLAIM >= scope.rows_max {
            release_among(site, std::mem::take(&mut pages)).await?;
            count = 0;
        }
        if cursor.is_none() {
            return Ok(());
        }
    }
}

async fn release_among(site: &mut dyn Site, pages: Vec<ClaimPage>) -> Result<()> {
    let mut orphaned = BTreeSet::from_iter(pages.iter().flat_map(|page| &page.key_hashes).copied());

    let all = [KeyRange::default()];
    let mut scan = Scan::new(&all);
    while !orphaned.is_empty()
        && let Some(rows) = scan.next(site).await?
    {
        for hash in rows.iter().flat_map(|row| &row.key_hashes) {
            orphaned.remove(hash);
        }
    }

    for mut page in pages {
        page.key_hashes.retain(|hash| orphaned.contains(hash));
        if !page.key_hashes.is_empty() {
            site.release_claims(&page).await?;
        }
    }
    Ok(())
}
