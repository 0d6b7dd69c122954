"""The shop: `PUT /orders/ID` places an order, `GET /orders/ID` tells its invoice as soon as there is one."""

import json
import os
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from . import messages
from .messages import Database

SCHEMA = "CREATE TABLE IF NOT EXISTS orders (id TEXT PRIMARY KEY, item TEXT, quantity INTEGER, invoice INTEGER)"


def place(database: Database, order_id: str, item: str, quantity: int) -> None:
    """Take an order, once: a customer who has got no answer may send it again."""
    with database.transaction() as db:
        added = db.execute("INSERT OR IGNORE INTO orders VALUES (?, ?, ?, NULL)", (order_id, item, quantity))
        if added.rowcount:
            messages.send(db, "orders", order_id, json.dumps({"item": item, "quantity": quantity}))


def take_invoices(database: Database) -> None:
    """Note the invoices that billing sends. Noting one twice changes nothing."""
    for order_id, invoice in messages.read("invoices", group="shop"):
        with database.transaction() as db:
            db.execute("UPDATE orders SET invoice = ? WHERE id = ?", (json.loads(invoice)["number"], order_id))


class Handler(BaseHTTPRequestHandler):
    """HTTP by the standard library, to keep the example short."""

    database: Database

    def do_PUT(self) -> None:
        """Answer once the order is on the disk. Kafka need not be there."""
        order_id = self._order_id()
        try:
            order = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            item, quantity = str(order["item"]), int(order["quantity"])
        except KeyError, TypeError, ValueError:
            quantity = 0
        if not order_id or quantity < 1:
            self._answer(HTTPStatus.BAD_REQUEST, {"error": '/orders/ID takes {"item": "coffee", "quantity": 2}'})
            return
        place(self.database, order_id, item, quantity)
        self._answer(HTTPStatus.ACCEPTED, {"item": item, "quantity": quantity})

    def do_GET(self) -> None:
        """Tell how an order is."""
        with self.database.transaction() as db:
            row = db.execute("SELECT item, quantity, invoice FROM orders WHERE id = ?", (self._order_id(),)).fetchone()
        if row is None:
            self._answer(HTTPStatus.NOT_FOUND, {"error": "there is no such order"})
        else:
            self._answer(HTTPStatus.OK, dict(zip(("item", "quantity", "invoice"), row, strict=True)))

    def log_message(self, *_: object) -> None:
        """Say nothing of what goes well."""

    def _order_id(self) -> str:
        return self.path.removeprefix("/orders/") if self.path.startswith("/orders/") else ""

    def _answer(self, status: HTTPStatus, body: object) -> None:
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())


def main() -> None:
    """Run until killed: there is nothing to put in order at the end."""
    Handler.database = database = Database(os.environ.get("DATABASE", "shop.db"), SCHEMA)
    server = ThreadingHTTPServer(("127.0.0.1", int(os.environ.get("PORT", "8080"))), Handler)
    print(f"http://127.0.0.1:{server.server_port}", flush=True)
    messages.run(server.serve_forever, database.relay, lambda: take_invoices(database))


if __name__ == "__main__":
    main()
