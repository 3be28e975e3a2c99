//! Finds an existing access key where the AWS tools store it.

use std::env;
use std::path::PathBuf;

use anyhow::Context;
use zonemq_keys::{AccessKey, Secret};

use crate::failure::Failure;
use crate::files::text_file;

const ID: &str = "AWS_ACCESS_KEY_ID";
const SECRET: &str = "AWS_SECRET_ACCESS_KEY";
const SESSION: &str = "AWS_SESSION_TOKEN";
const FILE: &str = "AWS_SHARED_CREDENTIALS_FILE";

/// Reads an access key from a profile, or from the environment.
pub(super) fn find(profile: Option<&str>) -> Result<AccessKey, Failure> {
    let Some(profile) = profile else {
        let value = |name: &str| env::var(name).ok();
        return key(value, "the environment").map_err(Failure::Usage);
    };
    let file = match (env::var_os(FILE), env::home_dir()) {
        (Some(file), _) => PathBuf::from(file),
        (None, Some(home)) => home.join(".aws/credentials"),
        (None, None) => {
            return Err(Failure::Usage(format!("name the credentials file in {FILE}")));
        }
    };
    let text = text_file::read(&file);
    let text = text.with_context(|| format!("cannot read {}", file.display()))?;
    let location = format!("the profile {profile:?} of {}", file.display());
    key(|name| value(&text, profile, name), &location).map_err(Failure::Usage)
}

fn key(value: impl Fn(&str) -> Option<String>, location: &str) -> Result<AccessKey, String> {
    let value = |name| value(name).filter(|value| !value.is_empty());
    if value(SESSION).is_some() {
        return Err(format!("{location} has a session token: temporary credentials cannot be imported"));
    }
    match (value(ID), value(SECRET)) {
        (Some(id), Some(secret)) => Ok(AccessKey { id, secret: Secret::new(secret) }),
        _ => Err(format!(
            "{location} has no access key: set {ID} and {SECRET}, or name a profile of ~/.aws/credentials with --profile"
        )),
    }
}

/// The value in a profile that corresponds to an environment variable.
fn value(text: &str, profile: &str, name: &str) -> Option<String> {
    let lines = text.lines().map(str::trim);
    let lines = lines.filter(|line| !line.starts_with(['#', ';']));
    let mut is_in_profile = false;
    let mut found = None;
    for line in lines {
        if let Some(section) = line.strip_prefix('[') {
            is_in_profile = section.split(']').next().map(str::trim) == Some(profile);
        } else if let Some((key, value)) = line.split_once('=')
            && is_in_profile
            && key.trim().eq_ignore_ascii_case(name)
        {
            found = Some(strip_quotes_and_comment(value).to_owned());
        }
    }
    found
}

/// Some SDKs allow quotes around a value, and a comment after it. Neither is part of a key.
fn strip_quotes_and_comment(value: &str) -> &str {
    let comment = [" #", "\t#", " ;", "\t;"].map(|start| value.find(start));
    let end = comment.into_iter().flatten().min().unwrap_or(value.len());
    let value = value[..end].trim();
    let unquoted = |quote| value.strip_prefix(quote)?.strip_suffix(quote);
    ['"', '\''].into_iter().find_map(unquoted).unwrap_or(value)
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "[default]\naws_access_key_id = a\n\n# of the shop\n[ shop ]\naws_access_key_id=b\n\
                        aws_secret_access_key = c/d=\nregion = x\n[guest]\naws_access_key_id = e\n\
                        aws_secret_access_key = f\naws_session_token = g\n";

    fn of(profile: &str) -> Result<(String, String), String> {
        let key = key(|name| value(TEXT, profile, name), "the file")?;
        Ok((key.id, key.secret.expose().clone()))
    }

    #[test]
    fn credentials_profile_is_read_as_the_aws_cli_reads_it() {
        assert_eq!(of("shop"), Ok(("b".to_owned(), "c/d=".to_owned())));
    }

    #[test]
    fn quotes_and_comments_are_not_part_of_a_value() {
        for written in ["\"a#b\"", "'a#b' ; old", "a#b\t# mine"] {
            let found = value(&format!("[p]\n{ID} = {written}"), "p", ID);
            assert_eq!(found.as_deref(), Some("a#b"), "{written}");
        }
    }

    #[test]
    fn credentials_without_a_secret_or_with_a_session_token_are_rejected() {
        for (profile, expected) in
            [("default", "has no access key"), ("none", "has no access key"), ("guest", "has a session token")]
        {
            let refused = of(profile).expect_err(profile);
            assert!(refused.contains(expected), "{refused}");
        }
    }
}
