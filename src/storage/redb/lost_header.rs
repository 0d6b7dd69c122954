//! Builds headers for a database whose own header is lost. Without its header redb does not find
//! the root of the tables.
//!
//! redb has no call for this, so this module knows a little of its file format 3 (`docs/design.md`
//! of redb). It only proposes headers: redb verifies the checksum of every page below one before it
//! counts (`redb/open.rs`).

use std::fs::File;
use std::io::{self, BufReader, Read};
use std::path::Path;
use xxhash_rust::xxh3::xxh3_128;

const MAGIC: &[u8] = b"redb\x1A\x0A\xA9\x0D\x0A";
const FILE_FORMAT: u8 = 3;
/// The flag that makes redb verify all pages, and take the layout from the file's length.
const RECOVERY_REQUIRED: u8 = 2;
const PAGE_BYTES: u32 = 4096;
const PAGES_PER_REGION: u32 = 1 << 20;
/// The bytes of the header before its two commit slots.
const FIELDS_BYTES: usize = 64;
/// The bytes of a commit slot before its checksum.
const SLOT_BYTES: usize = 112;
/// The first byte of a leaf page.
const LEAF: u8 = 1;
/// The keys of the root, which are the names of the tables in order, end so.
const LAST_TABLE_NAMES: &[u8] = b"logsmetarewrittenstore";

/// A header for each page that looks like the root. Earlier commits have left some, too.
///
/// # Errors
/// The disk's error.
pub(super) fn candidate_headers(path: &Path) -> io::Result<Vec<Vec<u8>>> {
    let file = File::open(path)?;
    let page_count = file.metadata()?.len() / u64::from(PAGE_BYTES);
    let mut file = BufReader::with_capacity(1 << 20, file);
    let mut page = [0; PAGE_BYTES as usize];
    let mut headers = Vec::new();
    for index in 0..page_count {
        file.read_exact(&mut page)?;
        // Page 0 follows the block of the header.
        let root = index.checked_sub(1).zip(parse_root(&page));
        headers.extend(
            root.map(|(number, (content, tables))| {
                encode_header(number, xxh3_128(content), tables)
            }),
        );
    }
    Ok(headers)
}

/// The used bytes of a leaf that lists our tables, and their number.
fn parse_root(page: &[u8]) -> Option<(&[u8], u16)> {
    let ([LEAF, _, low, high], ends) = page.split_first_chunk()? else { return None };
    let tables = u16::from_le_bytes([*low, *high]);
    // The ends of all keys come before the ends of all values.
    let up_to_end = |count: usize| {
        let end = ends.get(count.checked_sub(1)? * 4..)?.first_chunk()?;
        page.get(..usize::try_from(u32::from_le_bytes(*end)).ok()?)
    };
    let keys = up_to_end(tables.into())?;
    let content = up_to_end(usize::from(tables) * 2)?;
    keys.ends_with(LAST_TABLE_NAMES).then_some((content, tables))
}

fn encode_header(root_page: u64, root_checksum: u128, tables: u16) -> Vec<u8> {
    // A root of user tables, and none of system tables: recovery builds those again.
    let mut slot = vec![FILE_FORMAT, 1, 0, 0, 0, 0, 0, 0];
    slot.extend(root_page.to_le_bytes());
    slot.extend(root_checksum.to_le_bytes());
    slot.extend(u64::from(tables).to_le_bytes());
    slot.resize(SLOT_BYTES, 0);
    slot.extend(xxh3_128(&slot).to_le_bytes());

    let mut header = [MAGIC, &[RECOVERY_REQUIRED, 0, 0]].concat();
    let region_header_pages = 0;
    header.extend(
        [PAGE_BYTES, region_header_pages, PAGES_PER_REGION].into_iter().flat_map(u32::to_le_bytes),
    );
    header.resize(FIELDS_BYTES, 0);
    [header, slot.clone(), slot].concat()
}
