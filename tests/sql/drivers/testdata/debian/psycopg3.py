# psycopg 3: parameters of the server, COPY, pipelines, types of users, what the catalog says.
import psycopg
from psycopg.types.enum import EnumInfo

with psycopg.connect() as conn:
    conn.execute("DROP TABLE IF EXISTS psy_t")
    conn.execute("DROP TYPE IF EXISTS psy_mood")
    conn.execute("CREATE TYPE psy_mood AS ENUM ('sad', 'glad')")
    conn.execute("CREATE TABLE psy_t (id int PRIMARY KEY, mood psy_mood)")
    assert conn.execute("SELECT %s::int[], %s::jsonb", ([1, 2], '{"a": 2}')).fetchone() == ([1, 2], {"a": 2})
    with conn.cursor() as cur:
        with cur.copy("COPY psy_t FROM STDIN") as copy:
            for i in range(100):
                copy.write_row((i, "glad"))
        with cur.copy("COPY psy_t (id) TO STDOUT") as copy:
            assert len(list(copy.rows())) == 100
    with conn.pipeline():
        one, two = conn.execute("SELECT 1"), conn.execute("SELECT 2")
        assert (one.fetchone(), two.fetchone()) == ((1,), (2,))
    assert EnumInfo.fetch(conn, "psy_mood").labels == ["sad", "glad"]
    conn.execute("ALTER TABLE psy_t ADD note varchar(9) CHECK (note <> '')")
    conn.commit()
    columns = conn.execute("SELECT attname, format_type(atttypid, atttypmod), attnotnull FROM pg_attribute"
                           " WHERE attrelid = %s::regclass AND attnum > %s ORDER BY attnum", ("psy_t", 0), binary=True).fetchall()
    assert columns == [("id", "integer", True), ("mood", "psy_mood", False), ("note", "character varying(9)", False)], columns
    keys = conn.execute("SELECT constraint_name, column_name FROM information_schema.key_column_usage WHERE table_name = %s", ("psy_t",)).fetchall()
    assert keys == [("psy_t_pkey", "id")], keys
print("ok")
