"""Uploads five objects a second, for the scenario outage.toml: see docs/emulators.md.

Arguments such as `MaxReceiveCount=5` are parameters of the template.
"""

import sys
import time

import boto3

from deploy import deploy, wait_until_counted, wait_until_started

PER_SECOND = 5
SECONDS = 25

deploy(**dict(it.split("=") for it in sys.argv[1:]))
# Uploads that pile up during a cold start would be received later, in the outage.
wait_until_started()
s3, began = boto3.client("s3"), time.monotonic()
for number in range(PER_SECOND * SECONDS):
    time.sleep(max(0, began + number / PER_SECOND - time.monotonic()))
    s3.put_object(Bucket="photos", Key=f"shop/{number}.jpg", Body=bytes(500))
wait_until_counted()
