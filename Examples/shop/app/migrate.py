"""Applies the new files in migrations/, in the order of their names. If one fails, none is applied."""

from pathlib import Path

from database import transaction

with transaction() as cursor:
    # Wait for any other migration that is still running.
    cursor.execute("SELECT pg_advisory_xact_lock(1)")
    cursor.execute("CREATE TABLE IF NOT EXISTS migrations (name text PRIMARY KEY)")
    for path in sorted(Path("migrations").glob("*.sql")):
        cursor.execute("INSERT INTO migrations VALUES (%s) ON CONFLICT DO NOTHING", [path.name])
        if cursor.rowcount == 1:
            print(f"Applying {path.name}")
            cursor.execute(path.read_text())

print("The database is up to date")
