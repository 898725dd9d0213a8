"""The HTTP API: takes orders and lists them."""

from flask import Flask, request

from database import transaction

app = Flask(__name__)


@app.get("/healthz")
def health():
    # This does not query the database: restarting the API would not fix a database outage.
    return "ok\n"


@app.get("/api/orders")
def list_orders():
    with transaction() as cursor:
        cursor.execute("SELECT id, item, status FROM orders ORDER BY id DESC LIMIT 20")
        return cursor.fetchall()


@app.post("/api/orders")
def create_order():
    item = request.form["item"]
    with transaction() as cursor:
        cursor.execute("INSERT INTO orders (item) VALUES (%s) RETURNING id, item, status", [item])
        return cursor.fetchone(), 201
