"""An app that stores each order in PostgreSQL, in SQLite and as an uploaded file. DataDeployTests deploys it."""

import contextlib
import os
import sqlite3
import time

import flask
import psycopg2

VERSION = "one"

time.sleep(int(os.environ.get("START_SECONDS", 0)))
app = flask.Flask(__name__)


def query(statement):
    results = []
    for connection in sqlite3.connect("/data/app.db"), psycopg2.connect(host="db", user="postgres", password="secret"):
        with contextlib.closing(connection), connection:
            cursor = connection.cursor()
            cursor.execute("CREATE TABLE IF NOT EXISTS orders (id int)")
            cursor.execute(statement)
            results += cursor.fetchone() if cursor.description else []
    return results


@app.get("/")
def status():
    return " ".join(map(str, [VERSION, *query("SELECT count(*) FROM orders"), len(os.listdir("/uploads"))]))


@app.post("/<int:order>/<int:size>")
def store(order, size):
    with open(f"/uploads/{order}", "wb") as file:
        assert file.write(flask.request.get_data()) == size
    query(f"INSERT INTO orders VALUES ({order})")
    return ""
