import os
from contextlib import closing, contextmanager

import psycopg2
from psycopg2.extras import RealDictCursor


@contextmanager
def transaction():
    """Connects to the database and yields a cursor. Commits unless the block raises an exception."""
    with closing(psycopg2.connect(os.environ["DATABASE_URL"], connect_timeout=10)) as connection:
        with connection, connection.cursor(cursor_factory=RealDictCursor) as cursor:
            yield cursor
