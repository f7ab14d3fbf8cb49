# Tries the connection strings of standard input, a list, and prints what became of each.
import json
import sys

import psycopg2


def login(url):
    try:
        psycopg2.connect(url).close()
    except psycopg2.OperationalError as e:
        return str(e)
    return ""


json.dump([login(url) for url in json.load(sys.stdin)], sys.stdout)
