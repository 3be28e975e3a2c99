//! The settings of the container image, and the paths at which users of emulators mount their files.

use std::path::{Path, PathBuf};

use crate::failure::Failure;
use crate::setup::SetupArgs;
use crate::terminal::output::print_error;

/// The settings of the image itself, which `packaging/package.py` and `packaging/Dockerfile` write.
pub(crate) const SETTINGS: [(&str, &str); 6] = [
    ("ZONEMQ_BOOTSTRAP", "true"),
    ("ZONEMQ_CLUSTER", "zonemq"),
    ("ZONEMQ_DATA", "/data"),
    ("ZONEMQ_ID", "1"),
    ("ZONEMQ_LISTEN", "0.0.0.0:9324"),
    ("ZONEMQ_MEMBERS", "1=a@localhost:9324/localhost:9424"),
];
/// Where the image of `ElasticMQ` expects its configuration.
const ELASTICMQ_FILE: &str = "/opt/elasticmq.conf";
/// Where the image of `LocalStack` expects init scripts, and where its older releases did.
const SCRIPT_FOLDERS: [&str; 2] = [
    "/etc/localstack/init/ready.d",
    "/docker-entrypoint-initaws.d",
];

/// The file and the scripts that are mounted where ElasticMQ and LocalStack look for them.
pub(crate) fn mounted_files() -> SetupArgs {
    let has_files = |folder: &PathBuf| folder.read_dir().is_ok_and(|mut it| it.next().is_some());
    SetupArgs {
        queues: Some(PathBuf::from(ELASTICMQ_FILE)).filter(|file| file.exists()),
        init_scripts: SCRIPT_FOLDERS
            .map(PathBuf::from)
            .into_iter()
            .find(has_files),
    }
}

/// Whether this process runs in the image `zonemq`.
pub(crate) fn is_in_image() -> bool {
    let is_set = |(name, _): &(&str, &str)| std::env::var_os(name).is_some();
    SETTINGS.iter().all(is_set)
}

/// Whether `packaging/localstack/docker-entrypoint.sh` has started this process.
pub(crate) fn replaces_localstack() -> bool {
    std::env::var_os("ZONEMQ_IMAGE").is_some_and(|it| it == "localstack")
}

/// The file that these properties of Java name for ElasticMQ. Warns of all other properties.
pub(crate) fn file_of_properties(properties: &[String]) -> Option<PathBuf> {
    let mut file = None;
    for property in properties {
        if let Some(path) = property.strip_prefix("config.file=") {
            file = Some(PathBuf::from(path));
        } else {
            // The value may be a password.
            let name = property.split('=').next().unwrap_or_default();
            print_error!("warning: -D{name} is ignored: only -Dconfig.file is read");
        }
    }
    file
}

/// In the image, adds the mounted files to the options that are not given.
pub(crate) fn with_mounted_files(given: SetupArgs) -> Result<SetupArgs, Failure> {
    if !is_in_image() {
        return Ok(given);
    }
    let mounted = mounted_files();
    if given.queues.is_none() {
        warn_of_unread_file(&mounted);
    }
    match given.init_scripts.or(mounted.init_scripts) {
        Some(scripts) if !Path::new("/bin/sh").exists() => Err(cannot_run(&scripts)),
        init_scripts => Ok(SetupArgs {
            queues: given.queues.or(mounted.queues),
            init_scripts,
        }),
    }
}

/// Some compose files mount the configuration at another path, which they name in a variable of Java.
pub(crate) fn warn_of_unread_file(mounted: &SetupArgs) {
    const OTHER_FILE: &str = "/opt/config/elasticmq.conf";
    if mounted.queues.is_none() && Path::new(OTHER_FILE).exists() {
        print_error!("warning: {OTHER_FILE} is not read: mount it at {ELASTICMQ_FILE}");
    }
}

/// Says what holds `instead`, if LocalStack's variable asks to keep the data.
pub(crate) fn warn_of_persistence(instead: &str) {
    for name in ["PERSISTENCE", "LOCALSTACK_PERSISTENCE"] {
        if std::env::var(name).is_ok_and(|it| it == "1" || it.eq_ignore_ascii_case("true")) {
            print_error!("warning: {name} is ignored: {instead}");
        }
    }
}

/// The refusal of init scripts.
pub(crate) fn cannot_run(scripts: &Path) -> Failure {
    Failure::Usage(format!(
        "the init scripts in {} need a shell and the AWS CLI, which this image does not have: use the image \
         zonemq-localstack, or describe the queues in a file for `test --queues`",
        scripts.display()
    ))
}
