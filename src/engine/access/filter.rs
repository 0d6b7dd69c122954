//! Matches ACLs with the filter of a request (`AclBindingFilter`).

use kafka_protocol::messages::DescribeAclsRequest;
use kafka_protocol::messages::delete_acls_request::DeleteAclsFilter;
use kafkarium_base::acl::{
    Acl, AclIndex, Operation, PatternType, Permission, ResourceType, WILDCARD,
};
use std::collections::BTreeMap;

/// The code for "any" in a filter.
const ANY: i8 = 1;
/// The code for every pattern that matches the name.
const MATCH: i8 = 2;
/// For so many filters, comparing each with all ACLs costs less than building an index.
const SCANNING_FILTERS_MAX: usize = 16;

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

/// Finds the ACLs of the filters in one request. Clients delete many ACLs with a filter for each,
/// so a filter is compared only with those that have its name or its principal.
#[derive(Default)]
pub(crate) struct AclSearch<'a> {
    all: Vec<&'a Acl>,
    by_name: BTreeMap<&'a str, Vec<&'a Acl>>,
    by_principal: BTreeMap<&'a str, Vec<&'a Acl>>,
}

impl<'a> AclSearch<'a> {
    /// Prepares the search for so many filters.
    pub(crate) fn new(acls: &'a AclIndex, filter_count: usize) -> AclSearch<'a> {
        let mut search = AclSearch { all: acls.iter().collect(), ..AclSearch::default() };
        if filter_count > SCANNING_FILTERS_MAX {
            for &acl in &search.all {
                search.by_name.entry(&acl.name).or_default().push(acl);
                search.by_principal.entry(&acl.principal).or_default().push(acl);
            }
        }
        search
    }

    /// The ACLs that a filter matches, in the order of [`AclIndex::iter`].
    pub(crate) fn find(&self, filter: &AclBindingFilter<'_>) -> Vec<&'a Acl> {
        let exact_name = if filter.pattern == AclNameMatchMode::Match { None } else { filter.name };

        let mut candidates = &self.all[..];
        for (index, key) in [(&self.by_name, exact_name), (&self.by_principal, filter.principal)] {
            if let Some(key) = key
                && !index.is_empty()
            {
                let with_key = index.get(key).map_or(&[][..], Vec::as_slice);
                candidates = std::cmp::min_by_key(candidates, with_key, |acls| acls.len());
            }
        }
        candidates.iter().copied().filter(|acl| filter.matches(acl)).collect()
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
    fn a_search_with_an_index_finds_what_a_comparison_with_all_acls_does() {
        let mut acls = AclIndex::default();
        for name in ["orders", "ord", WILDCARD] {
            for pattern in [PatternType::Literal, PatternType::Prefixed] {
                acls.insert(acl(name, pattern));
                acls.insert(Acl { principal: format!("User:{name}"), ..acl(name, pattern) });
            }
        }

        let search = AclSearch::new(&acls, SCANNING_FILTERS_MAX + 1);
        for name in [None, Some("orders"), Some("order")] {
            for principal in [None, Some("User:app"), Some("User:ord"), Some("User:other")] {
                for pattern in [ANY, MATCH, 3, 4] {
                    let principal = principal.map(StrBytes::from_static_str);
                    let request = request(name, pattern).with_principal_filter(principal);
                    let filter = AclBindingFilter::from_describe_request(&request).expect("known");
                    let expected = Vec::from_iter(acls.iter().filter(|acl| filter.matches(acl)));
                    assert_eq!(search.find(&filter), expected, "{filter:?}");
                }
            }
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
