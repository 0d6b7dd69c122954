//! The broker's side of SASL: PLAIN, SCRAM (RFC 5802) and OAUTHBEARER, for one user.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use ring::{digest, hmac, pbkdf2};
use std::num::NonZeroU32;

const SALT: &[u8] = b"salt of the test";
const ITERATIONS: u32 = 4_096;

/// A broker's reply to a SASL message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SaslReply {
    /// The exchange continues.
    Challenge(Bytes),
    /// The login succeeded, with the last message.
    Accepted(Bytes),
    /// It is not.
    Rejected,
}

/// One exchange.
pub struct SaslServer {
    mechanism: String,
    user: String,
    secret: String,
    /// What was said so far: the client's first message without its header, and our answer to it.
    transcript: Option<(String, String)>,
}

impl SaslServer {
    pub fn new(mechanism: &str, user: &str, secret: &str) -> SaslServer {
        SaslServer {
            mechanism: mechanism.to_owned(),
            user: user.to_owned(),
            secret: secret.to_owned(),
            transcript: None,
        }
    }

    pub fn evaluate(&mut self, message: &[u8]) -> SaslReply {
        let text = std::str::from_utf8(message).expect("text");
        match self.mechanism.as_str() {
            "PLAIN" if text == format!("\0{}\0{}", self.user, self.secret) => {
                SaslReply::Accepted(Bytes::new())
            }
            "OAUTHBEARER" if text == "\u{1}" => SaslReply::Rejected,
            "OAUTHBEARER"
                if text
                    .split('\u{1}')
                    .any(|part| part == format!("auth=Bearer {}", self.secret)) =>
            {
                SaslReply::Accepted(Bytes::new())
            }
            "OAUTHBEARER" => {
                SaslReply::Challenge(Bytes::from_static(br#"{"status":"invalid_token"}"#))
            }
            "SCRAM-SHA-256" | "SCRAM-SHA-512" => self.scram(text),
            _ => SaslReply::Rejected,
        }
    }

    fn scram(&mut self, text: &str) -> SaslReply {
        let field = |text: &str, name: &str| {
            text.split(',')
                .find_map(|part| part.strip_prefix(name).map(str::to_owned))
                .expect("a field")
        };
        let Some((first, challenge)) = self.transcript.take() else {
            let first = text.strip_prefix("n,,").expect("no channel binding").to_owned();
            let nonce = field(&first, "r=");
            let challenge =
                format!("r={nonce}servers,s={},i={ITERATIONS}", BASE64_STANDARD.encode(SALT));
            self.transcript = Some((first, challenge.clone()));
            return SaslReply::Challenge(challenge.into());
        };
        let (hash, mac, derive) = match self.mechanism.ends_with("256") {
            true => (&digest::SHA256, hmac::HMAC_SHA256, pbkdf2::PBKDF2_HMAC_SHA256),
            false => (&digest::SHA512, hmac::HMAC_SHA512, pbkdf2::PBKDF2_HMAC_SHA512),
        };
        let mut salted = vec![0; hash.output_len()];
        let iterations = NonZeroU32::new(ITERATIONS).expect("more than none");
        pbkdf2::derive(derive, iterations, SALT, self.secret.as_bytes(), &mut salted);
        let sign = |key: &[u8], text: &[u8]| hmac::sign(&hmac::Key::new(mac, key), text);
        let (without_proof, proof) = text.rsplit_once(",p=").expect("a proof");
        let messages = format!("{first},{challenge},{without_proof}");
        // What is stored of a password is the hash of the client's key: the proof gives the key
        // itself.
        let stored = digest::digest(hash, sign(&salted, b"Client Key").as_ref());
        let signature = sign(stored.as_ref(), messages.as_bytes());
        let proof = BASE64_STANDARD.decode(proof).expect("base64");
        let key: Vec<u8> = proof
            .iter()
            .zip(signature.as_ref())
            .map(|(proof, signature)| proof ^ signature)
            .collect();
        let is_known = digest::digest(hash, &key).as_ref() == stored.as_ref()
            && field(&first, "n=") == self.user;
        let server = sign(sign(&salted, b"Server Key").as_ref(), messages.as_bytes());
        match is_known {
            true => SaslReply::Accepted(format!("v={}", BASE64_STANDARD.encode(server)).into()),
            false => SaslReply::Rejected,
        }
    }
}
