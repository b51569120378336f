"""A web service on SQLAlchemy's pool. Each request writes one row."""

import argparse
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import sqlalchemy  # type: ignore[import-not-found, unused-ignore]

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("--port", type=int, required=True)
parser.add_argument("--pool-recycle", type=int, default=-1, metavar="SECONDS")
options = parser.parse_args()

# libpq reads the route and the login from PGHOST and the other variables.
engine = sqlalchemy.create_engine(
    "postgresql+psycopg2://", pool_pre_ping=True, pool_recycle=options.pool_recycle
)


class Orders(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        try:
            with engine.begin() as connection:
                connection.execute(sqlalchemy.text("INSERT INTO shop_orders DEFAULT VALUES"))
            self.send_response_only(204)
        except sqlalchemy.exc.SQLAlchemyError as error:
            print(str(error).splitlines()[0], file=sys.stderr)
            self.send_response_only(500)
        self.end_headers()


ThreadingHTTPServer(("127.0.0.1", options.port), Orders).serve_forever()
