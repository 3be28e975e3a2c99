//! Reads the answers of a class from the export of a form or a spreadsheet, or from a list that was typed.
//!
//! The file is CSV, whose delimiter is the one that puts the most links into cells of their own. A row's links are its
//! scripts, and all its other text is the name. So the same sheet gives the same answers however it was saved.

use std::io;
use std::path::Path;

use zonemq_lessons::script_in_link;

use super::{Answer, html};
use crate::files::text_file;
use crate::terminal::output::print_error;

/// The possible delimiters. The last one wins a tie, since names contain it least often.
const DELIMITERS: [u8; 3] = *b",;\t";
/// Characters that end a link, because no link contains them.
const SEPARATORS: &str = ",;\"<>";
const BEFORE_LINK: &str = "([{'`*|“„‘«";
const AFTER_LINK: &str = ")]}'`*|”“’».!?:";
/// The words with which spreadsheets and Moodle label a row of totals.
const WORDS_OF_TOTALS: [&str; 9] =
    ["total", "totals", "subtotal", "grand", "sum", "count", "overall", "average", "mean"];

/// Reads the file. Excel's plain "CSV" is in the code page of its Windows.
pub(super) fn read(path: &Path) -> io::Result<String> {
    let bytes = text_file::bytes(path, text_file::MAX_BYTES)?;
    text_file::decode(&bytes).or_else(|error| match bytes[..] {
        [0xfe | 0xff, ..] | [0xef, 0xbb, 0xbf, ..] => Err(error),
        _ if bytes.contains(&0) => Err(io::Error::other("it is no text: if it is a workbook, save it as CSV")),
        _ => {
            print_error!(
                "note: {} is not UTF-8, and is read as Windows-1252: if names look wrong, save it as UTF-8",
                path.display()
            );
            text_file::decode(encoding_rs::WINDOWS_1252.decode(&bytes).0.as_bytes())
        }
    })
}

/// The titles, the header and the totals with their line numbers, and an answer for each other row that is not empty.
pub(super) fn answers(text: &str) -> (Vec<(usize, String)>, Vec<Answer>) {
    let first_line = text.lines().next().unwrap_or_default();
    // Excel declares the delimiter in a first line such as `sep=;`.
    let declared = first_line.replace('"', "").to_ascii_lowercase();
    let mut rows = match declared.strip_prefix("sep=").map(str::as_bytes) {
        Some([delimiter @ (b',' | b';' | b'\t' | b'|'), padding @ ..]) if padding.iter().all(|it| it == delimiter) => {
            rows(&text[first_line.len()..], *delimiter, 1, true)
        }
        _ => best_rows(text, 1),
    };
    // Lists that were pasted together can have another delimiter in each row.
    for row in &mut rows {
        if row.link_column().is_some()
            && !row.has_link_cell()
            && let [other] = &mut best_rows(row.source, row.line)[..]
            && other.has_link_cell()
        {
            std::mem::swap(row, other);
        }
    }
    let (headings, students) = rows.split_at(headings(&rows));
    // The column of the names, if the students are known only by their numbers.
    let numbered = students.iter().find(|row| row.link_column().is_some()).filter(|row| row.words().next().is_none());
    let numbers = numbered.and_then(|row| row.cells.iter().position(|cell| !cell.text.is_empty()));
    let (totals, students): (Vec<_>, Vec<_>) = students.iter().partition(|row| row.is_totals(numbers));
    let skipped = headings.iter().chain(totals).map(|row| (row.line, row.answer().name));
    (skipped.collect(), students.into_iter().map(Row::answer).collect())
}

struct Row<'t> {
    /// The line in which the row begins.
    line: usize,
    source: &'t str,
    cells: Vec<Cell>,
}

struct Cell {
    /// The cell's text without its links, in one line.
    text: String,
    links: Vec<String>,
    /// The words that HTML shows in the place of the links. They are the name only if the row has no other text.
    label: String,
}

fn best_rows(text: &str, first_line: usize) -> Vec<Row<'_>> {
    let readings = DELIMITERS.into_iter();
    let readings = readings.map(|delimiter| rows(text, delimiter, first_line, true));
    let best = readings.max_by_key(|rows| {
        let count = |condition: fn(&Row<'_>) -> bool| rows.iter().filter(|it| condition(it)).count();
        (rows.iter().filter(|it| it.has_link_cell()).count(), count(|row| row.cells.len() > 1))
    });
    best.unwrap_or_default()
}

fn rows(text: &str, delimiter: u8, mut line: usize, has_quotes: bool) -> Vec<Row<'_>> {
    let mut reader = csv::ReaderBuilder::new()
        .has_headers(false)
        .flexible(true)
        .delimiter(delimiter)
        .quoting(has_quotes)
        .from_reader(text.as_bytes());
    let mut found = Vec::new();
    let mut record = csv::StringRecord::new();
    let mut start = 0;
    // A flexible reader of valid UTF-8 has no errors.
    while reader.read_record(&mut record).unwrap_or(false) {
        let end = usize::try_from(reader.position().byte()).unwrap_or(text.len());
        let with_blank_lines = &text[start..end];
        let source = with_blank_lines.trim_start_matches(['\r', '\n']);
        let next_line = line + with_blank_lines.matches('\n').count();
        line = next_line - source.matches('\n').count();
        // A stray quote in a typed list must not swallow the students below it.
        let is_unclosed =
            |cell: &str| cell.contains('\n') && !source.contains(&format!("\"{}\"", cell.replace('"', "\"\"")));
        if has_quotes && record.iter().any(is_unclosed) {
            found.extend(rows(source, delimiter, line, false));
        } else if !source.chars().all(is_separator) {
            found.push(Row { line, source, cells: record.iter().map(Cell::of).collect() });
        }
        start = end;
        line = next_line;
    }
    found
}

