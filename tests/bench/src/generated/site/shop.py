"""The API of the generated site, and a client that keeps using it."""

import contextlib
import http.server
import json
import os
import random
import ssl
import subprocess
import sys
import tempfile
import time
import traceback
import urllib.request
from pathlib import Path


def setting(name: str) -> str:
    return str(json.loads(Path("/etc/shop/api.json").read_text())[name])


def products() -> bytes:
    import psycopg2

    connection = psycopg2.connect(
        host=os.environ["DB_HOST"],
        port=os.environ.get("DB_PORT", "5432"),
        user=os.environ["DB_USER"],
        password=os.environ["DB_PASSWORD"],
        dbname=os.environ["DB_NAME"],
    )
    with contextlib.closing(connection), connection.cursor() as cursor:
        cursor.execute(f"select {setting('column')} from {setting('table')}")
        return json.dumps(cursor.fetchall()).encode()


def cart() -> bytes:
    import redis

    with redis.Redis.from_url(os.environ["REDIS_URL"]) as cache:
        return str(cache.incr("cart")).encode()


def report() -> bytes:
    """A large answer that needs a mounted file, a spool, shared memory and a child process."""
    body = Path(setting("template")).read_bytes()
    for folder in (os.environ["SPOOL_DIR"], "/dev/shm"):
        with tempfile.NamedTemporaryFile(dir=folder) as spool:
            spool.write(body)
            spool.flush()
    sort = "dd if=/dev/zero of=/dev/null bs=64M count=4 status=none"
    subprocess.run(sort.split(), check=True, capture_output=True)
    return body


def offers() -> bytes:
    if random.random() < 0.1:
        raise RuntimeError("no offer today")
    return b"[]"


PAGES = {f"/api/{page.__name__}": page for page in (products, cart, report, offers)}


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        page = PAGES.get(self.path)
        try:
            status, body = (200, page()) if page else (404, b"")
        except Exception:  # noqa: BLE001
            traceback.print_exc()
            status, body = 500, b""
        with contextlib.suppress(ConnectionError):
            self.send_response(status)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)


def client(paths: list[str]) -> None:
    context = ssl._create_unverified_context()
    while True:
        for path in paths:
            url = "https://front" + path.replace("ANY", str(random.randrange(99)))
            request = urllib.request.Request(url, headers={"Host": "shop.example"})
            with contextlib.suppress(Exception):
                urllib.request.urlopen(request, timeout=3, context=context).read()
            time.sleep(0.5)


if sys.argv[1] == "client":
    client(sys.argv[2:])
else:
    address = ("0.0.0.0", int(os.environ["PORT"]))
    http.server.ThreadingHTTPServer(address, Handler).serve_forever()
