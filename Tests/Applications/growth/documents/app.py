import os
import time
import uuid
from contextlib import closing
from pathlib import Path

import psycopg2
from flask import Flask, request

app = Flask(__name__)
uploads = Path("/uploads")


def query(text, *values):
    with closing(psycopg2.connect(os.environ["DATABASE_URL"])) as db, db, db.cursor() as sql:
        sql.execute(text, values)
        return [row[0] for row in sql] if sql.description else []


@app.route("/", methods=["GET", "POST"])
def documents():
    if request.method == "POST":
        file = uuid.uuid4().hex
        (uploads / file).write_text(request.form["name"])
        query("INSERT INTO documents VALUES (%s)", file)
    return "\n".join(query("SELECT content FROM documents WHERE content IS NOT NULL"))


if __name__ == "__main__":
    while True:
        for file in query("SELECT file FROM documents WHERE content IS NULL"):
            query("UPDATE documents SET content = %s WHERE file = %s", (uploads / file).read_text(), file)
        time.sleep(3)
