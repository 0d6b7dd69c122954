//! The data folder of the first version opens completely. The slow tests open every format.

use crate::support::formats::{assert_opens_intact, formats_folder};

#[test]
fn the_oldest_format_opens_intact() {
    assert_opens_intact(&formats_folder().join("0adaa24-stopped.tar.zst"));
}
