//! Lines as other programs write them.

use zonemq_history::{read, unknown_fields};

const CREATE: &str = r#"{"at":AT,"event":"invoke","call":CALL,"client":"c",
    "operation":{"name":"CreateQueue","queue":"q","settings":{"visibility_millis":30000 MORE}}}"#;

fn line(at: &str, call: &str, more: &str) -> String {
    CREATE.replace("AT", at).replace("CALL", call).replace("MORE", more)
}

#[test]
fn null_fields_and_fractions_give_the_history_of_the_clean_line() {
    let clean = read([line("1500", "1", "")]).expect("a history");
    for line in [
        line("1500.25", "1", ""),
        line("1.5e3", "1.0", ""),
        line("1500", "1", r#","delay_millis":null,"fifo":null,"subscribed":null"#),
        line("1500", "1", r#","delay_millis":0.2"#),
    ] {
        assert_eq!(read([&line]).expect(&line).calls(), clean.calls());
        assert_eq!(unknown_fields(&line), []);
    }
    assert_eq!(unknown_fields(&line("1500.25", "1", r#","fiffo":true"#))[0].name, "fiffo");
}

#[test]
fn wrong_value_is_refused_with_the_name_of_its_field() {
    for (line, field) in [
        (line(r#""noon""#, "1", ""), "`at`"),
        (line("-1", "1", ""), "`at`"),
        (line("null", "1", ""), "`at`"),
        (line("1", "1.5", ""), "`call`"),
        (line("1", "2", r#","fifo":"true""#), "`fifo`"),
        (line("1", "2", r#","delay_millis":[5]"#), "`delay_millis`"),
        (line("1", "2", r#","delay_millis":1e30"#), "`delay_millis`"),
    ] {
        let error = read([&line]).expect_err(&line).to_string();
        assert!(error.contains(field), "{error}");
    }
}
