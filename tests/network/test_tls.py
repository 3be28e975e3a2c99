"""Clients of another machine, where nodes ask for TLS."""

import pytest
from botocore.exceptions import ClientError

from conftest import NODES, started


def test_plain_http_is_refused_and_https_works_with_the_ca_of_the_cluster(tmp_path):
    with started(tmp_path, options=["--tls=auto", "--require-tls"]) as cluster:
        with pytest.raises(ClientError, match="begin its address with https://") as refused:
            cluster.client(1).list_queues()
        assert refused.value.response["ResponseMetadata"]["HTTPStatusCode"] == 403
        status, sentence = cluster.ask(1, "/admin/keys")
        assert (status, "https://" in sentence) == (403, True)
        assert cluster.ask(1, "/metrics")[0] == 200
        told = {cluster.ask(node, "/admin/ca") for node in NODES}
        [(status, certificate)] = told
        assert status == 200
        authority = tmp_path / "ca.pem"
        authority.write_text(certificate)
        for node in NODES:
            client = cluster.client(node, str(authority))
            queue = client.create_queue(QueueName=f"q{node}")["QueueUrl"]
            assert queue.startswith(f"https://{cluster.network.address(node)}:")
            client.send_message(QueueUrl=queue, MessageBody="hello")
