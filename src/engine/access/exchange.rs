//! The broker's side of SASL: messages of the client go in, responses come out.
//!
//! | mechanism | source |
//! |---|---|
//! | PLAIN | RFC 4616, `PlainSaslServer`; the password is checked against the user's SCRAM credential |
//! | SCRAM-SHA-256, SCRAM-SHA-512 | RFC 5802, RFC 7677, `ScramSaslServer`; without SASLprep |
//! | the same with `tokenauth=true` | KIP-48: the name is a delegation token's id, the password its HMAC |
//! | OAUTHBEARER | `token.rs`, `signed.rs` |
//!
//! Invariant: the message for a refused client does not reveal whether the user exists.

use crate::engine::access::delegation::{DelegationTokens, TokenKey};
use crate::engine::access::failure::{LoginError, LoginFailure};
use crate::engine::access::login::Proof;
use crate::engine::access::scram::{ScramCredential, ScramUsers};
use crate::engine::access::signed::SignedTokens;
use crate::engine::access::token;
use crate::protocol::sasl::{Mechanism, ScramHash, scram_field};
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;

/// The credentials that a login is checked with.
#[derive(Clone, Copy)]
pub(super) struct Kept<'a> {
    /// Users with passwords.
    pub users: &'a ScramUsers,
    /// Delegation tokens; `None` if they are disabled.
    pub tokens: Option<(&'a DelegationTokens, &'a TokenKey)>,
    /// The identity provider's keys; `None`: OAUTHBEARER tokens are unsigned.
    pub signed: Option<&'a SignedTokens>,
}

#[derive(Debug, Clone)]
pub(super) enum Exchange {
    /// The client has to send its name and password.
    Plain,
    /// The client has to send its name and a nonce.
    Scram(Mechanism, ScramHash),
    /// The client got a challenge, and has to prove that it knows the password.
    Proof(Box<Challenged>),
    /// The client has to send a token.
    Token,
}

/// The data to check the client's proof.
#[derive(Debug, Clone)]
pub(super) struct Challenged {
    hash: ScramHash,
    user: String,
    credential: ScramCredential,
    /// Both nonces, concatenated.
    nonce: String,
    /// The messages of both sides, which the proof signs.
    said: String,
    /// When a token expires.
    until_ms: Option<i64>,
}

/// The result of a message.
#[derive(Debug)]
pub(super) enum Next {
    /// The exchange continues with this message to the client.
    Challenge(Vec<u8>, Exchange),
    /// The client is authenticated.
    Known {
        /// Its name.
        user: String,
        /// The last message to the client.
        last: Vec<u8>,
        /// When the credentials expire, in milliseconds of wall time, if they do.
        until_ms: Option<i64>,
        /// The type of its credentials.
        proof: Proof,
    },
}

/// Kafka's message for a client that PLAIN or SCRAM refuses.
pub(super) fn error_message(mechanism: Mechanism, error: LoginError, is_reauthentication: bool) -> String {
    let message = match (mechanism, error) {
        (_, LoginError::OtherAuthorizationId) => {
            "Authentication failed: Client requested an authorization id that is different from username"
        }
        (Mechanism::Plain, LoginError::MalformedMessage) => "Invalid SASL/PLAIN response: expected 3 tokens",
        (Mechanism::Plain, LoginError::EmptyUser) => "Authentication failed: username not specified",
        (Mechanism::Plain, LoginError::EmptyPassword) => "Authentication failed: password not specified",
        (Mechanism::Plain, _) => "Authentication failed: Invalid username or password",
        _ => {
            let what = if is_reauthentication { "re-authentication" } else { "authentication" };
            return format!(
                "Authentication failed during {what} due to invalid credentials with SASL mechanism {mechanism}"
            );
        }
    };
    message.to_owned()
}