/// The number of rows up to the header. Of the rows above the first link, the header is the first with the most titles,
/// unless one of those has a cell "Link" or "URL". The rows below the header are students who have no link.
fn headings(rows: &[Row<'_>]) -> usize {
    let column = rows.iter().find_map(Row::link_column);
    // A column of numbers may have no title, and a student's text may contain the delimiter.
    let first = rows.iter().find(|row| row.link_column().is_some());
    let width = first.map_or(usize::MAX, |row| row.cells.len());
    let above = rows.iter().take_while(|row| !row.has_address());
    let rank = |row: &Row<'_>| {
        let texts = || row.cells.iter().map(|cell| cell.text.to_lowercase());
        let title = column.and_then(|column| texts().nth(column));
        (
            texts().take(width).skip(1).filter(|it| !it.is_empty()).count(),
            texts().any(|it| it == "link" || it == "url"),
            // A title has letters, unlike a row with the date of the export.
            title.is_some_and(|it| it.contains(char::is_alphabetic)),
        )
    };
    let ranks: Vec<_> = above.map(rank).collect();
    let best = ranks.iter().max();
    let header = ranks.iter().position(|it| Some(it) == best);
    header.map_or(0, |at| at + 1)
}

impl Row<'_> {
    fn link_column(&self) -> Option<usize> {
        self.cells.iter().position(|cell| !cell.links.is_empty())
    }

    fn has_link_cell(&self) -> bool {
        let is_link = |cell: &Cell| !cell.links.is_empty() && cell.text.is_empty();
        self.cells.iter().any(is_link)
    }

    /// Whether it has a link, even a damaged one. An address within a cell of a table may be part of a question.
    fn has_address(&self) -> bool {
        let is_address = |cell: &Cell| {
            let before = cell.text.split_once("://");
            before.is_some_and(|(it, _)| self.cells.len() == 1 || !it.contains(' '))
        };
        self.link_column().is_some() || self.cells.iter().any(is_address)
    }

    /// Whether the row has no link and no name: only numbers, or a word such as "Total". A number in the column
    /// `numbers` is a name.
    fn is_totals(&self, numbers: Option<usize>) -> bool {
        let number = numbers.and_then(|column| self.cells.get(column));
        self.link_column().is_none()
            && !number.is_some_and(|cell| cell.text.starts_with(|it: char| it.is_ascii_digit()))
            && self.words().all(|word| WORDS_OF_TOTALS.contains(&word.to_lowercase().as_str()))
    }

    fn words(&self) -> impl Iterator<Item = &str> {
        self.cells.iter().flat_map(|cell| cell.text.split(|it: char| !it.is_alphabetic())).filter(|it| !it.is_empty())
    }

    fn answer(&self) -> Answer {
        let texts = self.cells.iter().map(|cell| cell.text.as_str());
        let texts: Vec<_> = texts.filter(|it| !it.is_empty()).collect();
        let links = self.cells.iter().flat_map(|cell| cell.links.clone());
        let mut scripts: Vec<_> = links.collect();
        scripts.dedup();
        let name = match texts[..] {
            [] => {
                let labelled = self.cells.iter().find(|cell| !cell.label.is_empty());
                labelled.map_or_else(|| format!("line {}", self.line), |cell| cell.label.clone())
            }
            _ => texts.join(", "),
        };
        Answer { name, scripts }
    }
}

impl Cell {
    fn of(cell: &str) -> Cell {
        let (cell, label) = html::text_and_labels(cell);
        let mut rest = cell.as_str();
        let mut texts = Vec::new();
        let mut links = Vec::new();
        while let Some((before, link, after)) = split_at_link(rest) {
            texts.push(before.trim_end_matches(|it| is_separator(it) || BEFORE_LINK.contains(it)));
            links.push(link.to_owned());
            rest = after.trim_start_matches(|it| is_separator(it) || AFTER_LINK.contains(it));
        }
        texts.push(rest);
        let parts = texts.iter().flat_map(|it| it.split(['\r', '\n']));
        let parts: Vec<_> = parts.map(str::trim).filter(|it| !it.is_empty()).collect();
        let label = label.split_whitespace().filter(|it| !it.contains("://"));
        Cell { text: parts.join(" "), links, label: label.collect::<Vec<_>>().join(" ") }
    }
}

fn is_separator(character: char) -> bool {
    character.is_whitespace() || SEPARATORS.contains(character)
}

/// The text before the first link, the link without the punctuation around it, and the text after it.
fn split_at_link(text: &str) -> Option<(&str, &str, &str)> {
    let mut offset = 0;
    text.split_inclusive(is_separator).find_map(|piece| {
        let word = piece.trim_end_matches(is_separator);
        let at = offset;
        offset += piece.len();
        let hash = word.find('#')?;
        let scheme = word[..hash].split_once("://").map(|(before, _)| before);
        let start = scheme.map_or(0, |it| it.trim_end_matches(char::is_alphabetic).len());
        // Dots that are not the end of a sentence show that the link was shortened or damaged.
        let is_end = |(at, next): &(usize, char)| match next {
            '.' => {
                !word[..*at].ends_with('.') && !word[at + 1..].starts_with(|it: char| it == '.' || it.is_alphanumeric())
            }
            _ => AFTER_LINK.contains(*next),
        };
        let end = word.char_indices().skip_while(|it| it.0 < hash).find(is_end);
        let end = end.map_or(word.len(), |(at, _)| at);
        let link = &word[start..end];
        script_in_link(link).map(|_| (&text[..at + start], link, &text[at + end..]))
    })
}
