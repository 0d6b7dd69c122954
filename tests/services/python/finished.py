"""Prints the keys on standard input for which the example service in Go has an invoice. Its argument is the port."""

import sys
from http import HTTPStatus
from http.client import HTTPConnection

service = HTTPConnection("127.0.0.1", int(sys.argv[1]), timeout=1)
for key in sys.stdin.read().split():
    service.request("GET", f"/invoices/{key}")
    with service.getresponse() as response:
        response.read()
        if response.status == HTTPStatus.OK:
            print(key)