impl Exchange {
    /// Starts an exchange; `None` if the mechanism is not supported here.
    pub fn begin(mechanism: Mechanism) -> Option<Exchange> {
        match mechanism {
            Mechanism::Plain => Some(Exchange::Plain),
            Mechanism::ScramSha256 | Mechanism::ScramSha512 => Some(Exchange::Scram(mechanism, mechanism.scram()?)),
            Mechanism::OauthBearer => Some(Exchange::Token),
        }
    }

    /// Handles a client's message. `nonce` has to be unpredictable, printable, without commas, and new each time.
    ///
    /// # Errors
    /// If the client is refused.
    pub fn answer(self, said: &[u8], kept: &Kept, nonce: &str, now_ms: i64) -> Result<Next, LoginFailure> {
        match self {
            Exchange::Plain => plain(said, kept.users),
            Exchange::Scram(mechanism, hash) => {
                let first = First::read(said).ok_or(LoginError::MalformedMessage)?;
                let found = if first.is_token { kept.delegated(&first.user, hash, now_ms) } else { None };
                let own = kept.users.get(&first.user).and_then(|credentials| credentials.get(&mechanism));
                let own = own.filter(|credential| credential.is_strong() && !first.is_token);
                let found = found.or_else(|| Some((first.user.clone(), own?.clone(), None)));
                let unknown = if first.is_token { LoginError::UnknownDelegationToken } else { LoginError::UnknownUser };
                let (user, credential, until_ms) = found.ok_or(unknown)?;
                if !first.acts_as.is_empty() && first.acts_as != first.user {
                    return Err(LoginError::OtherAuthorizationId.of(&user));
                }
                let nonce = format!("{}{nonce}", first.nonce);
                let salt = BASE64_STANDARD.encode(&credential.salt.0);
                let challenge = format!("r={nonce},s={salt},i={}", credential.iterations);
                let said = format!("{},{challenge}", first.bare);
                let challenged = Challenged { hash, user, credential, nonce, said, until_ms };
                Ok(Next::Challenge(challenge.into_bytes(), Exchange::Proof(Box::new(challenged))))
            }
            Exchange::Proof(challenged) => challenged.check(said),
            Exchange::Token => {
                let token::Shown { user, until_ms } = token::read(said, kept.signed, now_ms)?;
                Ok(Next::Known { user, last: Vec::new(), until_ms: Some(until_ms), proof: Proof::Own })
            }
        }
    }
}

impl Kept<'_> {
    /// The owner of a delegation token, the credential for its HMAC, and its expiry.
    fn delegated(&self, id: &str, hash: ScramHash, now_ms: i64) -> Option<(String, ScramCredential, Option<i64>)> {
        let (tokens, key) = self.tokens?;
        let token = tokens.get(id).filter(|token| !token.is_expired(now_ms))?;
        Some((token.user().to_owned(), key.credential(id, hash), Some(token.expires_ms)))
    }
}

/// `[identity] NUL user NUL password`.
fn plain(said: &[u8], users: &ScramUsers) -> Result<Next, LoginFailure> {
    let parts = std::str::from_utf8(said).ok().map(|text| text.split('\0').collect::<Vec<_>>());
    let [acts_as, user, password] = parts.as_deref().and_then(three).ok_or(LoginError::MalformedMessage)?;
    if user.is_empty() {
        return Err(LoginError::EmptyUser.into());
    }
    if password.is_empty() {
        return Err(LoginError::EmptyPassword.into());
    }
    let credentials = users.get(user).ok_or(LoginError::UnknownUser)?.iter();
    let mut hashes = credentials.filter_map(|(mechanism, credential)| Some((mechanism.scram()?, credential)));
    // One matching credential is enough: their passwords may differ, and each is valid for its own mechanism.
    if !hashes.any(|(hash, credential)| credential.is_of(hash, password)) {
        return Err(LoginError::WrongPassword.of(user));
    }
    if !acts_as.is_empty() && acts_as != user {
        return Err(LoginError::OtherAuthorizationId.of(user));
    }
    Ok(Next::Known { user: user.to_owned(), last: Vec::new(), until_ms: None, proof: Proof::Own })
}

