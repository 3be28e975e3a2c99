//! LocalStack's variable `SERVICES`: in the image `zonemq-localstack`, it starts `MiniStack` with the services that it names.
//! Without the variable, all services are there, as in LocalStack.

use zonemq_ministack::{NAME as MINISTACK, RUN_CODE};

use crate::local::ministack;
use crate::options::other_services::OtherServicesArgs;
use crate::terminal::output::print_error;

/// The services that zonemq has itself. `MiniStack` offers them too, for text messages, mobile push and the rest of
/// STS.
const BUILT_IN_SERVICES: [&str; 3] = ["sqs", "sns", "sts"];
const SEPARATORS: [char; 6] = [',', ' ', '\t', '\n', '"', '\''];

/// The options, with what the variable adds to them. An explicit `--other-services` wins.
pub(crate) fn with_variable(given: OtherServicesArgs) -> OtherServicesArgs {
    let variable = std::env::var("SERVICES").unwrap_or_default();
    let (offered, refused) = choose(&variable, given.other_services_from_anywhere);
    if given.other_services.is_some() {
        return given;
    }
    if variable.trim_matches(SEPARATORS).is_empty() && ministack::python().is_ok() {
        return OtherServicesArgs {
            other_services: Some(MINISTACK.to_owned()),
            other_services_from_private: true,
            // `MiniStack` starts at the first call, so that users of queues alone do not wait for it.
            other_services_on_demand: !given.other_services_from_anywhere,
            ..given
        };
    }
    if !refused.is_empty() {
        print_error!(
            "warning: {} of SERVICES would let each caller run code: to allow that, add the command \
             --other-services-from-anywhere",
            refused.join(", ")
        );
    }
    if offered.is_empty() {
        return given;
    }
    // An image that is derived from this one must still start.
    if let Err(why) = ministack::python() {
        print_error!("warning: SERVICES is ignored: {why}");
        return given;
    }
    let callers = if given.other_services_from_anywhere { "all callers" } else { "callers from private networks" };
    print_error!("MiniStack serves {} of SERVICES at the same port, for {callers}", offered.join(", "));
    let streams = offered.iter().any(|it| it == "dynamodb").then_some("dynamodbstreams");
    let implied = BUILT_IN_SERVICES.into_iter().chain(streams).map(str::to_owned);
    OtherServicesArgs {
        other_services: Some(MINISTACK.to_owned()),
        other_services_from_private: true,
        other_service_names: offered.into_iter().chain(implied).collect(),
        ..given
    }
}

/// The other services of a list that are offered, and those that are refused. In old lists, a name can be followed by a
/// port.
fn choose(list: &str, may_run_code: bool) -> (Vec<String>, Vec<String>) {
    let words = list.split(SEPARATORS);
    let names = words.filter_map(|it| Some(it.split(':').next()?.to_ascii_lowercase()));
    let others = names.filter(|it| !it.is_empty() && !BUILT_IN_SERVICES.contains(&it.as_str()));
    others.partition(|name| may_run_code || !RUN_CODE.iter().any(|it| name.starts_with(it)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn services_that_run_code_are_offered_only_on_request() {
        let list = "sqs:4576, S3,lambda,dynamodb,lambda-core,";
        let (offered, refused) = choose(list, false);
        assert_eq!(offered, ["s3", "dynamodb"]);
        assert_eq!(refused, ["lambda", "lambda-core"]);
        assert_eq!(choose(list, true).0.len(), 4);
        assert_eq!(choose("sqs,sns,sts", false), (Vec::new(), Vec::new()));
    }
}
