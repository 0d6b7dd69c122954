//! JSON of records as users write it: fields in their order, repeated names too, and each value
//! with its own spelling.
//!
//! `serde_json` parses the text.
//!
//! Not here: JSON as a value (`schemas/json.rs`).

use bytes::Bytes;
use serde::de::{Deserialize, Deserializer, MapAccess, Visitor};
use serde_json::value::RawValue;
use std::fmt;

/// The fields of an object, in their order.
pub struct OrderedJsonFields<'a>(pub Vec<(String, &'a RawValue)>);

impl<'de> Deserialize<'de> for OrderedJsonFields<'de> {
    fn deserialize<D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<OrderedJsonFields<'de>, D::Error> {
        struct FieldsVisitor;

        impl<'de> Visitor<'de> for FieldsVisitor {
            type Value = OrderedJsonFields<'de>;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("an object: {\"key\":…,\"value\":…}")
            }

            fn visit_map<A: MapAccess<'de>>(
                self,
                mut map: A,
            ) -> Result<OrderedJsonFields<'de>, A::Error> {
                let mut fields = Vec::new();
                while let Some(field) = map.next_entry()? {
                    fields.push(field);
                }
                Ok(OrderedJsonFields(fields))
            }
        }

        deserializer.deserialize_map(FieldsVisitor)
    }
}

/// The bytes of hexadecimal digits; `None` if the text contains anything else.
pub fn decode_hex(digits: &str) -> Option<Bytes> {
    hex::decode(digits).ok().map(Bytes::from)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_pairs_of_digits_are_bytes() {
        assert_eq!(decode_hex("00fFa0").as_deref(), Some(&[0, 0xFF, 0xA0][..]));
        assert_eq!(decode_hex("").as_deref(), Some(&[][..]));
        for wrong in ["0", "+f", "0x", "é", " 1"] {
            assert_eq!(decode_hex(wrong), None, "{wrong}");
        }
    }
}
