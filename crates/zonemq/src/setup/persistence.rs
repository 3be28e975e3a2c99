//! The settings with which users of other emulators keep their data. A server for tests obeys them in the images, which
//! have a place for a volume, and refuses to start elsewhere: a warning would not keep a message.

use std::path::PathBuf;

use super::image;
use crate::failure::Failure;

/// Where users of LocalStack mount their volume.
const LOCALSTACK_VOLUME: &str = "/var/lib/localstack";
/// The volume of the image `zonemq`.
const ZONEMQ_VOLUME: &str = "/data";
/// The folder within the volume that holds zonemq's data, so that the files of the earlier emulator can stay.
const SUBFOLDER: &str = "zonemq";

/// A setting that asks to keep the data.
#[derive(Debug, PartialEq, Eq)]
struct Request {
    setting: String,
    /// The folder that it names, or that its emulator uses. Otherwise, the volume of the image.
    folder: Option<String>,
}

/// The folder in which a server for tests keeps its data, if a variable asks for that, or this setting of its file.
pub(crate) fn folder(file_setting: Option<&str>) -> Result<Option<PathBuf>, Failure> {
    let variable = |name: &str| std::env::var(name).ok().filter(|it| !it.is_empty());
    let file_setting = file_setting.map(|setting| Request { setting: setting.to_owned(), folder: None });
    let is_localstack = image::replaces_localstack();
    match request_from_variables(variable, is_localstack).or(file_setting) {
        None => Ok(None),
        Some(Request { setting, .. }) if !image::is_in_any_image() => Err(refusal(&setting)),
        Some(Request { folder, .. }) => {
            let volume = if is_localstack { LOCALSTACK_VOLUME } else { ZONEMQ_VOLUME };
            Ok(Some(PathBuf::from(folder.as_deref().unwrap_or(volume)).join(SUBFOLDER)))
        }
    }
}

/// Refuses a setting for a cluster that keeps nothing.
pub(crate) fn refusal(setting: &str) -> Failure {
    Failure::Usage(format!(
        "{setting} asks to keep messages, but this cluster is temporary: remove that setting, or use `zonemq up`"
    ))
}

/// The variable that asks to keep the data, if any. The variables of old LocalStack, `MiniStack` and floci count only
/// in the image that replaces these emulators, since some of the names are common.
fn request_from_variables(variable: impl Fn(&str) -> Option<String>, is_localstack: bool) -> Option<Request> {
    let is_on = |name| variable(name).is_some_and(|it| it == "1" || it.eq_ignore_ascii_case("true"));
    let variable_or = |name, default: &str| Some(variable(name).unwrap_or_else(|| default.to_owned()));
    let (name, folder) = if let Some(name) = ["PERSISTENCE", "LOCALSTACK_PERSISTENCE"].into_iter().find(|it| is_on(it))
    {
        (name, None)
    } else if !is_localstack {
        return None;
    } else if is_on("PERSIST_STATE") {
        ("PERSIST_STATE", variable_or("STATE_DIR", "/tmp/ministack-state"))
    } else if variable("FLOCI_STORAGE_MODE").is_some_and(|it| it != "memory") {
        ("FLOCI_STORAGE_MODE", variable_or("FLOCI_STORAGE_PERSISTENT_PATH", "/app/data"))
    } else {
        ("DATA_DIR", Some(variable("DATA_DIR").filter(|it| it.starts_with('/'))?))
    };
    let setting = format!("the variable {name}");
    Some(Request { setting, folder })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variable_of_each_emulator_keeps_the_data_where_its_users_have_their_volume() {
        for (name, value, folder) in [
            ("PERSISTENCE", "True", Some(None)),
            ("PERSISTENCE", "0", None),
            ("DATA_DIR", "/tmp/localstack/data", Some(Some("/tmp/localstack/data"))),
            ("DATA_DIR", " ", None),
            ("PERSIST_STATE", "1", Some(Some("/tmp/ministack-state"))),
            ("FLOCI_STORAGE_MODE", "hybrid", Some(Some("/app/data"))),
            ("FLOCI_STORAGE_MODE", "memory", None),
        ] {
            let variable = |it: &str| (it == name).then(|| value.to_owned());
            let found = request_from_variables(variable, true);
            assert_eq!(found.as_ref().map(|it| it.folder.as_deref()), folder, "{name}={value}");
            assert_eq!(request_from_variables(variable, false).is_some(), folder == Some(None));
        }
    }
}
