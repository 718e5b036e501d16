//! Character sets, decoded as the server converts them to Unicode.

use crate::error::{Error, Result};
use encoding_rs::Encoding;

pub(crate) const BINARY: &str = "binary";

/// Windows has these symbols where ISO 8859 has those control characters.
const WINDOWS_SYMBOLS: &str = "€‚ƒ„…†‡ˆ‰Š‹Œ‘’“”•–—˜™š›œŸ";
const CONTROLS: &str = "\u{80}\u{82}\u{83}\u{84}\u{85}\u{86}\u{87}\u{88}\u{89}\u{8a}\u{8b}\u{8c}\
    \u{91}\u{92}\u{93}\u{94}\u{95}\u{96}\u{97}\u{98}\u{99}\u{9a}\u{9b}\u{9c}\u{9f}";

pub(crate) fn canonical_name(name: &str) -> String {
    if name.eq_ignore_ascii_case("utf8") { "utf8mb3".to_owned() } else { name.to_ascii_lowercase() }
}

/// Returns `None` for a collation that applies to several character sets.
pub(crate) fn of_collation(collation: &str) -> Option<String> {
    let name = canonical_name(collation.split('_').next()?);
    (name != "default" && !name.starts_with("uca")).then_some(name)
}

/// The most bytes that a character takes.
pub(crate) fn max_width(name: &str) -> u64 {
    match name {
        "utf8mb4" | "utf16" | "utf16le" | "utf32" | "gb18030" => 4,
        "utf8mb3" | "ujis" | "eucjpms" => 3,
        "ucs2" | "big5" | "cp932" | "sjis" | "euckr" | "gb2312" | "gbk" => 2,
        _ => 1,
    }
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum Charset {
    Utf8,
    Utf32,
    /// An encoding of the WHATWG standard, the characters that the server maps differently, and the server's.
    Standard(&'static Encoding, &'static str, &'static str),
}

impl Charset {
    pub(crate) fn named(name: &str) -> Result<Self> {
        let exactly = |encoding| Self::Standard(encoding, "", "");

        Ok(match name {
            "utf8mb4" | "utf8mb3" | "ascii" | BINARY => Self::Utf8,
            "utf32" => Self::Utf32,
            "utf16" | "ucs2" => exactly(encoding_rs::UTF_16BE),
            "utf16le" => exactly(encoding_rs::UTF_16LE),
            "latin1" => exactly(encoding_rs::WINDOWS_1252),
            "latin2" => exactly(encoding_rs::ISO_8859_2),
            "latin5" => Self::Standard(encoding_rs::WINDOWS_1254, WINDOWS_SYMBOLS, CONTROLS),
            "latin7" => exactly(encoding_rs::ISO_8859_13),
            "cp1250" => exactly(encoding_rs::WINDOWS_1250),
            "cp1251" => exactly(encoding_rs::WINDOWS_1251),
            "cp1256" => exactly(encoding_rs::WINDOWS_1256),
            "cp1257" => exactly(encoding_rs::WINDOWS_1257),
            "koi8r" => exactly(encoding_rs::KOI8_R),
            "macroman" => exactly(encoding_rs::MACINTOSH),
            "tis620" => Self::Standard(encoding_rs::WINDOWS_874, WINDOWS_SYMBOLS, CONTROLS),
            "cp866" => Self::Standard(encoding_rs::IBM866, "№¤", "ⁿ²"),
            "greek" => Self::Standard(encoding_rs::ISO_8859_7, "‘’", "ʽʼ"),
            "hebrew" => Self::Standard(encoding_rs::ISO_8859_8, "¯", "‾"),
            "koi8u" => Self::Standard(encoding_rs::KOI8_U, "∙ўЎ", "•╝╬"),
            "gbk" => exactly(encoding_rs::GBK),
            "gb2312" => Self::Standard(encoding_rs::GBK, "·—", "・―"),
            "gb18030" => exactly(encoding_rs::GB18030),
            "big5" => Self::Standard(encoding_rs::BIG5, "‧﹑¯～⊕⊙∕﹨￥￠￡", "•､‾∼♁☉／＼¥¢£"),
            "euckr" => exactly(encoding_rs::EUC_KR),
            "cp932" => exactly(encoding_rs::SHIFT_JIS),
            "sjis" => Self::Standard(encoding_rs::SHIFT_JIS, "～∥－￠￡￢＼", "〜‖−¢£¬\\"),
            "ujis" => Self::Standard(encoding_rs::EUC_JP, "～∥－￠￡￢＼", "〜‖−¢£¬\\"),
            "eucjpms" => Self::Standard(encoding_rs::EUC_JP, "¦", "￤"),
            _ => return Err(Error::Unsupported(format!("a column in character set {name}"))),
        })
    }

    pub(crate) fn decode(self, bytes: &[u8]) -> Result<String> {
        let text = match self {
            Self::Utf8 => klamm_cdc::types::utf8(bytes).map(str::to_owned),
            Self::Utf32 => bytes
                .chunks(4)
                .map(|unit| char::from_u32(u32::from_be_bytes(unit.try_into().ok()?)))
                .collect(),
            Self::Standard(encoding, ..) if has_vendor_characters(encoding, bytes) => None,
            Self::Standard(encoding, standard, server) => encoding
                .decode_without_bom_handling_and_without_replacement(bytes)
                .map(|text| translate(text.into_owned(), standard, server)),
        };

        text.ok_or(Error::Unrepresentable("the text has bytes that its character set does not define"))
    }
}

/// Big5 and EUC-JP leave areas to vendors, which the server and the standard fill with different characters.
fn has_vendor_characters(encoding: &'static Encoding, mut bytes: &[u8]) -> bool {
    let area = match encoding.name() {
        "Big5" => [0xc6, 0xa1]..=[0xc8, 0xfe],
        "EUC-JP" => [0xf5, 0xa1]..=[0xfe, 0xfe],
        _ => return false,
    };

    loop {
        bytes = match bytes {
            // 0x8f selects the second plane of EUC-JP.
            [0..0x80 | 0x8f, rest @ ..] => rest,
            [lead, trail, rest @ ..] if !area.contains(&[*lead, *trail]) => rest,
            rest => return !rest.is_empty(),
        };
    }
}

fn translate(text: String, from: &str, to: &str) -> String {
    if from.is_empty() || text.is_ascii() {
        return text;
    }

    let replacement = |character| from.chars().zip(to.chars()).find(|pair| pair.0 == character);
    text.chars().map(|character| replacement(character).map_or(character, |pair| pair.1)).collect()
}
