"""A shop for test-upgrade.sh. It stores orders in PostgreSQL and uploads in a volume. Run as a script, it is the worker."""

import os
import time
from contextlib import closing
from pathlib import Path

import psycopg2
from flask import Flask, request

app = Flask(__name__)
uploads = Path("/uploads")


def query(statement, *values):
    password = Path("/run/secrets/password").read_text()
    with closing(psycopg2.connect(host="db", user="postgres", password=password)) as db, db, db.cursor() as sql:
        sql.execute(statement, values)
        return "".join(f"{value}\n" for (value,) in sql) if sql.description else ""


@app.post("/orders")
def order():
    return query("INSERT INTO orders VALUES (%s)", request.form["id"])


@app.get("/orders")
def shipped_orders():
    return query("SELECT id FROM orders WHERE shipped")


@app.post("/uploads")
def upload():
    # This service runs on the hidden node, so the query tests its tunnel in the other direction.
    (uploads / request.form["id"]).write_text(query("SELECT %s", request.form["id"]))
    return ""


@app.get("/uploads")
def uploaded_files():
    return "".join(file.read_text() for file in uploads.iterdir())


@app.get("/version")
def version():
    return os.environ["VERSION"]


if __name__ == "__main__":
    query("CREATE TABLE IF NOT EXISTS orders (id text, shipped boolean DEFAULT false)")
    while True:
        query("UPDATE orders SET shipped = true WHERE NOT shipped")
        time.sleep(3)
