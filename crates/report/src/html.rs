//! The parts of pages that need no script: tables, and the frame of comparisons and sweeps.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use sha2::{Digest as _, Sha256};
use zonemq_plot::escaped;

const STYLES: [&str; 7] = [
    include_str!("../page/colours.css"),
    include_str!("../page/controls.css"),
    include_str!("../page/text.css"),
    include_str!("../page/figures.css"),
    include_str!("../page/plots.css"),
    include_str!("../page/command.css"),
    zonemq_plot::STYLE,
];

/// A table of text, for a page, a terminal or a spreadsheet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Table {
    /// The title of each column.
    pub header: Vec<String>,
    /// The cells of each row.
    pub rows: Vec<Vec<String>>,
}

impl Table {
    /// The table as CSV. Text is escaped so that a spreadsheet does not evaluate it as a formula.
    pub fn csv(&self) -> String {
        [&self.header].into_iter().chain(&self.rows).map(|cells| csv_line(cells)).collect()
    }

    /// The table as HTML. The first cell of each row that has a link refers to it.
    pub(crate) fn html(&self, name: &str, links: &[String]) -> String {
        let row = |tag: &str, cells: &[String], link: Option<&String>| {
            let mut cells: Vec<String> = cells.iter().map(|cell| escaped(cell)).collect();
            if let (Some(first), Some(link)) = (cells.first_mut(), link) {
                *first = format!("<a href=\"{}\">{first}</a>", escaped(link));
            }
            format!("<tr><{tag}>{}</{tag}></tr>\n", cells.join(&format!("</{tag}><{tag}>")))
        };
        let rows = self.rows.iter().enumerate();
        let rows: String = rows.map(|(number, cells)| row("td", cells, links.get(number))).collect();
        format!(
            "<div class=\"scroll\" role=\"region\" aria-label=\"{name}\" tabindex=\"0\"><table class=\"results\">\n\
             <thead>{}</thead>\n<tbody>{rows}</tbody></table></div>\n",
            row("th", &self.header, None)
        )
    }
}

fn csv_line(cells: &[String]) -> String {
    let cells = cells.iter().map(|cell| {
        // A spreadsheet would evaluate such text as a formula.
        let is_formula = cell.starts_with(['=', '+', '-', '@', '\t', '\r']) && cell.parse::<f64>().is_err();
        let cell = if is_formula { format!("'{cell}") } else { cell.clone() };
        if cell.contains([',', '"', '\n', '\r']) { format!("\"{}\"", cell.replace('"', "\"\"")) } else { cell }
    });
    cells.collect::<Vec<_>>().join(",") + "\n"
}

/// The style sheet of all pages.
pub(crate) fn style() -> String {
    STYLES.join("\n")
}

/// The hash of an inline script or style for the Content-Security-Policy.
pub(crate) fn hash(text: &str) -> String {
    format!("sha256-{}", STANDARD.encode(Sha256::digest(text)))
}

/// A self-contained page. `title` and `summary` are text, and `main` is HTML.
pub(crate) fn page(title: &str, summary: &str, main: &str) -> String {
    let style = style();
    format!(
        include_str!("../page/plain.html"),
        style_hash = hash(&style),
        style = style,
        title = escaped(title),
        summary = escaped(summary),
        main = main,
    )
}
