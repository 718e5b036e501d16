//! A topic that is deleted and created again at once has new logs, on whichever log threads they are. The logs of a topic that was deleted
//! while the broker was down are renamed.

use klamm_broker_controller::{Decision, InitialVoters, format};
use klamm_metadata::{
    Image,
    decide::{Load, NewTopic, TopicDefaults, create_topic, delete_topic},
};
use klamm_server::{HostInfo, start};
use klamm_settings::Settings;
use klamm_types::TopicId;
use klamm_world::real;

#[tokio::test(flavor = "multi_thread")]
async fn a_recreated_topic_has_new_logs() {
    let path = std::env::temp_dir().join(format!("klamm-recreate-{}", std::process::id()));
    let _ = std::fs::remove_dir_all(&path);
    let (world, directory) = (real::world(), path.to_string_lossy().into_owned());
    let pairs =
        [("node.id", "3"), ("log.dirs", directory.as_str()), ("listeners", "PLAINTEXT://127.0.0.1:0")];
    let settings = Settings::new(pairs).expect("the settings are valid");
    format(&world, &settings, "c1", &InitialVoters::Standalone).expect("the directory is empty");
    let host_info = HostInfo { memory_bytes: 1 << 30, hostname: "localhost".to_owned(), files_max: 20_000 };
    let running = start(world.clone(), settings.clone(), &host_info).await.expect("the broker starts");
    for _ in 0..10 {
        let id = TopicId(world.uuid());
        let decided = running.broker.controller.try_decide(move |image: &Image| {
            let mut records = Vec::new();
            let mut without = image.clone();
            if image.topic("t").is_some() {
                records.push(delete_topic(image, Some("t"), TopicId::default())?.1);
                without = image.apply(&records, image.position).expect("the topic exists").0;
            }
            let file = klamm_settings::Values::new();
            let defaults = TopicDefaults::of(image.layers(klamm_types::BrokerId(3), &file));
            let new =
                NewTopic { name: "t".into(), partitions: 16, replication_factor: 1, ..NewTopic::default() };
            records.extend(create_topic(&without, &mut Load::of(image), defaults, &new, id)?);
            Ok(Decision { records, answer: () })
        });
        decided.await.expect("the decision is valid");
        for partition in 0..16 {
            let file = path.join(format!("t-{partition}/partition.metadata"));
            let text = std::fs::read_to_string(file).expect("the log exists");
            assert!(
                text.contains(&id.to_string()),
                "partition {partition} has the topic id {text}, not {id}"
            );
        }
    }
    running.stop().await;

    // the log of a topic that the metadata does not know
    std::fs::create_dir(path.join("gone-0")).expect("the name is unused");
    std::fs::write(path.join("gone-0/00000000000000000000.log"), b"").expect("the disk is writable");
    let running = start(world, settings, &host_info).await.expect("the broker starts");
    let names =
        || std::fs::read_dir(&path).expect("the directory exists").flatten().map(|one| one.file_name());
    let names: Vec<_> = names().filter_map(|name| name.into_string().ok()).collect();
    assert!(names.iter().any(|name| name.starts_with("gone-0.") && name.ends_with("-stray")), "{names:?}");
    assert_eq!(
        names.iter().filter(|name| name.starts_with("t-") && !name.contains('.')).count(),
        16,
        "{names:?}"
    );
    running.stop().await;
    let _ = std::fs::remove_dir_all(&path);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unreadable_partition_is_no_damage_of_the_metadata_log() {
    let path = std::env::temp_dir().join(format!("klamm-unreadable-partition-{}", std::process::id()));
    let _ = std::fs::remove_dir_all(&path);
    let world = real::world();
    let pairs =
        [("node.id", "3"), ("log.dirs", path.to_str().unwrap()), ("listeners", "PLAINTEXT://127.0.0.1:0")];
    let settings = Settings::new(pairs).unwrap();
    format(&world, &settings, "c1", &InitialVoters::Standalone).unwrap();
    let host_info = HostInfo { memory_bytes: 1 << 30, hostname: "localhost".to_owned(), files_max: 20_000 };

    let running = start(world.clone(), settings.clone(), &host_info).await.unwrap();
    let id = TopicId(world.uuid());
    let created = running.broker.controller.decide_by_rules(move |rules| {
        let new = NewTopic { name: "t".into(), partitions: 1, replication_factor: 1, ..NewTopic::default() };
        let defaults = TopicDefaults::of(rules.layers());
        let records = create_topic(rules.image, &mut Load::of(rules.image), defaults, &new, id).unwrap();
        Decision { records, answer: () }
    });
    created.await.unwrap();
    running.stop().await;

    // unlike a missing permission, this also stops root
    let file = path.join("t-0").join("partition.metadata");
    std::fs::remove_file(&file).unwrap();
    std::fs::create_dir(&file).unwrap();

    let error = start(world, settings, &host_info).await.err().expect("the start fails").to_string();
    assert!(error.contains("t-0") && !error.contains("damaged"), "{error}");
    let _ = std::fs::remove_dir_all(&path);
}
