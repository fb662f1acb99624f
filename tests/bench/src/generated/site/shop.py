"""The API of the generated site, and its database migration."""

import contextlib
import http.server
import json
import os
import random
import signal
import subprocess
import sys
import tempfile
import time
import traceback
from pathlib import Path


def setting(name: str) -> str:
    return str(json.loads(Path("/etc/shop/api.json").read_text())[name])


def query(statement: str) -> bytes:
    import psycopg2

    connection = psycopg2.connect(
        host=os.environ["DB_HOST"],
        port=os.environ.get("DB_PORT", "5432"),
        user=os.environ["DB_USER"],
        password=os.environ["DB_PASSWORD"],
        dbname=os.environ["DB_NAME"],
    )
    with contextlib.closing(connection), connection.cursor() as cursor:
        cursor.execute(statement)
        return json.dumps(cursor.fetchall()).encode()


def products() -> bytes:
    return query(f"select {setting('column')} from {setting('table')}")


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


def login() -> bytes:
    return b'<title>Sign in</title><form><input type="password"></form>'


PAGES = {
    f"/api/{page.__name__}": page for page in (products, cart, report, offers, login)
}
PAGES["/"] = PAGES["/api/"] = lambda: b"<title>Shop</title>"


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        page = PAGES.get(self.path)
        is_stranger = "LOGIN" in os.environ and "Authorization" not in self.headers
        if is_stranger and page is not login:
            self.reply(302, b"", {"Location": "/api/login"})
            return
        try:
            status, body = (200, page()) if page else (404, b"")
        except Exception:  # noqa: BLE001
            traceback.print_exc()
            status, body = 500, b""
        # The oracle knows by this header who answered.
        headers = {"X-Shop-Page": self.path}
        if "PRELOAD_LINKS" in os.environ:
            links = (f"</chunks/{n}.js>; rel=modulepreload" for n in range(200))
            headers["Link"] = ", ".join(links)
        self.reply(status, body, headers)

    def reply(self, status: int, body: bytes, headers: dict[str, str]) -> None:
        with contextlib.suppress(ConnectionError):
            self.send_response(status)
            self.send_header("Content-Length", str(len(body)))
            for name, value in headers.items():
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(body)


def migrate() -> None:
    import psycopg2

    while True:
        with contextlib.suppress(psycopg2.OperationalError):
            query("select count(*) from products")
            print("No migrations to apply.")
            return
        time.sleep(0.5)


signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
if sys.argv[1] == "migrate":
    migrate()
else:
    address = (os.environ.get("BIND", "0.0.0.0"), int(os.environ["PORT"]))
    http.server.ThreadingHTTPServer(address, Handler).serve_forever()
