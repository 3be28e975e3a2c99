"""An HTTP endpoint on port 8080 for the container next door. It confirms its subscriptions."""

import http.server
import json
import urllib.request


class Hook(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.send_response(200)
        self.send_header("Content-Length", "0")
        self.end_headers()
        if body["Type"] == "SubscriptionConfirmation":
            urllib.request.urlopen(body["SubscribeURL"]).close()
            print("confirmed", self.path, flush=True)
        else:
            print("delivered", self.path, body["Message"], flush=True)


server = http.server.ThreadingHTTPServer(("", 8080), Hook)
print("listening", flush=True)
server.serve_forever()
