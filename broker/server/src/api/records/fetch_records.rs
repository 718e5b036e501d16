//! Prepares the records of a fetch response, so that its connection sends them without waiting for a device
//! (docs/internals/io.md).

use klamm_partition::IN_MEMORY_BYTES_MAX;
use klamm_protocol::{FetchResponse, Records};
use klamm_types::{Bytes, Chunk, FileSlice};
use klamm_world::World;

/// Copies small ranges into the response, and loads the others into the page cache.
pub(super) async fn load_records(world: &World, response: &mut FetchResponse) {
    let in_files = copy_small_ranges(response, |slice| world.disk.read_cached(slice));
    world.warm(in_files).await;
}

/// Returns the ranges that stay in their files.
fn copy_small_ranges(
    response: &mut FetchResponse,
    read_cached: impl Fn(&FileSlice) -> Option<Bytes>,
) -> Vec<FileSlice> {
    let mut room = IN_MEMORY_BYTES_MAX;
    let mut in_files = Vec::new();
    for partition in response.responses.iter_mut().flat_map(|topic| &mut topic.partitions) {
        let Some(Records::Chunks(chunks)) = &mut partition.records else { continue };
        for chunk in chunks {
            let Chunk::File(slice) = chunk else {
                room = room.saturating_sub(chunk.len() as u32);
                continue;
            };
            if slice.length <= room
                && let Some(bytes) = read_cached(slice)
            {
                room -= slice.length;
                *chunk = Chunk::Bytes(bytes);
            } else {
                in_files.push(slice.clone());
            }
        }
    }
    in_files
}

#[cfg(test)]
mod tests {
    use super::*;
    use klamm_protocol::fetch_response::{FetchableTopicResponse, PartitionData};

    const COLD: u32 = 7;

    /// Returns the lengths of the ranges that are not copied.
    fn uncopied(lengths: &[u32]) -> Vec<u32> {
        let program = std::env::current_exe().unwrap();
        let file = klamm_world::real::world().disk.open_to_read(&program).unwrap().handle();
        let partition = |&length: &u32| PartitionData {
            records: Some(vec![Chunk::File(FileSlice { file: file.clone(), position: 0, length })].into()),
            ..Default::default()
        };
        let partitions = lengths.iter().map(partition).collect();
        let topic = FetchableTopicResponse { partitions, ..Default::default() };
        let mut response = FetchResponse { responses: vec![topic], ..Default::default() };
        let read = |slice: &FileSlice| (slice.length != COLD).then(|| vec![0; slice.length as usize].into());
        let in_files = copy_small_ranges(&mut response, read);
        let sent =
            response.responses[0].partitions.iter().map(|one| one.records.as_ref().unwrap().len() as u32);
        assert_eq!(sent.collect::<Vec<_>>(), lengths);
        in_files.iter().map(|slice| slice.length).collect()
    }

    #[tokio::test]
    async fn cached_ranges_are_copied_up_to_the_limit_of_the_response() {
        assert_eq!(uncopied(&[20_000, 20_000, 20_000]), [0; 0]);
        assert_eq!(uncopied(&[65_537, 65_536, 1]), [65_537, 1]);
        assert_eq!(uncopied(&[40_000, 40_000, 20_000]), [40_000]);
        assert_eq!(uncopied(&[COLD, 65_536]), [COLD]);
    }
}
