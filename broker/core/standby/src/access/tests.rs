use super::*;
use klamm_metadata::decide::{apply, create_acls};
use klamm_security::acl::{CLUSTER_NAME, Pattern, PatternType};
use klamm_settings::Values;

/// `-` in front of the principal denies, and a topic without a name is the cluster.
fn acl(text: &str) -> Acl {
    let (principal, topic) = text.split_once(' ').unwrap_or((text, ""));
    let (resource_type, name, operation) = match topic {
        "" => (ResourceType::Cluster, CLUSTER_NAME, Operation::Alter),
        _ => (ResourceType::Topic, topic, Operation::Read),
    };
    Acl {
        pattern: Pattern { resource_type, pattern_type: PatternType::Literal, name: name.into() },
        principal: format!("User:{}", principal.trim_start_matches('-')).into(),
        host: "*".into(),
        operation,
        permission: if principal.starts_with('-') { Permission::Deny } else { Permission::Allow },
    }
}

#[derive(Default)]
struct Standby {
    image: Image,
    supervisor: Supervisor,
    file: Values,
    ids: u128,
}

impl Standby {
    fn new(settings: &[(&str, &str)], own: &[&str]) -> Self {
        let file = settings.iter().map(|(name, value)| ((*name).into(), (*value).into())).collect();
        let mut this = Self { file, ..Self::default() };
        this.apply(&[Role { is_promoted: false, source_cluster: "source".into() }.record()]);

        for text in own {
            this.ids += 1;
            let (records, _) = create_acls(&this.image, &[Ok(acl(text))], || Uuid(this.ids.to_be_bytes()));
            this.apply(&records);
        }
        this
    }

    fn apply(&mut self, records: &[Record]) {
        apply(&mut self.image, records).unwrap();
    }

    /// `None` is a source that refuses the request.
    #[track_caller]
    fn check(&mut self, theirs: Option<&[&str]>, expected: &[&str]) {
        let entry = |text: &&str| (AccessKey::Acl(acl(text)), AccessValue::Present);
        let source = SourceAccess {
            cluster: "source".into(),
            entries: theirs.unwrap_or_default().iter().map(entry).collect(),
            complete: theirs.map(|_| AccessKind::Acls).into_iter().collect(),
            ..SourceAccess::default()
        };

        // The second round must change nothing.
        for round in 0..2 {
            let layers = self.image.layers(klamm_types::BrokerId(1), &self.file);
            let (records, _) = self.supervisor.copy_access(&self.image, &source, layers, || {
                self.ids += 1;
                Uuid(self.ids.to_be_bytes())
            });
            assert!(round == 0 || records.is_empty());
            self.apply(&records);
        }
        assert_eq!(entries_of(&self.image), expected.iter().map(entry).collect());
    }

    fn hand_over(&mut self) {
        let layers = self.image.layers(klamm_types::BrokerId(1), &self.file);
        self.apply(&hand_over(&self.image, layers));
    }

    fn differences(&self) -> usize {
        self.supervisor.differences().len()
    }
}

#[test]
fn only_copies_are_deleted_and_only_after_a_complete_read() {
    let mut standby = Standby::new(&[], &["own a", "both a"]);
    standby.check(Some(&["both a", "ann a"]), &["own a", "both a", "ann a"]);
    standby.check(None, &["own a", "both a", "ann a"]);
    standby.check(Some(&[]), &["own a", "both a"]);
    assert_eq!(standby.supervisor.access.unwrap().own.len(), 2);
}

#[test]
fn a_copy_that_was_deleted_here_stays_away() {
    let mut standby = Standby::new(&[], &[]);
    standby.check(Some(&["ann a"]), &["ann a"]);

    let id = *standby.image.security().acls().iter().next().unwrap().0;
    standby.apply(&[klamm_protocol::RemoveAccessControlEntryRecord { id }.into()]);
    standby.check(Some(&["ann a", "ann b"]), &["ann b"]);
}

#[test]
fn open_grants_need_consent() {
    let open = ["* a", "ANONYMOUS a", "-* b"];
    let mut standby = Standby::new(&[], &[]);
    standby.check(Some(&open), &["-* b"]);
    assert_eq!(standby.differences(), 2);

    Standby::new(&[("klamm.standby.copy.open.acls", "true")], &[]).check(Some(&open), &open);
}

#[test]
fn nothing_locks_out_the_own_users() {
    let settings = [("super.users", "User:root;User:node"), ("klamm.standby.own.users", "managed")];
    let mut standby = Standby::new(&settings, &["admin"]);
    standby.check(Some(&["-admin", "-admin a", "-*", "-node", "managed a", "other"]), &["admin", "other"]);
    assert_eq!(standby.differences(), 2, "the Deny for all, and the administrator that the source lacks");

    let mut open = Standby::new(&[("allow.everyone.if.no.acl.found", "true")], &[]);
    open.check(Some(&["other", "other a"]), &["other a"]);
}

#[test]
fn a_promoted_pattern_keeps_what_it_needs() {
    let mut standby = Standby::new(&[], &[]);
    let all = ["shop shop.a", "shop other", "reader *", "stranger other"];
    standby.check(Some(&all), &all);

    standby.apply(&[TopicPattern::parse("shop.*").unwrap().record()]);
    standby.check(Some(&["-* shop.a", "-shop *", "-stranger *"]), &["shop shop.a", "-stranger *"]);
}

#[test]
fn a_promoted_pattern_without_grants_of_its_own_keeps_those_for_all_topics() {
    let mut standby = Standby::new(&[], &[]);
    standby.check(Some(&["reader *", "stranger other"]), &["reader *", "stranger other"]);

    standby.apply(&[TopicPattern::parse("shop.*").unwrap().record()]);
    standby.check(Some(&[]), &["reader *"]);
}

#[test]
fn a_former_primary_keeps_only_administrators_denies_and_open_grants() {
    let kept = ["admin", "admin a", "-eve cut", "* public"];
    let mut standby = Standby::new(&[], &[&kept[..], &["leaver a", "-ann b"]].concat());
    standby.hand_over();
    standby.check(Some(&["-ann b"]), &[&kept[..], &["-ann b"]].concat());

    standby.check(Some(&[]), &kept);
    assert_eq!(standby.differences(), 1, "the source has dismissed the administrator");
}
