"""Ships new orders. Several workers can run at once, as they do during a deploy."""

import signal
import threading

import psycopg2

from database import transaction


def ship_orders():
    with transaction() as cursor:
        cursor.execute(
            """
            UPDATE orders SET status = 'shipped'
            WHERE id IN (SELECT id FROM orders WHERE status = 'new' LIMIT 100 FOR UPDATE SKIP LOCKED)
            RETURNING id
            """
        )
        return [order["id"] for order in cursor]


# Finish the current batch when the container is stopped.
stopping = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stopping.set())

while not stopping.wait(timeout=1):
    try:
        for order_id in ship_orders():
            print(f"Shipped order {order_id}")
    except psycopg2.OperationalError as error:
        print(f"The database is unavailable, retrying: {error}")
