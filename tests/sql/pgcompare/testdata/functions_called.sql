-- Arguments by name, and those that are left out.
SELECT make_interval(days => 7), make_interval(years := 1, months := 6), make_interval(1, 2, hours => 3), make_interval(), make_interval(secs => 1.5);
SELECT make_date(day => 29, month => 2, year => 2024), jsonb_set('{"a":1}', '{b}', '2', create_if_missing => false), jsonb_set(jsonb_in => '{"a":1}', path => '{b}', replacement => '2');
SELECT make_interval(days => 7, 3);
SELECT make_interval(day => 7);
SELECT make_date(2024, 2);
SELECT make_date(year => 2024, month => 2);
SELECT make_date(2024, 2, year => 3);
SELECT lower(x => 'A');
SELECT parse_ident('foo.bar'), parse_ident('"Foo" . "b""ar" .baz'), parse_ident('foo.boo[]', false), parse_ident('foo.boo[]', strict => false), parse_ident('a$1._b');
SELECT parse_ident('foo.boo[]');
SELECT parse_ident('foo.');
SELECT parse_ident('.foo');
SELECT parse_ident('"foo');
SELECT parse_ident('""');
SELECT parse_ident('1a');
SELECT parse_ident(' ');
-- The name of a type reads a literal as the type does.
SELECT date('2024-02-29'), int4('7'), text('x'), cidr('10.0.0.0/8'), interval('1 day'), pg_typeof(numeric('1.50'));
SELECT cidr('192.168.1.2/30');
SELECT date('2024-02-30');
SELECT power(float8 '-inf', 3.5);
SELECT power('-inf'::numeric, 4.5);
SELECT power(float8 '-inf', 3), power('-inf'::numeric, 3), tand(180), cotd(270), tand(0);
SELECT n, to_char(n * interval '1 month', 'RM') FROM generate_series(-13, 13) n ORDER BY n;
SELECT interval '-9223372036854775808 microseconds', interval '-2147483648 months -2147483648 days';
SELECT 'a%b' SIMILAR TO 'a[%[:alnum:]%]b', 'axxb' SIMILAR TO 'a[%[:alnum:]%]b', 'a]' SIMILAR TO '_[]%]', 'b_' SIMILAR TO '[^]%]_', 'ab' SIMILAR TO '[[:alpha:]_]%';
-- 'now' is when the transaction began.
BEGIN;
SELECT pg_sleep(0.01);
SELECT timestamptz 'now' = now(), 'now'::text::timestamptz = now(), 'today'::date = current_date;
COMMIT;
SELECT uuid_in(md5('a')::cstring), int4in(' 12'::cstring), pg_catalog.boolin(('t' || 'rue')::cstring), jsonb_in('{"a":1}'::cstring);
SELECT pg_typeof(generate_series('2020-01-01', '2020-01-01', '1 day'::interval));
