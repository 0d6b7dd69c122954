//! Matches ACLs with the filter of a request (`AclBindingFilter`).

use kafka_protocol::messages::DescribeAclsRequest;
use kafka_protocol::messages::delete_acls_request::DeleteAclsFilter;
use kafkarium_base::acl::{Acl, Operation, PatternType, Permission, ResourceType, WILDCARD};

/// The code for "any" in a filter.
const ANY: i8 = 1;
/// The code for every pattern that matches the name.
const MATCH: i8 = 2;

/// How a filter compares its name with an ACL's.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum AclNameMatchMode {
    /// The names are equal.
    Any,
    /// The ACL's pattern matches a resource with this name.
    Match,
    /// The names and the pattern types are equal.
    Exact(PatternType),
}

/// A filter for ACLs. `None` matches any value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct AclBindingFilter<'a> {
    resource: Option<ResourceType>,
    name: Option<&'a str>,
    pattern: AclNameMatchMode,
    principal: Option<&'a str>,
    host: Option<&'a str>,
    operation: Option<Operation>,
    permission: Option<Permission>,
}

/// Reads a code: "any", or a known value; `None` if it is neither.
fn parse_code_or_any<T>(code: i8, known: fn(i8) -> Option<T>) -> Option<Option<T>> {
    if code == ANY { Some(None) } else { known(code).map(Some) }
}

macro_rules! define_constructors {
    ($($function:ident, $request:ident;)*) => {
        $(
            /// Reads a filter; `None` if it has an unknown value.
            pub(crate) fn $function(request: &'a $request) -> Option<AclBindingFilter<'a>> {
                let names = match request.pattern_type_filter {
                    ANY => AclNameMatchMode::Any,
                    MATCH => AclNameMatchMode::Match,
                    code => AclNameMatchMode::Exact(PatternType::from_code(code)?),
                };

                Some(AclBindingFilter {
                    resource: parse_code_or_any(request.resource_type_filter, ResourceType::from_code)?,
                    name: request.resource_name_filter.as_deref(),
                    pattern: names,
                    principal: request.principal_filter.as_deref(),
                    host: request.host_filter.as_deref(),
                    operation: parse_code_or_any(request.operation, Operation::from_code)?,
                    permission: parse_code_or_any(request.permission_type, Permission::from_code)?,
                })
            }
        )*
    };
}

impl<'a> AclBindingFilter<'a> {
    define_constructors! {
        from_describe_request, DescribeAclsRequest;
        from_delete_filter, DeleteAclsFilter;
    }

    /// Whether the filter matches an ACL.
    pub(crate) fn matches(&self, acl: &Acl) -> bool {
        let is_named = self.name.is_none_or(|name| match self.pattern {
            AclNameMatchMode::Match => match acl.pattern {
                PatternType::Literal => acl.name == name || acl.name == WILDCARD,
                PatternType::Prefixed => name.starts_with(&acl.name),
            },
            AclNameMatchMode::Any | AclNameMatchMode::Exact(_) => acl.name == name,
        });
        let is_pattern = match self.pattern {
            AclNameMatchMode::Exact(expected) => acl.pattern == expected,
            AclNameMatchMode::Any | AclNameMatchMode::Match => true,
        };

        is_named
            && is_pattern
            && self.resource.is_none_or(|resource| acl.resource == resource)
            && self.principal.is_none_or(|principal| acl.principal == principal)
            && self.host.is_none_or(|host| acl.host == host)
            && self.operation.is_none_or(|operation| acl.operation == operation)
            && self.permission.is_none_or(|permission| acl.permission == permission)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafka_protocol::protocol::StrBytes;

    fn acl(name: &str, pattern: PatternType) -> Acl {
        Acl {
            resource: ResourceType::Topic,
            name: name.to_owned(),
            pattern,
            principal: "User:app".to_owned(),
            host: WILDCARD.to_owned(),
            operation: Operation::Read,
            permission: Permission::Allow,
        }
    }

    fn request(name: Option<&'static str>, pattern: i8) -> DescribeAclsRequest {
        DescribeAclsRequest::default()
            .with_resource_type_filter(ANY)
            .with_resource_name_filter(name.map(StrBytes::from_static_str))
            .with_pattern_type_filter(pattern)
            .with_principal_filter(None)
            .with_host_filter(None)
            .with_operation(ANY)
            .with_permission_type(ANY)
    }

    #[test]
    fn names_are_compared_by_the_pattern_type() {
        let acls = [
            acl("orders", PatternType::Literal),
            acl(WILDCARD, PatternType::Literal),
            acl("ord", PatternType::Prefixed),
            acl("orders", PatternType::Prefixed),
        ];
        for (name, pattern, expected) in [
            (None, ANY, [true, true, true, true]),
            (Some("orders"), ANY, [true, false, false, true]),
            (Some("orders"), MATCH, [true, true, true, true]),
            (Some("order"), MATCH, [false, true, true, false]),
            (Some("orders"), 3, [true, false, false, false]),
            (None, 4, [false, false, true, true]),
        ] {
            let request = request(name, pattern);
            let filter = AclBindingFilter::from_describe_request(&request).expect("known codes");
            assert_eq!(
                acls.each_ref().map(|acl| filter.matches(acl)),
                expected,
                "{name:?} {pattern}"
            );
        }
    }

    #[test]
    fn everything_else_has_to_be_the_same() {
        let acl = acl("orders", PatternType::Literal);
        let matches = |request: DescribeAclsRequest| {
            AclBindingFilter::from_describe_request(&request).map(|filter| filter.matches(&acl))
        };
        let all = || request(None, ANY);
        assert_eq!(
            matches(all().with_principal_filter(Some(StrBytes::from_static_str("User:app")))),
            Some(true)
        );
        assert_eq!(
            matches(all().with_principal_filter(Some(StrBytes::from_static_str("User:other")))),
            Some(false)
        );
        assert_eq!(
            matches(all().with_host_filter(Some(StrBytes::from_static_str("10.0.0.7")))),
            Some(false)
        );
        assert_eq!(matches(all().with_operation(Operation::Write.code())), Some(false));
        assert_eq!(matches(all().with_permission_type(Permission::Deny.code())), Some(false));
        assert_eq!(
            matches(all().with_resource_type_filter(ResourceType::Group.code())),
            Some(false)
        );
        assert_eq!(matches(all().with_operation(0)), None);
        assert_eq!(matches(all().with_pattern_type_filter(9)), None);
    }
}