fn three<'a>(parts: &[&'a str]) -> Option<[&'a str; 3]> {
    parts.try_into().ok()
}

/// The client's first message of SCRAM: `n,[a=IDENTITY],n=USER,r=NONCE`.
struct First {
    acts_as: String,
    user: String,
    nonce: String,
    /// Whether the name is a delegation token's id.
    is_token: bool,
    /// The message without its header, which ends at the second comma.
    bare: String,
}

impl First {
    fn read(said: &[u8]) -> Option<First> {
        let text = std::str::from_utf8(said).ok()?;
        // Without channel binding, which Kafka's clients do not support.
        let (acts_as, bare) = text.strip_prefix("n,")?.split_once(',')?;
        let acts_as = match acts_as {
            "" => String::new(),
            identity => plain_name(identity.strip_prefix("a=")?)?,
        };
        let user = plain_name(scram_field(bare.as_bytes(), "n")?)?;
        let nonce = scram_field(bare.as_bytes(), "r").filter(|nonce| !nonce.is_empty())?.to_owned();
        let is_token = scram_field(bare.as_bytes(), "tokenauth").is_some_and(|is| is.eq_ignore_ascii_case("true"));
        Some(First { acts_as, user, nonce, is_token, bare: bare.to_owned() })
    }
}

/// A name without the escapes of RFC 5802, 5.1: `=2C` for a comma, `=3D` for an equals sign.
fn plain_name(name: &str) -> Option<String> {
    let plain = name.replace("=2C", ",").replace("=3D", "=");
    let has_other_escapes = name.replace("=2C", "").replace("=3D", "").contains('=');
    (!has_other_escapes && !plain.is_empty()).then_some(plain)
}

