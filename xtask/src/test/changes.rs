//! The recent changes of the checkout, from git.
//!
//! A new machine has no last pass to compare with, and a fresh clone does not tell how many of its commits are under
//! test. But they are its newest ones. So if slices run in the order of their last change, all that those commits touch
//! come before all others, whatever their number is.

use std::path::Path;

use crate::shell;

/// The changed paths, one on a line: first the uncommitted ones, and then those of each commit from the newest.
#[derive(Default)]
pub struct Changes(pub Vec<String>);

impl Changes {
    /// Without git or earlier commits, all directories have the same age.
    pub fn read(checkout: &Path) -> Changes {
        let git = |line: &str| {
            let mut git = shell::command("git");
            git.current_dir(checkout).args(["-c", "core.quotePath=false"]).args(line.split(' '));
            shell::read(&mut git).unwrap_or_default()
        };

        let uncommitted =
            git("diff --name-only --no-renames HEAD") + &git("ls-files --others --exclude-standard");

        // A merge counts as one commit with all that it brings.
        let commits = git("log --max-count=500 --first-parent -m --name-only --no-renames --format=%x00");

        Changes((uncommitted + &commits).split('\0').map(str::to_owned).collect())
    }

    /// Returns 0 if the directories have an uncommitted change, 1 if the newest commit has changed them, and so on.
    pub fn age(&self, directories: &[&str]) -> usize {
        let is_watched = |path: &str| directories.iter().any(|one| path.starts_with(one));
        self.0.iter().take_while(|paths| !paths.lines().any(is_watched)).count()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn edits_merges_and_both_ends_of_a_move_count() {
        let checkout = std::env::temp_dir().join(format!("klamm-changes-{}", std::process::id()));
        std::fs::create_dir_all(&checkout).unwrap();

        let script = "git init -qb main; git config user.name Test; git config user.email test@example.com
            for name in old from edited; do echo $name >$name; done; git add .; git commit -qm first
            git checkout -qb side; echo side >merged; git add .; git commit -qm side
            git checkout -q main; git mv from to; git commit -qm move
            git merge -q --no-edit side; echo more >>edited; touch new";
        let mut sh = shell::command("sh");
        sh.env_clear().env("PATH", std::env::var_os("PATH").unwrap()); // without the user's settings of git
        shell::read(sh.current_dir(&checkout).args(["-ec", script])).unwrap();

        let changes = Changes::read(&checkout);
        let ages = ["new", "edited", "merged", "from", "to", "old", "never"].map(|path| changes.age(&[path]));
        assert_eq!(ages, [0, 0, 1, 2, 2, 3, 4]);

        std::fs::remove_dir_all(&checkout).unwrap();
    }
}
