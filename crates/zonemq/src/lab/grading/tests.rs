//! Tests of the ways in which forms and spreadsheets save a class's links, and of the choice among several links.

use proptest::prelude::*;
use tempfile::NamedTempFile;

use super::*;

const A: &str = "https://example.org/sandbox%20(1).html#exercise=a&script=YQ";
const B: &str = "https://example.org/sandbox.html#exercise=b&script=Yg";

/// Each answer as `name: links`, in which `@A` and `@B` stand for the links, as they do in the text.
fn listed(text: &str) -> Vec<String> {
    let (_, answers) = export::answers(&text.replace("@A", A).replace("@B", B));
    let shown = |it: &Answer| format!("{}: {}", it.name, it.scripts.join(" "));
    let short = |it: String| it.replace(A, "@A").replace(B, "@B");
    answers.iter().map(shown).map(short).collect()
}

fn read(bytes: &[u8]) -> io::Result<String> {
    let file = NamedTempFile::new().expect("a file");
    std::fs::write(&file, bytes).expect("written");
    export::read(file.path())
}

#[test]
fn sheet_gives_the_same_answers_however_it_is_saved() {
    let sheet = [
        ["Time", "Link from https://example.org/\nsandbox.html", "Name"],
        ["8:59", "", "group 0"],
        ["9:00", "@A", "group 1, \"late\"; very"],
        ["", "", ""],
        ["9:01", "@A\r\n@B", "group\n2"],
    ];
    let expected = ["8:59, group 0: ", "9:00, group 1, \"late\"; very: @A", "9:01, group 2: @A @B"];
    for delimiter in [',', ';', '\t'] {
        for style in [csv::QuoteStyle::Necessary, csv::QuoteStyle::Always] {
            for end in [csv::Terminator::CRLF, csv::Terminator::Any(b'\n')] {
                let mut writer = csv::WriterBuilder::new()
                    .delimiter(u8::try_from(delimiter).expect("ASCII"))
                    .quote_style(style)
                    .terminator(end)
                    .from_writer(Vec::new());
                for row in sheet {
                    writer.write_record(row).expect("written");
                }
                let saved = String::from_utf8(writer.into_inner().expect("written"));
                let saved = saved.expect("UTF-8");
                for above in ["", "sep=|\r\n", "\"sep=|\"\nWeek 3\n\n", "Week 3||\nSaved|4/1|\n"] {
                    let text = above.replace('|', &delimiter.to_string()) + &saved;
                    assert_eq!(listed(&text), expected, "{text}");
                }
            }
        }
    }
}

#[test]
fn names_are_the_same_in_each_encoding_and_a_workbook_is_refused() {
    let text = "Šä’;x\n";
    let marked = format!("\u{feff}{text}");
    let utf_16: Vec<u8> = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
    for bytes in [marked.as_bytes(), &utf_16, b"\x8a\xe4\x92;x\r"] {
        assert_eq!(read(bytes).expect("a text"), text);
    }
    let refused = read(b"PK\x03\x04\x14\0\0\0\xb7").expect_err("a workbook");
    assert!(refused.to_string().contains("save it as CSV"), "{refused}");
}

#[test]
fn punctuation_around_a_link_belongs_neither_to_it_nor_to_the_name() {
    for link in ["<@A>", "@A.", "(@A).", "[@A](@A)", "'@A'", "“@A”", "@A!", "\u{a0}@A\u{a0}"] {
        for row in ["group 1,@", "group 1 @", "@ group 1", "@;group 1"] {
            let row = row.replace('@', link);
            assert_eq!(listed(&row), ["group 1: @A"], "{row}");
        }
    }
    let as_html = format!("group 1,{}", A.replace('&', "&amp;"));
    assert_eq!(listed(&as_html), ["group 1: @A"]);
    assert_eq!(listed("group 1,@A..."), ["group 1: @A..."]);
}

