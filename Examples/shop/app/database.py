import os
from contextlib import closing, contextmanager
from pathlib import Path

import psycopg2
from psycopg2.extras import RealDictCursor

# The password is either in DATABASE_URL or in a secret file.
password_file = os.environ.get("DATABASE_PASSWORD_FILE")
password = Path(password_file).read_text().strip() if password_file else None


@contextmanager
def transaction():
    """Connects to the database and yields a cursor. Commits unless the block raises an exception."""
    with closing(psycopg2.connect(os.environ["DATABASE_URL"], password=password, connect_timeout=10)) as connection:
        with connection, connection.cursor(cursor_factory=RealDictCursor) as cursor:
            yield cursor
