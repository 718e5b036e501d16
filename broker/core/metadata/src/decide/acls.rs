//! Creation and deletion of ACLs.

use super::{RECORDS_MAX, Refused};
use crate::{Image, Record, image::acl_record};
use klamm_protocol::{ErrorCode, RemoveAccessControlEntryRecord};
use klamm_security::acl::{Acl, AclFilter, CLUSTER_NAME, InvalidAcl, PatternFilter};
use klamm_settings::{METADATA_VERSION, METADATA_VERSION_NETWORK_ACLS};
use klamm_types::{Str, Uuid};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// The most ACLs in the response to a deletion. Each filter lists all that it selects.
const SELECTED_MAX: usize = 10 * RECORDS_MAX;

/// The most comparisons of an ACL with a filter that does not select it, beyond one for each ACL.
const MISSES_MAX: usize = 10_000_000;

/// The name, principal and host that the ACLs of a filter have. `None` where they may differ.
type FilterKey<'a> = [Option<&'a Str>; 3];

/// The ACLs that a filter selects.
pub type SelectedAcls = Vec<Arc<Acl>>;

/// Adds the valid ACLs that do not exist yet. Returns a result for each.
pub fn create_acls(
    image: &Image,
    acls: &[Result<Acl, Refused>],
    mut new_id: impl FnMut() -> Uuid,
) -> (Vec<Record>, Vec<Result<(), Refused>>) {
    let mut created = BTreeSet::new();
    let mut records = Vec::new();
    let mut create = |acl: &Result<Acl, Refused>| {
        let acl = acl.as_ref().map_err(Clone::clone)?;
        acl.validate().map_err(|error| refuse_acl(&error))?;
        if image.security().acls().contains(acl) {
            return Ok(());
        }

        check_network(image, acl)?;
        if created.insert(acl.clone()) {
            records.push(acl_record(new_id(), acl).into());
        }
        Ok(())
    };
    let results = acls.iter().map(&mut create).collect();
    (records, results)
}

fn refuse_acl(error: &InvalidAcl) -> Refused {
    let text = match error {
        InvalidAcl::EmptyName => "Invalid empty resource name".to_owned(),
        InvalidAcl::ClusterName => format!("The only valid name for the CLUSTER resource is {CLUSTER_NAME}"),
        InvalidAcl::Principal(principal) => format!(
            "Could not parse principal from `{principal}` (no colon is present separating the principal type from \
             the principal name); write for example User:alice"
        ),
        InvalidAcl::EmptyHost => "Host pattern cannot be null or empty; write * for all hosts".to_owned(),
        InvalidAcl::Network(host) => {
            format!("Invalid CIDR notation '{host}': write for example 10.0.0.0/8 or 2001:db8::/32")
        }
    };
    Refused::new(ErrorCode::InvalidRequest, text)
}

/// Below that level a broker may run, or come back, for which a network matches no client.
fn check_network(image: &Image, acl: &Acl) -> Result<(), Refused> {
    if !acl.is_for_network() || image.features.level(METADATA_VERSION) >= METADATA_VERSION_NETWORK_ACLS {
        return Ok(());
    }

    let text = format!(
        "the host {} needs {METADATA_VERSION} 4.4-IV1: upgrade all nodes, and run `klamm cluster finalize-upgrade`",
        acl.host
    );
    Err(Refused::new(ErrorCode::UnsupportedVersion, text))
}

/// Deletes the ACLs that one of the filters selects. Returns those of each filter.
///
/// Reads the ACLs once, and compares each only with the filters that have its name, principal and host, or leave them
/// open.
///
/// # Errors
/// `INVALID_REQUEST` if there are too many.
pub fn delete_acls(
    image: &Image,
    filters: &[AclFilter],
) -> Result<(Vec<Record>, Vec<SelectedAcls>), Refused> {
    let mut by_key: BTreeMap<FilterKey<'_>, Vec<usize>> = BTreeMap::new();
    for (place, filter) in filters.iter().enumerate() {
        let name = filter.name.as_ref().filter(|_| filter.pattern_type != PatternFilter::Match);
        by_key.entry([name, filter.principal.as_ref(), filter.host.as_ref()]).or_default().push(place);
    }
    let shapes: BTreeSet<[bool; 3]> = by_key.keys().map(|key| key.map(|field| field.is_some())).collect();
    let acls = image.security().acls();
    let (mut records, mut selected) = (Vec::new(), vec![SelectedAcls::new(); filters.len()]);
    let (mut hits, mut misses) = (0, 0_usize);
    for (id, acl) in acls.iter() {
        let fields = [&acl.pattern.name, &acl.principal, &acl.host];
        let keys = shapes.iter().map(|shape| [0, 1, 2].map(|at| shape[at].then_some(fields[at])));
        let hits_before = hits;
        for place in keys.filter_map(|key| by_key.get(&key)).flatten() {
            if filters[*place].matches(acl) {
                selected[*place].push(Arc::clone(acl));
                hits += 1;
            } else {
                misses += 1;
            }
        }
        if hits > hits_before {
            records.push(RemoveAccessControlEntryRecord { id: *id }.into());
        }
        check_deletion(records.len(), hits, misses.saturating_sub(acls.len()))?;
    }
    Ok((records, selected))
}

fn check_deletion(deleted: usize, selected: usize, misses: usize) -> Result<(), Refused> {
    let message = if deleted > RECORDS_MAX {
        format!("Cannot remove more than {RECORDS_MAX} acls in a single delete operation.")
    } else if selected > SELECTED_MAX {
        format!(
            "the filters of one request select at most {SELECTED_MAX} ACLs together, but these select more"
        )
    } else if misses > MISSES_MAX {
        format!("the filters need more than {MISSES_MAX} comparisons: send fewer, or name their principals")
    } else {
        return Ok(());
    };
    Err(Refused::new(ErrorCode::InvalidRequest, message))
}