impl Challenged {
    fn check(self, said: &[u8]) -> Result<Next, LoginFailure> {
        let invalid = || LoginError::MalformedMessage.of(&self.user);
        let text = std::str::from_utf8(said).map_err(|_| invalid())?;
        let (without_proof, proof) = text.rsplit_once(",p=").ok_or_else(invalid)?;
        let proof = BASE64_STANDARD.decode(proof).map_err(|_| invalid())?;
        // Only the end is compared, as in Kafka: librdkafka before 2.6.1 repeats its own nonce before both.
        if !scram_field(without_proof.as_bytes(), "r").is_some_and(|nonce| nonce.ends_with(&self.nonce)) {
            return Err(invalid());
        }
        let messages = format!("{},{without_proof}", self.said);
        if !self.credential.proves(self.hash, &messages, &proof) {
            return Err(LoginError::WrongPassword.of(&self.user));
        }
        let signature = self.credential.signature(self.hash, &messages);
        let last = format!("v={}", BASE64_STANDARD.encode(signature)).into_bytes();
        let proof = if self.until_ms.is_some() { Proof::Delegated } else { Proof::Own };
        Ok(Next::Known { user: self.user, last, until_ms: self.until_ms, proof })
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::engine::access::delegation::DelegationToken;
    use crate::sorted::SortedMap;
    use std::num::NonZeroU32;

    /// `user` with the password `pencil`, salted as in RFC 7677, section 3.
    fn users() -> ScramUsers {
        let salt = BASE64_STANDARD.decode("W22ZaJ0SNY7soEsUEjb6gQ==").expect("base64");
        let credential = |mechanism: Mechanism| {
            let hash = mechanism.scram().expect("one of SCRAM");
            let salted = hash.salted("pencil", &salt, NonZeroU32::new(4_096).expect("not zero"));
            (mechanism, ScramCredential::of_salted(hash, &salted, &salt, 4_096))
        };
        let credentials = [credential(Mechanism::ScramSha256), credential(Mechanism::ScramSha512)];
        SortedMap::from([("user".to_owned(), SortedMap::from(credentials))])
    }

    /// The answer to a challenge from a client that knows the password.
    pub fn last_message(hash: ScramHash, first: &str, challenge: &[u8], password: &str) -> String {
        last_message_after("", hash, first, challenge, password)
    }

    /// The same with additional text before the nonces.
    fn last_message_after(more: &str, hash: ScramHash, first: &str, challenge: &[u8], password: &str) -> String {
        let field = |name| scram_field(challenge, name).expect("a challenge");
        let said = format!("c=biws,r={more}{}", field("r"));
        let messages = format!("{first},{},{said}", std::str::from_utf8(challenge).expect("text"));
        let salt = BASE64_STANDARD.decode(field("s")).expect("base64");
        let salted = hash.salted(password, &salt, field("i").parse().expect("a number"));
        let client_key = hash.hmac(&salted, b"Client Key");
        let signature = hash.hmac(hash.of(client_key.as_ref()).as_ref(), messages.as_bytes());
        let proof: Vec<u8> = client_key.as_ref().iter().zip(signature.as_ref()).map(|(key, sign)| key ^ sign).collect();
        format!("{said},p={}", BASE64_STANDARD.encode(proof))
    }

    fn begin(mechanism: Mechanism) -> Exchange {
        Exchange::begin(mechanism).expect("it is spoken")
    }

    const INVALID: &str =
        "Authentication failed during authentication due to invalid credentials with SASL mechanism SCRAM-SHA-256";
    const NONCE: &str = "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0";
    const PROOF: &str =
        "c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=";

    fn challenged(first: &str) -> Result<(Vec<u8>, Exchange), LoginFailure> {
        match begin(Mechanism::ScramSha256).answer(
            first.as_bytes(),
            &Kept { users: &users(), tokens: None, signed: None },
            NONCE,
            0,
        )? {
            Next::Challenge(challenge, exchange) => Ok((challenge, exchange)),
            Next::Known { user, .. } => panic!("{user} has shown nothing yet"),
        }
    }

    #[test]
    fn scram_answers_what_the_rfc_has() {
        let (challenge, exchange) = challenged("n,,n=user,r=rOprNGfwEbeRWgbNEkqO").expect("a user");
        assert_eq!(
            std::str::from_utf8(&challenge),
            Ok("r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096")
        );
        let next = exchange
            .answer(PROOF.as_bytes(), &Kept { users: &users(), tokens: None, signed: None }, "", 0)
            .expect("the right proof");
        let Next::Known { user, last, .. } = next else { panic!("nothing more is to be said") };
        assert_eq!((user.as_str(), last.as_slice()), ("user", &b"v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4="[..]));
    }

    #[test]
    fn a_client_may_say_its_nonce_twice() {
        let (challenge, exchange) = challenged("n,,n=user,r=abc").expect("a user");
        let hash = Mechanism::ScramSha256.scram().expect("one of SCRAM");
        let said = last_message_after("abc", hash, "n=user,r=abc", &challenge, "pencil");
        assert!(said.starts_with("c=biws,r=abcabc%"), "{said}");
        let next = exchange.answer(said.as_bytes(), &Kept { users: &users(), tokens: None, signed: None }, "", 0);
        assert!(matches!(next, Ok(Next::Known { user, .. }) if user == "user"));
    }

    #[test]
    fn wrong_proofs_and_other_nonces_are_refused() {
        let (_, exchange) = challenged("n,,n=user,r=rOprNGfwEbeRWgbNEkqO").expect("a user");
        for proof in [PROOF.replace("p=dH", "p=dI"), PROOF.replace("r=r", "r=s"), "c=biws".to_owned(), String::new()] {
            let refused = exchange
                .clone()
                .answer(proof.as_bytes(), &Kept { users: &users(), tokens: None, signed: None }, "", 0)
                .expect_err(&proof);
            assert_eq!(error_message(Mechanism::ScramSha256, refused.error, false), INVALID, "{proof}");
        }
    }

    #[test]
    fn unknown_users_are_told_the_same_as_unreadable_messages() {
        for first in [
            "n,,n=nobody,r=abc",
            "",
            "y,,n=user,r=abc",
            "n,,n=user,r=",
            "n,,n=a=b,r=abc",
            "n,,n=user,r=abc,tokenauth=true",
        ] {
            let refused = challenged(first).expect_err(first);
            assert_eq!(error_message(Mechanism::ScramSha256, refused.error, false), INVALID, "{first}");
        }
        assert_eq!(
            challenged("n,a=admin,n=user,r=abc").expect_err("another"),
            LoginError::OtherAuthorizationId.of("user")
        );
        assert!(challenged("n,a=user,n=user,r=abc").is_ok());
        assert_eq!(plain_name("a=2Cb=3D2C").as_deref(), Some("a,b=2C"));
    }

    #[test]
    fn a_delegation_token_lets_in_as_its_owner_until_it_expires() {
        let key = TokenKey::new("secret").expect("a key");
        let token = DelegationToken {
            id: "7c0a".to_owned(),
            owner: "User:app".to_owned(),
            requester: "User:app".to_owned(),
            renewers: Vec::new(),
            issued_ms: 0,
            expires_ms: 1_000,
            max_ms: 2_000,
        };
        let (users, tokens) = (users(), SortedMap::from([(token.id.clone(), token)]));
        let kept = Kept { users: &users, tokens: Some((&tokens, &key)), signed: None };
        let first = |name, now_ms| {
            let said = format!("n,,n={name},r=abc,tokenauth=true");
            begin(Mechanism::ScramSha512).answer(said.as_bytes(), &kept, NONCE, now_ms)
        };
        assert!(first("7c0a", 1_001).is_err() && first("user", 0).is_err(), "expired, and no token");
        let Ok(Next::Challenge(challenge, exchange)) = first("7c0a", 1_000) else { panic!("it holds") };
        let password = BASE64_STANDARD.encode(key.hmac("7c0a"));
        let last = last_message(ScramHash::Sha512, "n=7c0a,r=abc,tokenauth=true", &challenge, &password);
        let known = exchange.answer(last.as_bytes(), &kept, "", 1_000).expect("the right proof");
        let Next::Known { user, until_ms, proof, .. } = known else { panic!("nothing more is to be said") };
        assert_eq!((user.as_str(), until_ms, proof), ("app", Some(1_000), Proof::Delegated));
    }

    #[test]
    fn plain_checks_the_password_that_scram_knows() {
        let answer = |said: &str| {
            begin(Mechanism::Plain).answer(
                said.as_bytes(),
                &Kept { users: &users(), tokens: None, signed: None },
                "",
                0,
            )
        };
        assert!(
            matches!(answer("\0user\0pencil"), Ok(Next::Known { user, last, .. }) if user == "user" && last.is_empty())
        );
        assert!(answer("user\0user\0pencil").is_ok());
        for (said, failure) in [
            ("\0user\0pen", LoginError::WrongPassword.of("user")),
            ("\0nobody\0pencil", LoginError::UnknownUser.into()),
            ("\0\0pencil", LoginError::EmptyUser.into()),
            ("\0user\0", LoginError::EmptyPassword.into()),
            ("admin\0user\0pencil", LoginError::OtherAuthorizationId.of("user")),
            ("user", LoginError::MalformedMessage.into()),
            ("a\0b\0c\0d", LoginError::MalformedMessage.into()),
        ] {
            assert_eq!(answer(said).expect_err(said), failure, "{said:?}");
        }
        let message = |error| error_message(Mechanism::Plain, error, false);
        assert_eq!(message(LoginError::UnknownUser), message(LoginError::WrongPassword));
    }
}
