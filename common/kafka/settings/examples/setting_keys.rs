//! Prints `src/generated_keys.rs`: a typed key for each broker setting that has an effect.

use klamm_settings::{ConfigDef, Kind, Support, ValidValues, broker_definitions};

fn main() {
    println!(
        "//! The broker settings that have an effect: generated from their table by `cargo xtask gen settings`.\n"
    );
    println!("use crate::Key;\nuse klamm_types::Str;\nuse std::time::Duration;\n");
    let mut all: Vec<_> = broker_definitions().filter(|setting| has_effect(setting)).collect();
    all.sort_by_key(|setting| setting.name);
    for setting in &all {
        let (constant, kind) = (constant(setting), type_of(setting));
        println!(
            "pub const {constant}: Key<{kind}> =\n    Key::new({:?}, {:?});",
            setting.name, setting.default
        );
    }
    println!("\n#[cfg(test)]\npub(crate) fn read_all(settings: &crate::Settings) {{");
    all.iter().for_each(|setting| println!("    let _ = settings.read({});", constant(setting)));
    println!("}}");
}

fn has_effect(setting: &ConfigDef) -> bool {
    !setting.is_unused() && !matches!(setting.support, Support::NoEffect(_))
}

fn constant(setting: &ConfigDef) -> String {
    setting.name.to_uppercase().replace('.', "_")
}

fn type_of(setting: &ConfigDef) -> String {
    let kind = match (setting.kind, is_signed(setting)) {
        (Kind::Boolean, _) => "bool",
        (Kind::Double, _) => "f64",
        (Kind::String | Kind::List | Kind::Class | Kind::Password, _) => "Str",
        (Kind::Short | Kind::Int | Kind::Long, false) if setting.name.ends_with(".ms") => "Duration",
        (Kind::Short, false) => "u16",
        (Kind::Int, false) => "u32",
        (Kind::Long, false) => "u64",
        (Kind::Short, true) => "i16",
        (Kind::Int, true) => "i32",
        (Kind::Long, true) => "i64",
    };
    if setting.default.is_some() { kind.to_owned() } else { format!("Option<{kind}>") }
}

/// Returns true if a negative value has a meaning.
fn is_signed(setting: &ConfigDef) -> bool {
    let least = match setting.valid {
        ValidValues::From(min) | ValidValues::Between(min, _) => min,
        ValidValues::BetweenOr(min, _, other) => min.min(other),
        _ => 0,
    };
    least < 0 || setting.default.is_some_and(|default| default.starts_with('-'))
}
