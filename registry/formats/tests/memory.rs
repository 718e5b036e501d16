//! The registry bounds its parsed schemas by `Schema::memory_bytes`, so that must not be too low. This test has a
//! program of its own, because it counts all allocations.

use std::alloc::System;

use klamm_registry_formats::{Format, Schema};
use stats_alloc::{INSTRUMENTED_SYSTEM, Region, StatsAlloc};

#[global_allocator]
static ALLOCATOR: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

#[test]
fn a_schema_keeps_less_memory_than_it_states() {
    let looks = format!(r#"{{"pattern":"{}#"}}"#, r"(?=[\\p{L} ]{1,50}x)".repeat(45));
    let dots = format!(r#"{{"pattern":"{}#"}}"#, ".".repeat(990));
    // The library loads Google's files once.
    Schema::parse(Format::Protobuf, "import 'google/protobuf/any.proto';", &[]).unwrap();

    for (format, frame, part, count) in [
        (Format::Json, r#"{"allOf":[@]}"#, looks.as_str(), 16),
        (Format::Json, r#"{"allOf":[@]}"#, dots.as_str(), 16),
        (Format::Json, r#"{"properties":{"LONG":{"allOf":[@]}}}"#, "true", 1025),
        (Format::Json, r#"{"oneOf":[{"enum":[@]}]}"#, "[[#]]", 1025),
        (Format::Json, r#"{"required":[@]}"#, "\"#\"", 1025),
        (Format::Avro, r#"{"type":"fixed","size":1,"name":"LONG.F","aliases":[@]}"#, "\"a#\"", 1025),
        (
            Format::Avro,
            r#"{"type":"record","name":"R","fields":[@]}"#,
            r#"{"name":"a#","type":["null","R"]}"#,
            1025,
        ),
        (Format::Protobuf, "package LONG; @", "message M# { map<bool, M1> a = 1; message N {} }", 129),
        (
            Format::Protobuf,
            "message M { @ }",
            "optional bool a# = # [(confluent.field_meta).tags = 'a'];",
            129,
        ),
        (Format::Protobuf, "@", "import 'google/protobuf/descriptor.proto';", 1),
    ] {
        let parts: Vec<String> = (1..=count).map(|n| part.replace('#', &n.to_string())).collect();
        let parts = parts.join(if format == Format::Protobuf { "" } else { "," });
        let text = frame.replace("LONG", &"x".repeat(900)).replace('@', &parts);

        let region = Region::new(ALLOCATOR);
        let schema = Schema::parse(format, &text, &[]).unwrap();
        schema.resolves_like(&schema);
        let kept = region.change().bytes_allocated - region.change().bytes_deallocated;
        let stated = schema.memory_bytes();
        assert!(kept <= stated && stated < 16 << 20, "{frame}: {kept} bytes are kept, and {stated} stated");
    }
}
