"""Counts the orders of the last 24 hours, and stores the result."""

from database import transaction

with transaction() as cursor:
    cursor.execute(
        """
        INSERT INTO reports (orders)
        SELECT count(*) FROM orders WHERE created_at > now() - interval '24 hours'
        RETURNING id, orders
        """
    )
    report = cursor.fetchone()

print(f"Report {report['id']}: {report['orders']} orders in the last 24 hours")
