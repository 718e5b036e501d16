//! The nodes of a cluster, and the settings by which they find each other.

use std::path::Path;

use anyhow::{Context, Result};

/// A node. It is a broker if it has an address for clients, and a controller if it has one for controllers.
#[derive(Clone, Debug)]
pub struct Member {
    pub id: i32,
    pub clients: Option<String>,
    pub controllers: Option<String>,
    /// True if it is one of the first voters.
    pub votes: bool,
}

impl Member {
    /// A broker that is also a controller and votes.
    pub fn voter(id: i32, clients: String, controllers: String) -> Member {
        Member { id, clients: Some(clients), controllers: Some(controllers), votes: true }
    }

    /// A directory id is 16 bytes in base64: 22 digits, of which the last has four bits of padding.
    fn directory(&self) -> String {
        format!("directory{:012}A", self.id)
    }
}

#[derive(Clone, Debug)]
pub struct Topology {
    pub members: Vec<Member>,
    /// True for `controller.quorum.voters`, false for a dynamic quorum (KIP-853).
    pub static_quorum: bool,
}

impl Topology {
    pub fn member(&self, id: i32) -> Result<&Member> {
        self.members.iter().find(|member| member.id == id).with_context(|| format!("there is no node {id}"))
    }

    /// A list with an entry for each controller for which `entry` returns one.
    fn controllers(&self, entry: impl Fn(&Member, &str) -> Option<String>) -> String {
        let entries = self.members.iter().filter_map(|member| entry(member, member.controllers.as_ref()?));
        entries.collect::<Vec<_>>().join(",")
    }

    pub(crate) fn settings(&self, id: i32, data: &Path, more: &str) -> Result<String> {
        let own = self.member(id)?;
        let parts = [("broker", "PLAINTEXT", &own.clients), ("controller", "CONTROLLER", &own.controllers)];
        let (roles, listeners): (Vec<_>, Vec<_>) = parts
            .iter()
            .filter_map(|(role, name, address)| Some((*role, format!("{name}://{}", address.as_ref()?))))
            .unzip();
        let quorum = if self.static_quorum {
            (
                "controller.quorum.voters",
                self.controllers(|one, at| one.votes.then(|| format!("{}@{at}", one.id))),
            )
        } else {
            ("controller.quorum.bootstrap.servers", self.controllers(|_, at| Some(at.to_owned())))
        };
        let settings = [
            ("process.roles", roles.join(",")),
            ("node.id", id.to_string()),
            ("log.dirs", data.display().to_string()),
            ("listeners", listeners.join(",")),
            ("controller.listener.names", "CONTROLLER".to_owned()),
            quorum,
        ];
        let replaced = |name: &str| more.lines().any(|line| line.split('=').next() == Some(name));
        let kept = settings.iter().filter(|(name, _)| !replaced(name));
        Ok(kept.map(|(name, value)| format!("{name}={value}\n")).chain([format!("{more}\n")]).collect())
    }

    /// The options of `format` that name the first voters.
    pub(crate) fn format_options(&self, id: i32) -> Result<Vec<String>> {
        let own = self.member(id)?;
        let entry =
            |one: &Member, at: &str| one.votes.then(|| format!("{}@{at}:{}", one.id, one.directory()));
        Ok(match (own.votes, self.members.iter().filter(|member| member.votes).count()) {
            _ if self.static_quorum || own.controllers.is_none() => vec![],
            (false, _) => vec!["--no-initial-controllers".into()],
            (true, 1) => vec!["--standalone".into()],
            (true, _) => vec!["--initial-controllers".into(), self.controllers(entry)],
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn topology(static_quorum: bool) -> Topology {
        let voter = |id: i32| Member::voter(id, format!("h{id}:1"), format!("h{id}:2"));
        let observer = Member { votes: false, ..voter(3) };
        let broker = Member { controllers: None, votes: false, ..voter(4) };
        Topology { members: vec![voter(1), voter(2), observer, broker], static_quorum }
    }

    #[test]
    fn additional_settings_replace_those_of_the_topology() {
        let settings = topology(true).settings(4, Path::new("/d"), "log.dirs=/other\na=b").unwrap();
        let expected = "process.roles=broker\nnode.id=4\nlisteners=PLAINTEXT://h4:1\n\
                        controller.listener.names=CONTROLLER\ncontroller.quorum.voters=1@h1:2,2@h2:2\n\
                        log.dirs=/other\na=b\n";
        assert_eq!(settings, expected);
    }

    #[test]
    fn only_controllers_of_a_dynamic_quorum_get_format_options() {
        let options = |static_quorum, id| topology(static_quorum).format_options(id).unwrap().join(" ");
        let voters = "1@h1:2:directory000000000001A,2@h2:2:directory000000000002A";
        assert_eq!(options(false, 1), format!("--initial-controllers {voters}"));
        assert_eq!(options(false, 3), "--no-initial-controllers");
        assert_eq!([options(false, 4), options(true, 1)], ["", ""]);
    }
}
