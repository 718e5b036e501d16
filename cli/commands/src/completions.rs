//! Completion in shells. Clap's scripts complete commands and options, and ask this program for names.

use crate::{connection::Connection, output, profiles, spellings};
use clap::{ArgMatches, Command, CommandFactory, FromArgMatches};
use clap_complete::Shell;
use std::time::Duration;

/// A shell waits at most this long for the cluster.
const WAIT_MAX: Duration = Duration::from_secs(2);

/// Stands for the word at the cursor.
const CURSOR: &str = "klamm.cursor";

// COMP_WORDS is of no use, because bash splits it at the colon of an address.
const BASH: &str = r#"
    local klamm_line="${COMP_LINE:0:COMP_POINT}" klamm_words klamm_name
    read -ra klamm_words <<< "$klamm_line"
    [[ $klamm_line == *" " ]] && klamm_words+=("")
    COMPREPLY=()
    while read -r klamm_name; do
        COMPREPLY+=("$klamm_name")
    done < <("${COMP_WORDS[0]}" complete-names -- "${klamm_words[@]:1}" 2>/dev/null)
    [[ ${#COMPREPLY[@]} -gt 0 ]] && return 0
"#;

const ZSH: &str = r#"
    local -a klamm_names
    klamm_names=(${(f)"$(${words[1]} complete-names -- "${(@)words[2,CURRENT]}" 2>/dev/null)"})
    (( $#klamm_names )) && compadd -a klamm_names && return 0
"#;

const FISH: &str = r#"
function __fish_klamm_names
    set -l words (commandline -opc)
    set -l current (commandline -ct)
    klamm complete-names -- $words[2..] "$current" 2>/dev/null
end
complete -c klamm -a '(__fish_klamm_names)'
"#;

pub fn print_script<A: CommandFactory>(shell: Shell) -> anyhow::Result<()> {
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut A::command(), "klamm", &mut script);
    let script = String::from_utf8(script)?;
    let begin_with = |lines: &str| script.replacen("_klamm() {\n", &format!("_klamm() {{{lines}"), 1);
    let script = match shell {
        Shell::Bash => begin_with(BASH),
        Shell::Zsh => begin_with(ZSH),
        Shell::Fish => script + FISH,
        _ => script,
    };
    output::write(script.as_bytes())
}

/// `words` are the arguments up to the cursor. The last one is the beginning of the name, and can be empty.
pub async fn print_names<A: CommandFactory>(mut words: Vec<String>) -> anyhow::Result<()> {
    let Some(beginning) = words.pop().filter(|word| !word.starts_with('-')) else { return Ok(()) };
    let line = ["klamm".to_owned()].into_iter().chain(words).chain([CURSOR.to_owned()]).map(Into::into);
    let mut command = A::command().ignore_errors(true);
    let Ok(matches) = command.try_get_matches_from_mut(spellings::translate(line.collect())) else {
        return Ok(());
    };
    let Some((kind, matches)) = kind_at_cursor(&command, &matches) else { return Ok(()) };
    let names = tokio::time::timeout(WAIT_MAX, names(&kind, matches)).await??;
    // A shell would interpret other characters.
    let is_plain =
        |name: &str| name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte));
    let names = names.into_iter().filter(|name| name.starts_with(&beginning) && is_plain(name));
    output::write(names.map(|name| name + "\n").collect::<String>().as_bytes())
}

/// Returns the name that the help gives to the value at the cursor, and the matches of the innermost command.
fn kind_at_cursor<'a>(command: &Command, matches: &'a ArgMatches) -> Option<(String, &'a ArgMatches)> {
    if let Some((name, matches)) = matches.subcommand() {
        return kind_at_cursor(command.find_subcommand(name)?, matches);
    }
    let argument = command.get_arguments().find(|argument| {
        let values = matches.try_get_raw(argument.get_id().as_str()).ok().flatten();
        values.is_some_and(|mut values| values.any(|value| value == CURSOR))
    })?;
    Some((argument.get_value_names()?.first()?.to_string(), matches))
}

async fn names(kind: &str, matches: &ArgMatches) -> anyhow::Result<Vec<String>> {
    if kind == "PROFILE" {
        return Ok(profiles::names());
    }
    if !matches.ids().any(|id| id == "timeout") {
        return Ok(Vec::new());
    }
    let cluster = || Connection::from_arg_matches(matches)?.cluster();
    Ok(match kind {
        "TOPIC" => cluster()?.metadata(None).await?.topics.iter().map(|one| one.name.to_string()).collect(),
        "GROUP" => cluster()?.groups().await?.iter().map(|one| one.id.to_string()).collect(),
        _ => Vec::new(),
    })
}
