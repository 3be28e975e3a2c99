//! The output of the simulator can be a pipe whose reader has exited.

use std::process::Command;

#[test]
fn closed_output_does_not_change_the_exit_code() {
    for arguments in [&["list"][..], &["run", crate::SHORT], &["run", "no-such"]] {
        let mut command = Command::new(env!("CARGO_BIN_EXE_zonemq-sim"));
        let expected = command.args(arguments).output().unwrap().status;
        let (reader, writer) = std::io::pipe().unwrap();
        drop(reader);
        command.stdout(writer.try_clone().unwrap()).stderr(writer);
        assert_eq!(command.status().unwrap(), expected, "{arguments:?}");
    }
}
