//! The common style of all tables.

use comfy_table::{CellAlignment, ColumnConstraint, ContentArrangement, Row, Table, presets};
use console::measure_text_width;

/// Creates an empty table with this header.
pub(crate) fn with_header(header: impl Into<Row>) -> Table {
    let mut table = Table::new();
    table.load_style(presets::UTF8_FULL_CONDENSED).set_header(header);
    table
}

/// Aligns all columns from this one on to the right.
pub(crate) fn align_numbers(table: &mut Table, first: usize) {
    for column in table.column_iter_mut().skip(first) {
        column.set_cell_alignment(CellAlignment::Right);
    }
}

/// A table without borders that fits a width. While it is too wide, the `optional` columns are left out in their order.
/// After that, the `wrapped` column gets several lines. Columns of numbers are aligned to the right.
#[derive(Debug)]
pub(crate) struct Fitted<'t> {
    pub(crate) header: &'t [&'t str],
    pub(crate) rows: Vec<Vec<String>>,
    pub(crate) optional: &'t [&'t str],
    pub(crate) wrapped: Option<&'t str>,
}

impl Fitted<'_> {
    const GAP: u16 = 2;
    /// Narrower text is hard to read.
    const MIN_WRAPPED: usize = 30;

    pub(crate) fn render(&self, width: u16) -> String {
        let cells = |column: usize| self.rows.iter().filter_map(move |row| row.get(column));
        let needed = |column: &usize| {
            let title = self.header[*column];
            let widest = cells(*column).map(|cell| measure_text_width(cell)).fold(title.len(), usize::max);
            usize::from(Self::GAP) + if Some(title) == self.wrapped { widest.min(Self::MIN_WRAPPED) } else { widest }
        };
        let mut shown: Vec<usize> = (0..self.header.len()).collect();
        for title in self.optional {
            if shown.iter().map(needed).sum::<usize>() > width.into() {
                shown.retain(|column| self.header[*column] != *title);
            }
        }
        let mut table = Table::new();
        table.load_style(presets::NOTHING).set_content_arrangement(ContentArrangement::Dynamic).set_width(width);
        table.set_header(shown.iter().map(|column| self.header[*column]));
        table.add_rows(self.rows.iter().map(|row| shown.iter().filter_map(|column| row.get(*column))));
        for (column, drawn) in shown.iter().zip(table.column_iter_mut()) {
            drawn.set_padding((0, Self::GAP));
            if Some(self.header[*column]) != self.wrapped {
                drawn.set_constraint(ColumnConstraint::ContentWidth);
            }
            if cells(*column).all(|cell| cell == "-" || cell.parse::<f64>().is_ok()) {
                drawn.set_cell_alignment(CellAlignment::Right);
            }
        }
        table.trim_fmt()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn table_leaves_out_optional_columns_and_wraps_text_until_it_fits() {
        let row = ["orders", "1204", "12.5", "20 arrive per second, 5.0 are deleted"];
        let table = Fitted {
            header: &["queue", "available", "sent/s", "why"],
            rows: vec![row.map(str::to_owned).into()],
            optional: &["sent/s", "available"],
            wrapped: Some("why"),
        };
        assert_eq!(
            table.render(80),
            "queue   available  sent/s  why\norders       1204    12.5  20 arrive per second, 5.0 are deleted"
        );
        assert_eq!(
            table.render(52),
            "queue   available  why\norders       1204  20 arrive per second, 5.0 are\n                   deleted"
        );
    }
}
