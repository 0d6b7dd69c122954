//! Works on the tokens of a source file, because descriptors lack the values of options in braces.

use super::parser::tokens::ProtoToken::{self, Ident, Symbol, Text};
use super::parser::tokens::tokenize;

/// A token, and the position of its first byte.
type Token<'a> = (ProtoToken<'a>, usize);

/// The index of the first of these symbols outside of brackets, or the number of tokens.
fn find_outer(tokens: &[Token], symbols: &[char]) -> usize {
    let mut depth = 0_usize;
    for (index, (token, _)) in tokens.iter().enumerate() {
        match token {
            Symbol(symbol) if depth == 0 && symbols.contains(symbol) => return index,
            Symbol('(' | '[' | '{') => depth += 1,
            Symbol(')' | ']' | '}') => depth = depth.saturating_sub(1),
            _ => {}
        }
    }
    tokens.len()
}

/// The options of a field, each with the symbol after it. `tokens` begin after the `[`.
fn split_field_options<'a, 'b>(mut tokens: &'a [Token<'b>]) -> Vec<&'a [Token<'b>]> {
    let mut options = Vec::new();
    while let Some((option, rest)) = tokens.split_at_checked(find_outer(tokens, &[',', ']']) + 1) {
        options.push(option);
        tokens = if option[option.len() - 1].0 == Symbol(',') { rest } else { &[] };
    }
    options
}

/// A source without these imports, and without the options that imports declare. Its lines keep
/// their numbers.
///
/// # Errors
/// The first invalid token.
pub(super) fn remove_imports_and_options(
    source: &str,
    imports: &[String],
) -> Result<String, String> {
    let tokens = tokenize(source)?.0;
    let mut result = String::new();
    let mut copied = 0;
    let mut at = 0;
    let is_removed = |name: &[u8]| imports.iter().any(|import| import.as_bytes() == name);

    while at < tokens.len() {
        let starts_statement = at == 0 || matches!(tokens[at - 1].0, Symbol(';' | '{' | '}'));
        let statement = || at + find_outer(&tokens[at..], &[';']);

        // The tokens from `at` to `last` are replaced. Options that imports declare have their
        // names in parentheses.
        let (last, replacement) = match &tokens[at..] {
            [(Ident("option"), _), (Symbol('('), _), ..] if starts_statement => {
                (statement(), String::new())
            }
            [(Ident("import"), _), (Text(name), _), ..]
            | [(Ident("import"), _), _, (Text(name), _), ..]
                if starts_statement && is_removed(name) =>
            {
                (statement(), String::new())
            }
            [(Symbol('['), _), rest @ ..] => {
                let options = split_field_options(rest);
                let own = options.iter().filter(|option| option[0].0 != Symbol('('));
                let own: Vec<&str> =
                    own.map(|option| &source[option[0].1..option[option.len() - 1].1]).collect();
                let list =
                    if own.is_empty() { String::new() } else { format!("[{}]", own.join(", ")) };
                (at + options.iter().map(|option| option.len()).sum::<usize>(), list)
            }
            _ => {
                at += 1;
                continue;
            }
        };

        // The replacement gets as many line breaks as the text that it replaces.
        let start = tokens[at].1;
        let end = tokens.get(last).map_or(source.len(), |(_, position)| position + 1);
        let lines = source[start..end]
            .matches('\n')
            .count()
            .saturating_sub(replacement.matches('\n').count());
        result.extend([&source[copied..start], &replacement, &"\n".repeat(lines)]);
        copied = end;
        at = last + 1;
    }
    Ok(result + &source[copied..])
}

/// Whether two valid sources differ at most in the order of their imports, options and fields, as
/// after Confluent's `normalize`.
pub(crate) fn is_same_after_sorting(first: &str, second: &str) -> bool {
    let sorted = |source| {
        tokenize(source).ok().map(|(tokens, _)| sort_block(&tokens[..tokens.len() - 1], false))
    };
    sorted(first).is_some_and(|first| Some(first) == sorted(second))
}

/// The statements of a block in one order. Messages have indexes, and an enum's first value is its
/// default, so these keep theirs.
fn sort_block(mut tokens: &[Token], is_enum: bool) -> String {
    let join =
        |tokens: &[Token]| tokens.iter().map(|(token, _)| format!("{token} ")).collect::<String>();

    let mut statements = Vec::new();
    while let Some((first, _)) = tokens.first() {
        // A statement has a head, and can have a block or a list of options as its body.
        let is_option = *first == Ident("option");
        let head = find_outer(tokens, if is_option { &[';'] } else { &[';', '{', '['] });
        let inside = tokens.get(head + 1..).unwrap_or_default();
        let (body, length) = match tokens.get(head) {
            Some((Symbol('{'), _)) => {
                let length = find_outer(inside, &['}']);
                let block = sort_block(&inside[..length], *first == Ident("enum"));
                (format!("{{{block}}}"), length + 1)
            }
            Some((Symbol('['), _)) => {
                let mut options = split_field_options(inside);
                options.sort_by_key(|option| join(&option[..find_outer(option, &['='])]));
                let length = options.iter().map(|option| option.len()).sum();
                let texts = options.iter().map(|option| join(&option[..option.len() - 1]) + ",");
                (texts.collect(), length)
            }
            _ => (String::new(), 0),
        };

        // The sort is stable, so statements with equal keys keep their order. That includes the
        // values of a repeated option.
        let key = match first {
            _ if is_option => join(&tokens[..find_outer(tokens, &['='])]),
            Ident("message") => String::new(),
            _ if is_enum => String::new(),
            _ => join(&tokens[..head]),
        };
        if head > 0 {
            statements.push((key, format!("{}{body};", join(&tokens[..head]))));
        }
        tokens = inside.get(length..).unwrap_or_default();
    }

    statements.sort_by(|(one, _), (other, _)| one.cmp(other));
    statements.into_iter().map(|(_, text)| text).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_import_is_removed_with_the_custom_options() {
        let source = "import \"a\"; import public \"b\";\noption (x) = {\n y: [1, 2] }; option z = 1;\n\
                      message M { int32 a = 1 [(v).min = 1, json_name = \"x\", (w) = { a: 1, b: 2 }]; int32 b = 2 [(v) = 1]; }";
        let expected = "import \"a\"; \n\n option z = 1;\nmessage M { int32 a = 1 [json_name = \"x\"]; int32 b = 2 ; }";
        assert_eq!(remove_imports_and_options(source, &["b".to_owned()]).as_deref(), Ok(expected));
    }

    #[test]
    fn only_orders_without_a_meaning_are_ignored() {
        for (one, other, is_same) in [
            (
                "option a = 1; message M {} option b = 2;",
                "option b = 2; option a = 1; message M {}",
                true,
            ),
            (
                "message M { int32 a = 1 [x = 1, y = 2]; int32 b = 2; }",
                "message M { int32 b = 2; int32 a = 1 [y = 2, x = 1]; }",
                true,
            ),
            ("option a = 1;", "option a = 2;", false),
            ("option (a) = 1; option (a) = 2;", "option (a) = 2; option (a) = 1;", false),
            ("message A {} message B {}", "message B {} message A {}", false),
            ("enum E { A = 1; B = 2; }", "enum E { B = 2; A = 1; }", false),
        ] {
            assert_eq!(is_same_after_sorting(one, other), is_same, "{one}");
        }
    }
}
