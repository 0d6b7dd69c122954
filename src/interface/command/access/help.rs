//! The texts for `?`, `--help` and the manual about the commands for ACLs, users and quotas.

use crate::documentation::{ExtendedCommandHelp, define_help};

/// One row a verb, in the order of the manual.
pub(crate) const COMMAND_HELP: &[ExtendedCommandHelp] = &[
    define_help(
        "acl list",
        "Changes nothing. With a name it lists every ACL that applies to it, those with a prefix \
         or * included.",
        &["acl list", "acl list topic orders", "acl list --principal app --operation Write"],
        &["acl explain", "acl add"],
    ),
    define_help(
        "acl explain",
        "Changes nothing. It follows the rules of Kafka's StandardAuthorizer: super users may do \
         everything, Deny overrides Allow, and Read, Write, Delete and Alter include Describe.",
        &[
            "acl explain app Write topic orders",
            "acl explain app Read group billing --host 10.0.0.7",
        ],
        &["acl list", "acl add"],
    ),
    define_help(
        "acl add",
        "Brokers apply it at once, to connected clients too. `allow.everyone.if.no.acl.found` has \
         no effect on a resource with an ACL.",
        &[
            "acl add app Write topic orders",
            "acl add app Read,Describe topic orders- --prefixed",
            "acl add app Read group billing --host 10.0.0.7",
            "acl add guest All topic orders --deny",
        ],
        &["acl explain", "acl remove"],
    ),
    define_help(
        "acl remove",
        "It removes only the ACL with exactly these values. Brokers then refuse clients that need \
         it.",
        &["acl remove app Write topic orders", "acl remove guest All topic orders --deny"],
        &["acl list", "acl add"],
    ),
    define_help("user list", "Changes nothing.", &["user list"], &["user remove", "acl list"]),
    define_help(
        "user remove",
        "The user cannot log in any more. Open connections, ACLs and quotas stay.",
        &["user remove app"],
        &["user list"],
    ),
    define_help("quota list", "Changes nothing.", &["quota list"], &["quota set"]),
    define_help(
        "quota set",
        "A broker answers a client above the limit, and then reads nothing from it for a while.",
        &[
            "quota set producer_byte_rate=1000000 --user app",
            "quota set consumer_byte_rate=2000000 --user '*' --client reports",
        ],
        &["quota list", "quota remove"],
    ),
    define_help(
        "quota remove",
        "The default quota for all users or clients applies, if there is one.",
        &["quota remove producer_byte_rate --user app"],
        &["quota list", "quota set"],
    ),
];
