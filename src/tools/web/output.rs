//! The output of a command as HTML, if the console is too narrow for it. The console would break
//! the rows of its tables, and the words of its sentences.

use crate::lesson_text::to_paragraph;
use crate::messages::{CommandOutput, ParagraphLayout};
use kafkarium_tui::model::Model;
use kafkarium_tui::overlays::Dialog;
use kafkarium_tui::pen::styled;
use kafkarium_tui::screens::learn::text::has_columns;
use ratatui::style::Style;

/// The output in the open dialog; `None` if the console can show it, or there is none.
pub(crate) fn wide_output(model: &Model) -> Option<CommandOutput> {
    let Some(Dialog::Output(output)) = model.overlays.last() else { return None };
    if output.lines_wider_than(model.area.width).count() == 0 {
        return None;
    }

    let paragraph = |line: &String| {
        let layout =
            if has_columns(line) { ParagraphLayout::TableRow } else { ParagraphLayout::Output };
        to_paragraph(&[styled(line.as_str(), Style::new())], false, layout)
    };
    let paragraphs = output.lines.iter().map(paragraph).collect();
    Some(CommandOutput { line: output.line.clone(), paragraphs })
}
