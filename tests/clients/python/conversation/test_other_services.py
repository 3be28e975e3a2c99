"""Clients of services that are not here show a sentence that says so."""

import boto3
import botocore.exceptions
import pytest


@pytest.mark.parametrize(
    ("service", "operation", "arguments"),
    [
        ("s3", "create_bucket", {"Bucket": "files"}),
        ("s3", "list_buckets", {}),
        ("dynamodb", "list_tables", {}),
        ("lambda", "list_functions", {}),
        ("ec2", "describe_regions", {}),
        ("iam", "list_roles", {}),
        ("route53", "list_hosted_zones", {}),
        ("arc-region-switch", "list_plans", {}),
        ("sts", "get_session_token", {}),
    ],
)
def test_a_call_to_another_aws_service_fails_and_names_the_supported_ones(
    environment, service, operation, arguments
):
    client = boto3.client(
        service,
        endpoint_url=environment["AWS_ENDPOINT_URL_SQS"],
        region_name=environment["AWS_REGION"],
        aws_access_key_id=environment["AWS_ACCESS_KEY_ID"],
        aws_secret_access_key=environment["AWS_SECRET_ACCESS_KEY"],
        verify=environment.get("AWS_CA_BUNDLE"),
    )
    with pytest.raises(botocore.exceptions.ClientError, match="has only SQS, SNS and") as refused:
        getattr(client, operation)(**arguments)
    assert refused.value.response["Error"]["Code"]
