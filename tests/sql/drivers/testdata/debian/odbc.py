# ODBC: the catalog's functions and batches of parameters.
import datetime
import decimal
import os

import pyodbc

conn = pyodbc.connect("Driver={PostgreSQL Unicode};Server=%s;Port=%s;Database=%s;UID=%s;PWD=x;CommLog=0;Debug=0;" % tuple(
    os.environ[k] for k in ("PGHOST", "PGPORT", "PGDATABASE", "PGUSER")))
cur = conn.cursor()
cur.execute("DROP TABLE IF EXISTS odbc_t")
cur.execute("CREATE TABLE odbc_t (id int PRIMARY KEY, name varchar(20), price numeric(8,2), at timestamp, ok bool)")
day = datetime.datetime(2020, 1, 1)
cur.executemany("INSERT INTO odbc_t VALUES (?, ?, ?, ?, ?)", [(i, f"n{i}", decimal.Decimal("1.25"), day, True) for i in range(5)])
conn.commit()
rows = [tuple(r)[:4] for r in cur.execute("SELECT * FROM odbc_t WHERE id > ? ORDER BY id", 3)]
assert rows == [(4, "n4", decimal.Decimal("1.25"), day)], rows
columns = [(r.column_name, r.type_name) for r in cur.columns(table="odbc_t")]
assert columns == [("id", "int4"), ("name", "varchar"), ("price", "numeric"), ("at", "timestamp"), ("ok", "bool")], columns
assert [r.table_name for r in cur.tables(table="odbc_t")] == ["odbc_t"]
assert [r.column_name for r in cur.primaryKeys("odbc_t")] == ["id"]
assert len(list(cur.statistics("odbc_t"))) == 1
try:
    cur.execute("INSERT INTO odbc_t VALUES (1)")
    raise SystemExit("a duplicate was taken")
except pyodbc.IntegrityError as e:
    assert e.args[0] == "23505", e
print("ok")
