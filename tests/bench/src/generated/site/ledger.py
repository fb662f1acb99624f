"""The API of the second site: Flask under gunicorn, with MariaDB and memcached."""

import configparser
import gzip
import os
import uuid
from pathlib import Path
from urllib.parse import urlsplit
from zoneinfo import ZoneInfo

import flask
import pymemcache
import pymysql

settings = configparser.ConfigParser()
settings.read_string(Path(os.environ["LEDGER_CONFIG"]).read_text())
zone = ZoneInfo(os.environ["TIME_ZONE"])
app = flask.Flask("ledger")


@app.before_request
def require_login() -> object:
    is_stranger = "LOGIN" in os.environ and not flask.request.authorization
    if is_stranger and flask.request.path != "/api/login":
        return flask.redirect("/api/login")
    return None


@app.after_request
def sign(response: flask.Response) -> flask.Response:
    response.headers["X-Shop-Page"] = flask.request.path
    return response


@app.get("/")
@app.get("/api/")
def start() -> str:
    return "<title>Ledger</title>"


@app.get("/api/login")
def login() -> str:
    return '<title>Sign in</title><form><input type="password"></form>'


@app.get("/api/products")
def products() -> str:
    url = urlsplit(os.environ["DATABASE_URL"])
    connection = {"mysql": pymysql}[url.scheme].connect(
        host=url.hostname,
        port=url.port,
        user=url.username,
        password=url.password,
        database=url.path[1:],
        charset=settings.get("database", "charset"),
    )
    with connection, connection.cursor() as cursor:
        cursor.execute(f"select * from {settings.get('database', 'journal')}")
        return str(cursor.fetchmany(settings.getint("database", "page_size")))


@app.get("/api/cart")
def cart() -> str:
    cache = pymemcache.Client(os.environ["MEMCACHE_SERVER"], timeout=2)
    cache.set("cart", "entry " * 9000, noreply=False)
    return str(len(cache.get("cart")))


@app.get("/api/report")
def report() -> bytes:
    body = Path(settings.get("export", "letterhead")).read_bytes()
    archive = Path(os.environ["EXPORT_PATH"], uuid.uuid4().hex)
    archive.write_bytes(gzip.compress(body, settings.getint("export", "compression")))
    archive.unlink()
    return body
