"""Finds out whether this controller reaches RabbitMQ's management API. It sends no login.

It reads a JSON object from stdin: the `urls`, and the `authorities` to try. Each of those has the `text` of its
certificates, or else their `path`, or neither for the system's. It prints a JSON list with an error or "" for each.
"""

import http.client
import json
import ssl
import sys
import urllib.parse

TIMEOUT_SECONDS = 8


def connect(url: urllib.parse.SplitResult, authority: dict[str, str]) -> http.client.HTTPConnection:
    if url.scheme == "http":
        return http.client.HTTPConnection(url.netloc, timeout=TIMEOUT_SECONDS)
    # A bundle's comments may have other characters, which Python refuses in a text.
    text, path = authority["text"].encode("ascii", "ignore").decode(), authority["path"]
    context = ssl.create_default_context(cadata=text or None, cafile=None if text else path or None)
    # Node.js accepts a CA without the extensions that Python demands since 3.13.
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    return http.client.HTTPSConnection(url.netloc, timeout=TIMEOUT_SECONDS, context=context)


def probe(url: str, authority: dict[str, str]) -> str:
    try:
        parts = urllib.parse.urlsplit(url)
        connection = connect(parts, authority)
        connection.request("GET", parts.path.rstrip("/").removesuffix("/api") + "/api/vhosts")
        status = connection.getresponse().status
    except (OSError, TypeError, ValueError, http.client.HTTPException) as error:
        return f"{url}: {error}"
    return "" if status == 401 else f"{url}: it answers HTTP {status}, whereas the management API asks for a login"


request = json.load(sys.stdin)
errors = [[probe(url, authority) for url in request["urls"]] for authority in request["authorities"]]
print(json.dumps(["; ".join(filter(None, each)) for each in errors]))
