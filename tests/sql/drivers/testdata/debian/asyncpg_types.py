# asyncpg: binary values of many types, cursors, COPY, and its look into the catalog for types of users.
import asyncio
import datetime
import decimal
import json
import os

import asyncpg


async def main():
    conn = await asyncpg.connect(host=os.environ["PGHOST"])
    await conn.execute("DROP TABLE IF EXISTS apg; DROP TYPE IF EXISTS apg_mood; CREATE TABLE apg (id int PRIMARY KEY, a int[], j jsonb, i interval, n numeric, ip inet, b bit(3), tz timetz);"
                       "CREATE TYPE apg_mood AS ENUM ('sad', 'glad')")
    row = (1, [1, 2], '{"a": 1}', datetime.timedelta(days=1, seconds=3), decimal.Decimal("1.50"), "10.0.0.1",
           asyncpg.BitString("101"), datetime.time(10, 0, tzinfo=datetime.timezone.utc))
    await conn.execute("INSERT INTO apg VALUES ($1, $2, $3, $4, $5, $6, $7, $8)", *row)
    got = tuple(await conn.fetchrow("SELECT * FROM apg"))
    assert got[:5] == row[:5] and str(got[5]) == row[5] and got[6:] == row[6:], got
    async with conn.transaction():
        got = [r["g"] async for r in conn.cursor("SELECT generate_series(1, 120) g")]
        assert got == list(range(1, 121)), got
    assert await conn.copy_records_to_table("apg", records=[(i, [i]) for i in range(10, 20)], columns=["id", "a"]) == "COPY 10"
    await conn.set_type_codec("jsonb", encoder=json.dumps, decoder=json.loads, schema="pg_catalog")
    assert await conn.fetchval("SELECT j FROM apg WHERE id = 1") == {"a": 1}
    assert await conn.fetchval("SELECT ARRAY['sad', 'glad']::apg_mood[]") == ["sad", "glad"]
    got = await conn.fetch("SELECT format_type(atttypid, atttypmod) FROM pg_attribute WHERE attrelid = $1::text::regclass AND attname = ANY($2) ORDER BY attnum",
                           "apg", ["a", "b"])
    assert [r[0] for r in got] == ["integer[]", "bit(3)"], got
    await conn.close()


asyncio.run(main())
print("ok")
