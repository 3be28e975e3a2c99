//! The names of the AWS services that a fault can target.

/// The services that a target can name without the prefix `service:`. Each is the name under which SDKs sign their
/// calls.
const COMMON: [&str; 22] = [
    "apigateway",
    "appconfig",
    "appsync",
    "athena",
    "cloudformation",
    "cognito-idp",
    "dynamodb",
    "ec2",
    "events",
    "firehose",
    "iam",
    "kinesis",
    "kms",
    "lambda",
    "logs",
    "s3",
    "scheduler",
    "secretsmanager",
    "ses",
    "sns",
    "sqs",
    "ssm",
];
/// The names of clients in SDKs that differ from the service names in signatures.
const ALIASES: [(&str, &str); 4] =
    [("cloudwatch", "monitoring"), ("eventbridge", "events"), ("states", "states"), ("stepfunctions", "states")];

/// The service that a target names: a common one by itself, so that a misspelled one is an error, and any other as
/// `service:NAME`.
pub(crate) fn named(target: &str) -> Option<String> {
    let target = target.to_ascii_lowercase();
    let (name, has_prefix) = target.strip_prefix("service:").map_or((&*target, false), |it| (it, true));
    let alias = ALIASES.iter().find(|(alias, _)| *alias == name);
    let literal_name = ((has_prefix && !name.is_empty()) || COMMON.contains(&name)).then_some(name);
    alias.map(|(_, it)| *it).or(literal_name).map(str::to_owned)
}

/// The target for a service, which [`named`] reads back.
pub(crate) fn target_of(service: &str) -> String {
    match named(service) {
        Some(_) => service.to_owned(),
        None => format!("service:{service}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn common_services_need_no_prefix_and_misspelled_ones_are_none() {
        for (target, service) in [
            ("DynamoDB", Some("dynamodb")),
            ("stepfunctions", Some("states")),
            ("service:glue", Some("glue")),
            ("dynamdb", None),
            ("service:", None),
        ] {
            assert_eq!(named(target).as_deref(), service, "{target}");
            assert_eq!(service.and_then(|it| named(&target_of(it))).as_deref(), service);
        }
    }
}
