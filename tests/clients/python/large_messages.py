"""A correct application that passes 5 MB through SQS and S3, with the extended client of AWS."""

import boto3
import sqs_extended_client  # noqa: F401  (the import extends boto3)

s3, sqs = boto3.client("s3"), boto3.client("sqs")
s3.create_bucket(Bucket="health")
sqs.large_payload_support, sqs.use_legacy_attribute = "health", False
queue = sqs.create_queue(QueueName="films")["QueueUrl"]
films = {name: name * 5_000_000 for name in "abc"}

sqs.send_message(QueueUrl=queue, MessageBody=films["a"])
waiting = ["b", "c"]
while waiting:
    entries = [{"Id": name, "MessageBody": films[name]} for name in waiting]
    response = sqs.send_message_batch(QueueUrl=queue, Entries=entries)
    waiting = [entry["Id"] for entry in response.get("Failed", [])]

received = set()
while messages := sqs.receive_message(QueueUrl=queue, WaitTimeSeconds=1).get("Messages"):
    received.add(messages[0]["Body"])
    sqs.delete_message(QueueUrl=queue, ReceiptHandle=messages[0]["ReceiptHandle"])
assert received == set(films.values())
