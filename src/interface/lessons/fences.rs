//! Finds code blocks whose closing fence is missing. CommonMark lets such a block run on, up to the
//! end of the next block or of the file.
//!
//! Each function takes the source of a fenced block, from its opening fence on.

use crate::markdown::COMMAND_BLOCK_TAG;

/// Refuses a block that has swallowed a block of commands.
pub(crate) fn check_fence(block: &str) -> Result<(), String> {
    if inner_fence_tags(block).any(|tag| tag.starts_with(COMMAND_BLOCK_TAG)) {
        return Err(describe_unclosed(block));
    }
    Ok(())
}

/// The error for a block that ends with the file, or in which another one begins; `None` for a
/// block that is closed.
pub(crate) fn unclosed_fence_error(block: &str) -> Option<String> {
    let is_closed = inner_fence_tags(block).next() == Some("");
    (!is_closed).then(|| describe_unclosed(block))
}

fn describe_unclosed(block: &str) -> String {
    format!("the block has no closing fence: end it with a line {}", opening_fence(block))
}

/// The backticks or tildes at the beginning.
fn opening_fence(block: &str) -> &str {
    let block = block.trim_start();
    let mark = if block.starts_with('~') { '~' } else { '`' };
    &block[..block.len() - block.trim_start_matches(mark).len()]
}

/// The text after each later fence that is as long as the opening one. That of a closing fence is
/// empty.
fn inner_fence_tags(block: &str) -> impl Iterator<Item = &str> {
    let fence = opening_fence(block);
    let after_fences =
        block.lines().skip(1).filter_map(move |line| line.trim().strip_prefix(fence));
    after_fences.map(|rest| rest.trim_start_matches(['`', '~']).trim())
}

#[cfg(test)]
mod tests {
    use crate::parse_lesson;

    #[test]
    fn a_missing_fence_is_named_at_the_start_of_its_block() {
        for block in [
            "```kafkarium\nkill 1\nIt is dead.\n",
            "```kafkarium\nkill 1\n``\n",
            "```kafkarium\nkill 1\n\nIt's dead.\n\n```kafkarium\nstart 1\n```\n",
            "```kafkarium\nkill 1\n\n```sh\nls\n```\n",
            "```kafkarium\ntopic list\n----\nnone\n\nThat is all.\n",
            "~~~kafkarium\nkill 1\n```\n",
            "```sh\nls\n\n```kafkarium\nkill 1\n```\n",
        ] {
            let error = parse_lesson("a.md", &format!("Text.\n\n{block}")).expect_err(block);
            assert!(error.line == 3 && error.reason.contains("no closing fence"), "{error}");
        }
    }

    #[test]
    fn a_block_may_end_with_the_file_or_be_shown_in_a_longer_fence() {
        for source in [
            "```kafkarium\nkill 1\n",
            "````markdown\n```kafkarium\nkill 2\n```\n````\n```kafkarium\nkill 1\n```",
        ] {
            assert_eq!(parse_lesson("a.md", source).expect(source).command_lines().count(), 1);
        }

        let error =
            parse_lesson("a.md", "- a\n  ```kafkarium\n  kil 1\n  ````\n").expect_err("kil");
        assert!(error.reason.contains("did you mean `kill`?"), "{error}");
    }
}
