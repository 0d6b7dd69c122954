//! Reports refused clients with the principal and the missing right. A client that repeats its
//! request is reported once in a while.

use crate::access::login::ClientPrincipalAndHost;
use crate::observe::EventKind;
use kafkarium_base::acl::{Operation, ResourceType};
use kafkarium_base::time::Instant;
use std::collections::BTreeMap;

/// The minimum time between two reports of the same denial, in milliseconds.
const REPORT_INTERVAL_MS: u64 = 60_000;
/// The number of remembered denials; above it new ones are not reported.
const MAX_REMEMBERED: usize = 256;

/// An operation that a client has no right to.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct AclDenial {
    pub operation: Operation,
    pub resource: ResourceType,
    pub name: String,
    /// An ACL denies it. Otherwise none allows it.
    pub has_deny_acl: bool,
}

/// Limits the events about denied operations: it remembers those that were reported recently.
#[derive(Debug, Clone, Default)]
pub(super) struct DenialEventLimiter {
    reported: BTreeMap<(String, AclDenial), Instant>,
}

impl DenialEventLimiter {
    /// The event for a denial; `None` if it was reported recently.
    pub(crate) fn event_unless_recent(
        &mut self,
        now: Instant,
        client: &ClientPrincipalAndHost,
        denial: AclDenial,
    ) -> Option<EventKind> {
        let is_recent = |at: &Instant| now < at.plus_millis(REPORT_INTERVAL_MS);
        let key = (client.principal.clone(), denial);
        if self.reported.get(&key).is_some_and(is_recent) {
            return None;
        }

        self.reported.retain(|_, at| is_recent(at));
        if self.reported.len() >= MAX_REMEMBERED {
            return None;
        }

        let AclDenial { operation, resource, name, has_deny_acl } = key.1.clone();
        self.reported.insert(key, now);
        let principal = client.principal.clone();
        let host = client.host.clone();
        Some(EventKind::AuthorizationFailed {
            principal,
            host,
            operation,
            resource,
            name,
            is_denied: has_deny_acl,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_denial_is_reported_once_a_minute_and_reports_are_bounded() {
        let mut reporter = DenialEventLimiter::default();
        let client = ClientPrincipalAndHost::anonymous(None);
        let denial = |name: usize| AclDenial {
            operation: Operation::Write,
            resource: ResourceType::Topic,
            name: name.to_string(),
            has_deny_acl: false,
        };
        let at = Instant::from_millis;
        assert!(reporter.event_unless_recent(at(0), &client, denial(0)).is_some());
        assert_eq!(reporter.event_unless_recent(at(59_999), &client, denial(0)), None);
        assert!(reporter.event_unless_recent(at(60_000), &client, denial(0)).is_some());
        let reported = (1..1_000)
            .filter(|name| {
                reporter.event_unless_recent(at(60_001), &client, denial(*name)).is_some()
            })
            .count();
        assert_eq!(reported, MAX_REMEMBERED - 1);
        assert!(
            reporter.event_unless_recent(at(200_000), &client, denial(1_000)).is_some(),
            "the others are forgotten"
        );
    }
}
