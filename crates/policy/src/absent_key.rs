//! Condition keys that AWS has, but that no request to zonemq has.

/// AWS's global keys for organizations, sessions of roles, private networks, and calls through other services.
const GLOBAL: [&str; 30] = [
    "AssumedRoot",
    "CalledVia",
    "CalledViaAWSMCP",
    "CalledViaFirst",
    "CalledViaLast",
    "ChatbotSourceArn",
    "Ec2InstanceSourcePrivateIPv4",
    "Ec2InstanceSourceVpc",
    "FederatedProvider",
    "IsMcpServiceAction",
    "MultiFactorAuthAge",
    "MultiFactorAuthPresent",
    "PrincipalOrgID",
    "PrincipalOrgPaths",
    "ResourceOrgID",
    "ResourceOrgPaths",
    "SignInSessionArn",
    "SourceIdentity",
    "SourceOrgID",
    "SourceOrgPaths",
    "SourceVpc",
    "SourceVpcArn",
    "SourceVpce",
    "TokenIssueTime",
    "ViaAWSMCPService",
    "ViaCustomerDomain",
    "VpceAccount",
    "VpceOrgID",
    "VpceOrgPaths",
    "VpcSourceIp",
];

/// Whether AWS may have this key, although it is not a [`ConditionKey`](crate::ConditionKey). The keys of other
/// services and of identity providers cannot be listed, since any host name can be their prefix.
pub(crate) fn exists_in_aws(key: &str) -> bool {
    let key = key.to_ascii_lowercase();
    match key.split_once(':') {
        Some(("aws", name)) => {
            name.starts_with("principaltag/") || GLOBAL.iter().any(|known| known.eq_ignore_ascii_case(name))
        }
        Some(("sqs" | "sns" | "", _) | (_, "")) | None => false,
        Some(_) => true,
    }
}
