"""A client of SQS that runs curl in the guest."""

import re
import secrets

from guest import Guest


class Queue:
    """A new queue, which remembers what was sent to it. Methods take the port of any node."""

    def __init__(self, guest: Guest, port: int, access_key: str = "") -> None:
        """`access_key` is an id and its secret, with a colon between them."""
        self._guest = guest
        name = f"orders-{secrets.token_hex(4)}"
        self._sent: set[str] = set()
        self._curl = "curl --silent --show-error --max-time 60 --write-out ' %{http_code}'"
        if access_key:
            self._curl += f" --aws-sigv4 aws:amz:us-east-1:sqs --user '{access_key}'"
        self._path = ""
        self._call(port, f"CreateQueue&QueueName={name}")
        self._path = f"000000000000/{name}"

    def _call(self, port: int, action: str) -> str:
        request = f"{self._curl} http://127.0.0.1:{port}/{self._path} --data 'Action={action}'"
        # Like an SDK, it repeats requests that get no response, or fail during an election.
        response = self._guest.until(request, lambda it: not it.endswith((" 000", " 503")))
        assert response.endswith(" 200"), response
        return response

    def send(self, port: int, count: int = 3) -> None:
        """Sends messages with new bodies."""
        for _ in range(count):
            body = f"message-{len(self._sent)}"
            self._call(port, f"SendMessage&MessageBody={body}")
            self._sent.add(body)

    def assert_has_all_messages(self, port: int) -> None:
        """Receives the messages, of which there are ten at most, and leaves them visible."""
        receive = "ReceiveMessage&MaxNumberOfMessages=10&VisibilityTimeout=0&WaitTimeSeconds=20"
        assert set(re.findall("<Body>(.*?)</Body>", self._call(port, receive))) == self._sent


def wait_until_healthy(guest: Guest, *ports: int) -> None:
    """Waits until the nodes at these ports serve requests."""
    for port in ports:
        guest.until(f"curl --silent --show-error --fail-with-body http://127.0.0.1:{port}/health")
