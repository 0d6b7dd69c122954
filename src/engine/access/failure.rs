//! Why a login fails, for the event that reports it. The client gets only Kafka's message, which
//! reveals less.
//!
//! Invariant: a reason contains nothing that the client has sent, so it contains no password and no
//! token.

/// The reason of a failed login.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe them")]
pub enum LoginError {
    #[error("the client sent a request that is not allowed before the login is complete")]
    UnexpectedRequest,
    #[error("the listener does not have the requested mechanism (sasl.enabled.mechanisms)")]
    UnsupportedMechanism,
    #[error("the message does not have the format of the mechanism")]
    MalformedMessage,
    #[error("the user name is empty")]
    EmptyUser,
    #[error("the password is empty")]
    EmptyPassword,
    #[error("the user is unknown, or has no credential for the mechanism")]
    UnknownUser,
    #[error("the password is wrong")]
    WrongPassword,
    #[error("the delegation token is unknown or has expired")]
    UnknownDelegationToken,
    #[error("the authorization id differs from the user")]
    OtherAuthorizationId,
    #[error("a re-authentication cannot change the mechanism")]
    MechanismChanged,
    #[error("a re-authentication cannot change the principal")]
    PrincipalChanged,
    #[error("the session has expired without a re-authentication")]
    SessionExpired,
    #[error("no rule of ssl.principal.mapping.rules matches the certificate")]
    UnmappedCertificate,
    #[error("the token is not a well-formed JWT")]
    MalformedToken,
    #[error("the token has no signature, and the broker requires one")]
    UnsignedToken,
    #[error(
        "the token has a signature, and the broker has no keys \
         (sasl.oauthbearer.jwks.endpoint.url)"
    )]
    SignedToken,
    #[error("the token's algorithm (alg) is none of RS*, PS*, ES256, ES384 and EdDSA")]
    UnsupportedAlgorithm,
    #[error("the token has a critical header (crit) that is not supported")]
    CriticalHeader,
    #[error(
        "the identity provider has no signature key with the token's key id (kid) and algorithm \
         (alg)"
    )]
    UnknownKey,
    #[error("the token's signature is wrong")]
    WrongSignature,
    #[error("the token's claim {0} is missing or invalid")]
    InvalidClaim(JwtClaimName),
    #[error("the token has expired (exp)")]
    TokenExpired,
    #[error("the token is not valid yet (nbf, iat)")]
    TokenNotYetValid,
    #[error("the token's issuer (iss) is not sasl.oauthbearer.expected.issuer")]
    WrongIssuer,
    #[error("the token names no audience (aud) of sasl.oauthbearer.expected.audience")]
    WrongAudience,
    #[error("the token names an audience (aud), and sasl.oauthbearer.expected.audience is not set")]
    UnexpectedAudience,
}

/// The name of a claim of a JWT, such as `exp`.
pub type JwtClaimName = &'static str;

/// A failed login.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct RejectedClientLogin {
    pub error: LoginError,
    /// The user, if the cluster or a verified token knows it. An unknown name may be a password in
    /// the wrong field.
    pub user: Option<String>,
}

impl LoginError {
    /// The failure of a known user's login.
    pub(super) fn into_user_failure(self, user: &str) -> RejectedClientLogin {
        RejectedClientLogin { error: self, user: Some(user.to_owned()) }
    }
}

impl From<LoginError> for RejectedClientLogin {
    fn from(error: LoginError) -> RejectedClientLogin {
        RejectedClientLogin { error, user: None }
    }
}