#[test]
fn markup_is_no_part_of_a_name() {
    for cell in [
        r#"<a href="@A">@A</a>"#,
        r#"<p dir="ltr" style="text-align: left;"><a href='@A' target="_blank">my <b>answer</b></a>&nbsp;<br /></p>"#,
        "<P>@A</P>",
    ] {
        let cell = cell.replace("@A", &A.replace('&', "&amp;"));
        let quoted = format!("\"{}\"", cell.replace('"', "\"\""));
        for row in [format!("Ann,{quoted}"), format!("Ann;{quoted}"), format!("Ann\t{cell}")] {
            assert_eq!(listed(&row), ["Ann: @A"], "{row}");
        }
    }
    assert_eq!(listed("<li><a href=@A>Ann O&#039;Neil</a></li>"), ["Ann O'Neil: @A"]);
    assert_eq!(listed("Ann <ann@example.org>,@A"), ["Ann <ann@example.org>: @A"]);
}

#[test]
fn row_without_a_link_and_without_a_name_is_no_student() {
    for totals in ["Total,7,", ",7,", "Overall average,3.5,-", "<p></p>,,"] {
        let text = format!("Name,Points,Link\nAnn,3,@A\nBob,4,\n{totals}\n");
        assert_eq!(listed(&text), ["Ann, 3: @A", "Bob, 4: "], "{totals}");
    }
    assert_eq!(listed("Number,Points,Link\n1001,3,@A\n1002,4,\n,7,\n"), ["1001, 3: @A", "1002, 4: "]);
}

#[test]
fn typed_list_may_have_another_delimiter_in_each_line() {
    let text = "group 1,@A\r\n\"9:00\";\"2, \"\"very\"\" late\";\"@A\";\n,,\n@A\ngroup 4\t/etc/passwd\n";
    let expected = ["group 1: @A", "9:00, 2, \"very\" late: @A", "line 4: @A", "group 4\t/etc/passwd: "];
    assert_eq!(listed(text), expected);
}

#[test]
fn stray_quotes_hide_no_student() {
    let expected = ["\"one: @A", "two: @B", "\"three: @A"];
    assert_eq!(listed("\"one,@A\ntwo,@B\n\"three,@A\n"), expected);
    assert_eq!(listed("\"one,@A\ntwo,@B\n"), expected[..2]);
}

#[test]
fn student_without_a_valid_link_is_no_header() {
    let damaged = "group 1, https://example.org/#scr: ";
    assert_eq!(listed("group 1,https://example.org/#scr"), [damaged]);
    assert_eq!(listed("Name,Link\ngroup 1,https://example.org/#scr"), [damaged]);
    assert_eq!(listed("Name,Answer\ngroup 1,no link\ngroup 2,@A"), ["group 1, no link: ", "group 2: @A"]);
    for above in [",Your answer\ngroup 1,sorry ill", "Name,Answer\ngroup 1,sorry,ill"] {
        assert_eq!(listed(&format!("{above}\ngroup 2,@A")).len(), 2, "{above}");
    }
    assert_eq!(listed("Course,Queues\nName,Link\none,@A"), ["one: @A"]);
}

#[test]
fn last_link_for_the_exercise_is_graded_or_else_all() {
    let own = "#task=YSA9IDEK&script=";
    let links = [&format!("{A}x"), A, own, B].map(str::to_owned);
    let named = |name: &str| LinkedExercise::Named(name.to_owned());
    assert_eq!(to_grade(&links, Some(&named("a"))), [A]);
    assert_eq!(to_grade(&links, Some(&named("b"))), [B]);
    let file = LinkedExercise::Own("a = 1\r\n\r\n".to_owned());
    assert_eq!(to_grade(&links, Some(&file)), [own]);
    assert_eq!(to_grade(&links, Some(&named("c"))), links);
}

proptest! {
    #![proptest_config(ProptestConfig {
        rng_seed: prop::test_runner::RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn no_link_is_lost_whatever_surrounds_it(
        before in "(sep=|[aä,;\t\"\r\n #.(\u{feff}]){0,12}",
        after in "[aä,;\t\"\r\n #.)]{0,12}",
    ) {
        let answers = listed(&format!("{before}\n@A {after}"));
        prop_assert!(answers.iter().any(|it| it.ends_with(": @A")), "{answers:?}");
    }
}
