//! The principal of a certificate, as Kafka's authorizer names it: the subject as
//! `X500Principal.getName` writes it.
//!
//! `x509-parser` has another spelling. Java 17 reads every string type as UTF-8, which garbles
//! some: the rules here are those of Java 25.

use kafkarium_net::x509;
use x509_parser::asn1_rs::{Any, Class, Tag, ToDer};
use x509_parser::num_bigint::BigUint;
use x509_parser::x509::{AttributeTypeAndValue, X509Name};

/// The attributes that have a keyword (RFC 2253, section 2.3), by their object identifiers.
const KEYWORDS: [(&str, &str); 9] = [
    ("2.5.4.3", "CN"),
    ("2.5.4.6", "C"),
    ("2.5.4.7", "L"),
    ("2.5.4.8", "ST"),
    ("2.5.4.9", "STREET"),
    ("2.5.4.10", "O"),
    ("2.5.4.11", "OU"),
    ("0.9.2342.19200300.100.1.25", "DC"),
    ("0.9.2342.19200300.100.1.1", "UID"),
];

/// The text of a value. `None`: Java writes its type in hexadecimal.
fn decode_string(value: &Any<'_>) -> Option<String> {
    if value.class() != Class::Universal {
        return None;
    }

    match value.tag() {
        Tag::Utf8String => Some(String::from_utf8_lossy(value.data).into_owned()),
        Tag::PrintableString | Tag::T61String | Tag::Ia5String | Tag::GeneralString => {
            Some(value.data.iter().copied().map(char::from).collect())
        }
        Tag::BmpString => {
            let units =
                value.data.chunks(2).map(|pair| pair.try_into().map_or(0xFFFD, u16::from_be_bytes));
            Some(String::from_utf16_lossy(&units.collect::<Vec<_>>()))
        }
        _ => None,
    }
}

/// Escapes special characters anywhere, and spaces at both ends.
fn escape_value(value: &str) -> String {
    const SPACES: [char; 2] = [' ', '\r'];
    let inner =
        value.len() - value.trim_start_matches(SPACES).len()..value.trim_end_matches(SPACES).len();

    let mut output = String::new();
    for (at, character) in value.char_indices() {
        match character {
            '\0' => output.push_str("\\00"),
            _ if ",=+<>#;\"\\".contains(character) || !inner.contains(&at) => {
                output.extend(['\\', character])
            }
            _ => output.push(character),
        }
    }
    output
}

/// An object identifier with dots (X.690, section 8.19). The parser's own text is wrong for large
/// numbers below arc 2.
fn format_oid(oid: &[u8]) -> Option<String> {
    let mut numbers = oid.split_inclusive(|byte| byte & 0x80 == 0).map(|bytes| {
        bytes.iter().fold(BigUint::default(), |number, byte| (number << 7_u8) + (byte & 0x7F))
    });

    // The first number has two arcs: 40 times the root, which is at most 2, plus the second.
    let first = numbers.next()?;
    let root = (&first / 40_u8).min(BigUint::from(2_u8));
    Some(numbers.fold(format!("{root}.{}", first - &root * 40_u8), |arcs, number| {
        format!("{arcs}.{number}")
    }))
}

fn format_attribute(attribute: &AttributeTypeAndValue<'_>) -> Option<String> {
    let oid = format_oid(attribute.attr_type().as_bytes())?;
    let keyword = KEYWORDS.iter().find(|(known, _)| *known == oid).map(|(_, keyword)| *keyword);
    Some(match keyword.zip(decode_string(attribute.attr_value())) {
        Some((keyword, text)) => format!("{keyword}={}", escape_value(&text)),
        // RFC 2253, section 2.4.
        None => {
            format!(
                "{}=#{}",
                keyword.unwrap_or(&oid),
                hex::encode(attribute.attr_value().to_der_vec().ok()?)
            )
        }
    })
}

fn format_x509_name(name: &X509Name<'_>) -> Option<String> {
    let mut parts = Vec::new();
    for part in name.iter() {
        parts.push(part.iter().map(format_attribute).collect::<Option<Vec<_>>>()?.join("+"));
    }
    parts.reverse();
    Some(parts.join(","))
}

/// The subject's distinguished name, with the last part first. `None`: the certificate is invalid.
pub fn distinguished_name(certificate: &[u8]) -> Option<String> {
    format_x509_name(x509::parse(certificate)?.subject())
}

#[cfg(test)]
mod tests {
    use super::*;
    use x509_parser::prelude::FromDer;

    /// The expected names are the output of `X500Principal.getName` in Java 25.
    #[test]
    fn a_subject_is_spelled_as_in_java() {
        for (der, expected) in [
            ("30133111300f06035504030c08613d6223633b3c3e", r"CN=a\=b\#c\;\<\>"),
            ("300f310d300b06035504030c042c2b225c", r#"CN=\,\+\"\\"#),
            ("30123110300e06035504030c072020612062200d", "CN=\\ \\ a b\\ \\\r"),
            ("300d310b300906035504030c022020", r"CN=\ \ "),
            ("300e310c300a06035504030c0361000a", "CN=a\\00\n"),
            ("300f310d300b06035504030c045a6fc3ab", "CN=Zoë"),
            ("300e310c300a060355040314035a6feb", "CN=Zoë"),
            ("3011310f300d06035504031e06005a006f00eb", "CN=Zoë"),
            ("300f310d300b06035504031c040000005a", "CN=#1c040000005a"),
            ("300d310b3009060355040312023132", "CN=#12023132"),
            ("300d310b300906035504030c0261eb", "CN=a\u{fffd}"),
            ("30173115300806035504030c01613009060355040b0c026262", "CN=a+OU=bb"),
            ("3019310b3009060355040613024348310a300806035504030c0161", "CN=a,C=CH"),
            ("30143112301006092a864886f70d0109011603614062", "1.2.840.113549.1.9.1=#1603614062"),
            ("300d310b3009060355040513023432", "2.5.4.5=#13023432"),
            ("300c310a300806038837010c0178", "2.999.1=#0c0178"),
            ("301431123010060b69828080808080808080000c0178", "2.25.18446744073709551616=#0c0178"),
            ("3000", ""),
        ] {
            let bytes = hex::decode(der).expect("hexadecimal");
            let (_, name) = X509Name::from_der(&bytes).expect(der);
            assert_eq!(format_x509_name(&name).as_deref(), Some(expected), "{der}");
        }
        assert_eq!(distinguished_name(b"\x30\x03abc"), None);
    }
}
