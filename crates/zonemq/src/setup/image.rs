//! The settings of the container image, and the paths at which users of emulators mount their files.

use std::path::{Path, PathBuf};

use crate::failure::Failure;
use crate::files::node_folder::is_placeholder;
use crate::setup::SetupArgs;
use crate::terminal::output::print_error;

/// The settings of the image itself, which `packaging/package.py` and `packaging/Dockerfile` write.
pub(crate) const SETTINGS: [(&str, &str); 7] = [
    ("ZONEMQ_BOOTSTRAP", "true"),
    ("ZONEMQ_CLUSTER", "zonemq"),
    ("ZONEMQ_DATA", "/data"),
    ("ZONEMQ_ID", "1"),
    (IMAGE, "zonemq"),
    ("ZONEMQ_LISTEN", "0.0.0.0:9324"),
    ("ZONEMQ_MEMBERS", "1=a@localhost:9324/localhost:9424"),
];
/// The variable that names the image. The other settings do not prove an image, since a service on any machine can have
/// them too.
const IMAGE: &str = "ZONEMQ_IMAGE";
/// The user of the image `zonemq`.
const USER: u32 = 65532;
/// Only the image `zonemq-localstack` has this file. Variables cannot identify that image, since the entry point sets
/// them.
const LOCALSTACK_IMAGE_MARKER: &str = "/usr/share/zonemq/settings.sh";
/// Where the image of `ElasticMQ` expects its configuration.
const ELASTICMQ_FILE: &str = "/opt/elasticmq.conf";
/// Where the image of `LocalStack` expects init scripts, and where its older releases did.
const SCRIPT_FOLDERS: [&str; 2] = ["/etc/localstack/init/ready.d", "/docker-entrypoint-initaws.d"];

/// The file and the scripts that are mounted where ElasticMQ and LocalStack look for them.
pub(crate) fn mounted_files() -> SetupArgs {
    SetupArgs {
        queues: Some(PathBuf::from(ELASTICMQ_FILE)).filter(|file| file.exists()),
        init_scripts: SCRIPT_FOLDERS.map(PathBuf::from).into_iter().find(|it| has_files(it)),
    }
}

pub(super) fn has_files(folder: &Path) -> bool {
    folder.read_dir().is_ok_and(|mut it| it.any(|entry| entry.is_ok_and(|it| !is_placeholder(&it.file_name()))))
}

/// Whether this process runs in the image `zonemq`.
pub(crate) fn is_in_image() -> bool {
    std::env::var_os(IMAGE).is_some_and(|it| it == "zonemq")
}

/// Whether this process runs in the image `zonemq` or `zonemq-localstack`.
pub(crate) fn is_in_any_image() -> bool {
    is_in_image() || replaces_localstack() || Path::new(LOCALSTACK_IMAGE_MARKER).exists()
}

/// Advice for the user if a command in the image `zonemq` has failed for lack of a permission.
pub(crate) fn advice_on_user(failure: &Failure) -> Option<String> {
    let is_denied = is_in_image() && failure.to_string().contains("Permission denied");
    is_denied.then(|| {
        let user = rustix::process::geteuid().as_raw();
        if user == USER {
            format!("this image runs as the user {USER}: give mounted files to that user with `chown -R {USER}`, or name their owner with --user")
        } else {
            format!("this container runs as the user {user}, but a new volume at /data belongs to the user {USER}: remove --user, or mount a folder of the user {user}")
        }
    })
}

/// Whether `packaging/localstack/docker-entrypoint.sh` has started this process.
pub(crate) fn replaces_localstack() -> bool {
    std::env::var_os(IMAGE).is_some_and(|it| it == "localstack")
}

/// The file that these properties of Java name for ElasticMQ. Warns of all other properties.
pub(crate) fn file_of_properties(properties: &[String]) -> Option<PathBuf> {
    let mut file = None;
    for property in properties {
        if let Some(path) = property.strip_prefix("config.file=") {
            file = Some(PathBuf::from(path));
        } else {
            // Print only the name, because the value may be a password.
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
        init_scripts => Ok(SetupArgs { queues: given.queues.or(mounted.queues), init_scripts }),
    }
}

/// Some compose files mount the configuration at another path, which they name in a variable of Java.
pub(crate) fn warn_of_unread_file(mounted: &SetupArgs) {
    const OTHER_FILE: &str = "/opt/config/elasticmq.conf";
    if mounted.queues.is_none() && Path::new(OTHER_FILE).exists() {
        print_error!("warning: {OTHER_FILE} is not read: mount it at {ELASTICMQ_FILE}");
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
