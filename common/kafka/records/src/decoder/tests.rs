use super::*;
use crate::compress;
use lz4_flex::frame::{BlockMode, BlockSize, FrameEncoder, FrameInfo};
use std::io::Write;

const CODECS: [Compression; 4] =
    [Compression::Gzip, Compression::Snappy, Compression::Lz4, Compression::Zstd];
const SMALL: DecodeLimits = DecodeLimits { records_bytes: 8 << 20, memory_bytes: 256 << 10 };

fn text(bytes: usize) -> Vec<u8> {
    (0u32..).flat_map(|n| format!("{} ", n.wrapping_mul(n) % 1000).into_bytes()).take(bytes).collect()
}

fn decoded(
    decoder: &mut Decoder,
    compression: Compression,
    bytes: &[u8],
    limits: DecodeLimits,
) -> Result<Vec<u8>, CompressionError> {
    let mut out = Vec::new();
    Chunks::new(compression, bytes, decoder, limits).copy(usize::MAX, |piece| {
        out.extend_from_slice(piece);
        Ok(())
    })?;
    Ok(out)
}

fn lz4(info: FrameInfo, bytes: &[u8]) -> Vec<u8> {
    let mut encoder = FrameEncoder::with_frame_info(info, Vec::new());
    encoder.write_all(bytes).expect("writes");
    encoder.finish().expect("finishes")
}

fn zstd_with_window(log: u32, bytes: &[u8]) -> Vec<u8> {
    let mut encoder = zstd::Encoder::new(Vec::new(), 1).expect("a level");
    encoder.window_log(log).expect("a window");
    encoder.write_all(bytes).expect("writes");
    encoder.finish().expect("finishes")
}

#[test]
fn cut_or_extended_data_is_refused_and_leaves_the_decoder_usable() {
    let (mut decoder, text) = (Decoder::default(), text(300));
    for compression in CODECS {
        let whole = compress(compression, &text);
        for length in 0..whole.len() {
            let cut = decoded(&mut decoder, compression, &whole[..length], SMALL);
            assert!(cut.is_err() || cut == Ok(Vec::new()), "{compression:?} cut at {length}");
            assert_eq!(decoded(&mut decoder, compression, &whole, SMALL).as_ref(), Ok(&text));
        }
        let extended = decoded(&mut decoder, compression, &[&whole[..], b"more"].concat(), SMALL);
        assert!(matches!(extended, Err(CompressionError::Corrupt { .. })), "{compression:?}");
    }
}

#[test]
fn the_forms_that_clients_send_are_read() {
    let text = text(200_000);
    let all_options = FrameInfo::new()
        .block_size(BlockSize::Max64KB)
        .block_checksums(true)
        .content_checksum(true)
        .content_size(Some(text.len() as u64));
    let (front, back) = text.split_at(1000);
    for (compression, bytes) in [
        (Compression::Lz4, lz4(all_options, &text)),
        (Compression::Lz4, lz4(FrameInfo::new().block_size(BlockSize::Max4MB), &text)),
        (Compression::Snappy, snap::raw::Encoder::new().compress_vec(&text).expect("compresses")),
        (Compression::Zstd, zstd_with_window(27, &text)),
        (Compression::Zstd, [front, back].map(|part| compress(Compression::Zstd, part)).concat()),
    ] {
        let limits = DecodeLimits { memory_bytes: 4 << 20, ..SMALL };
        assert!(
            decoded(&mut Decoder::default(), compression, &bytes, limits).as_ref() == Ok(&text),
            "{compression:?}"
        );
    }
}

#[test]
fn lz4_that_a_client_cannot_read_is_refused() {
    let check = |bytes: Vec<u8>, want: &str| {
        let error = decoded(&mut Decoder::default(), Compression::Lz4, &bytes, SMALL).expect_err(want);
        assert!(error.to_string().contains(want), "{error}");
    };
    let flipped = |info: FrameInfo, at: fn(usize) -> usize| {
        let mut bytes = lz4(info, &text(500));
        let at = at(bytes.len());
        bytes[at] ^= 1;
        bytes
    };
    check(lz4(FrameInfo::new().block_mode(BlockMode::Linked), &text(500)), "independent blocks");
    check(flipped(FrameInfo::new(), |_| 6), "checksum of the frame's header");
    check(flipped(FrameInfo::new().block_checksums(true), |length| length - 5), "checksum of a block");
    check(flipped(FrameInfo::new().content_checksum(true), |length| length - 1), "checksum of the content");
    check(lz4(FrameInfo::new(), b"twice").repeat(2), "bytes follow");
}

#[test]
fn a_second_member_of_gzip_is_refused() {
    let two = compress(Compression::Gzip, b"member").repeat(2);
    let error = decoded(&mut Decoder::default(), Compression::Gzip, &two, SMALL).expect_err("two members");
    assert!(error.to_string().contains("bytes follow the first member"), "{error}");
}

#[test]
fn memory_does_not_grow_with_the_content() {
    let zeros = vec![0; 4 << 20];
    for compression in CODECS {
        let bytes = match compression {
            Compression::Zstd => zstd_with_window(17, &zeros),
            _ => compress(compression, &zeros),
        };
        let mut decoder = Decoder::default();
        assert_eq!(decoded(&mut decoder, compression, &bytes, SMALL).map(|out| out.len()), Ok(zeros.len()));
        assert!(decoder.chunk.capacity() <= CHUNK_BYTES, "{compression:?}");
        let limits = DecodeLimits { records_bytes: zeros.len() - 1, ..SMALL };
        assert_eq!(
            decoded(&mut decoder, compression, &bytes, limits),
            Err(CompressionError::TooLarge(zeros.len() - 1))
        );
    }
    for (compression, bytes) in [
        (Compression::Zstd, zstd_with_window(22, &zeros)),
        (Compression::Lz4, lz4(FrameInfo::new().block_size(BlockSize::Max4MB), &zeros)),
        (Compression::Snappy, snap::raw::Encoder::new().compress_vec(&zeros).expect("compresses")),
    ] {
        let error = decoded(&mut Decoder::default(), compression, &bytes, SMALL).err();
        assert_eq!(error, Some(CompressionError::Memory(SMALL.memory_bytes)), "{compression:?}");
    }
}
