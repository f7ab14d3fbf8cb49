-- Ranges and multiranges: input, output, operators, aggregates, keys and indexes.
SET timezone = 'Europe/Berlin';
SELECT '[1,5]'::int4range, ' (1,5) '::int8range, '(1,2)'::int4range, '[1,1)'::numrange, '[1.0,1.00]'::numrange, ' EMPTY '::daterange, '[,]'::numrange;
SELECT '["1",\2)'::int4range, '[ 1 , "2"3 )'::int4range, '(-infinity,infinity]'::daterange, '(2024-02-28,2024-02-29]'::daterange, '[-Infinity,NaN]'::numrange;
SELECT '[2024-03-31 01:00,2024-03-31 03:00+02)'::tstzrange, '("0044-03-15 BC",)'::tsrange, daterange '[0044-03-15 BC,)';
SELECT '{}'::int4multirange, ' { [5,6) , empty, [1,3], (3,4] ,[9,)} '::int4multirange, '{[1,2),(2,3.0],[3,4)}'::nummultirange, '{[2024-01-01,2024-01-02)}'::tstzmultirange;
SELECT ''::int4range;
SELECT '1,2'::int4range;
SELECT 'empty x'::int4range;
SELECT '[1'::int4range;
SELECT '[1)'::int4range;
SELECT '[1,2'::int4range;
SELECT '[1,2,3)'::int4range;
SELECT '[1,2) x'::int4range;
SELECT '["1,2)'::int4range;
SELECT '[a,2)'::int4range;
SELECT '["",2)'::int4range;
SELECT '[2,1)'::int4range;
SELECT '[1,2147483647]'::int4range;
SELECT '[1,9223372036854775807]'::int8range;
SELECT '[2000-01-01,5874897-12-31]'::daterange;
SELECT '[1,2)'::int4multirange;
SELECT '{'::int4multirange;
SELECT '{[1,2)'::int4multirange;
SELECT '{[1,2'::int4multirange;
SELECT '{[1,2),}'::int4multirange;
SELECT '{,[1,2)}'::int4multirange;
SELECT '{[1,2) [3,4)}'::int4multirange;
SELECT '{[1,2)} x'::int4multirange;
SELECT '{[1)}'::int4multirange;
SELECT int4range(1, 5), int8range(NULL, 5, '(]'), numrange(1.50, NULL), daterange('2024-01-01', '2024-01-01', '[]'), int4range('[1,2]'), tsrange(NULL, NULL);
SELECT int4range(1, 5, '[x');
SELECT int4range(1, 5, NULL);
SELECT numrange(2, 1);
SELECT int4range(1::bigint, 2);
SELECT int4multirange(), int4multirange(int4range(1, 2)), int4multirange(NULL::int4range), nummultirange(numrange(5, 6), 'empty', numrange(1, 5)),
  multirange(numrange(1, 2)), int8range(1, 2)::int8multirange, int4multirange(VARIADIC ARRAY[int4range(1, 2), int4range(4, 5)]);
SELECT int4multirange(int4range(1, 2), NULL);
SELECT int4range(1, 2)::int8range;
SELECT int4range(1, 2) && int8range(1, 2);
SELECT int4range(1, 2) @> 1::bigint;
SELECT int4range(1, 5) @> '[2,3)', '[2,3)' <@ int4range(1, 5), int4range(1, 5) = '[1,4]', lower('ABC'), upper(NULL), ARRAY[1] <@ '{1,2}';
SELECT int4range(1, 5) @> '2';

CREATE TABLE span (id serial PRIMARY KEY, r numrange, i int4range);
INSERT INTO span (r, i) SELECT numrange(a, b, f), int4range(a, b, f)
  FROM unnest('{NULL,1,2,4}'::int[]) a, unnest('{1,2,4,NULL}'::int[]) b, unnest('{[],[),(],()}'::text[]) f WHERE (a <= b) IS NOT FALSE ORDER BY a, b, f COLLATE "C";
INSERT INTO span (r) VALUES (NULL);
SELECT id, r, lower(r), upper(r), isempty(r), lower_inc(r), upper_inc(r), lower_inf(r), upper_inf(r), i, lower(i), upper(i), r @> 2.0, 4 <@ i FROM span ORDER BY r, id;
SELECT a.id, b.id, a.r = b.r, a.r <> b.r, a.r < b.r, a.r <= b.r, a.r > b.r, a.r >= b.r, a.r && b.r, a.r @> b.r, a.r <@ b.r, a.r << b.r, a.r >> b.r, a.r &< b.r,
    a.r &> b.r, a.r -|- b.r, a.i -|- b.i, a.i && b.i, a.r * b.r, range_merge(a.r, b.r), range_cmp(a.r, b.r),
    CASE WHEN a.r && b.r OR a.r -|- b.r OR isempty(a.r) THEN a.r + b.r END, CASE WHEN a.r &< b.r OR a.r &> b.r THEN a.r - b.r END
  FROM span a, span b ORDER BY 1, 2;
SELECT int4range(1, 2) + int4range(3, 4);
SELECT int4range(1, 9) - int4range(3, 4);
SELECT r, count(*) FROM span GROUP BY r ORDER BY r DESC;
SELECT count(DISTINCT i), count(*) FILTER (WHERE i IN ('[1,2)', 'empty')), count(*) FILTER (WHERE i && ANY ('{"[0,1)","[9,10)"}'::int4range[])) FROM span;
SELECT max(r) FROM span;
SELECT id % 5, range_agg(r), range_agg(i), range_intersect_agg(r) FILTER (WHERE r @> 2.0), range_agg(r) FILTER (WHERE false) FROM span GROUP BY 1 ORDER BY 1;
SELECT id, range_agg(i) OVER (ORDER BY id ROWS 1 PRECEDING) FROM span ORDER BY id;
SELECT md5(range_agg(int4range(g * 7 % 30011 * 2, g * 7 % 30011 * 2 + 1))::text) FROM generate_series(1, 20000) g;

CREATE TABLE spans (id serial PRIMARY KEY, m nummultirange);
INSERT INTO spans (m) VALUES ('{}'), ('{(,)}'), ('{[1,2)}'), ('{[1,2),(2,4]}'), ('{(,1),[2,2],(4,)}'), ('{[0,1),[3,4),[5,6]}'), ('{(2,3),(3,9)}'), ('{[1,2),[7,8)}'), (NULL);
SELECT id, lower(m), upper(m), isempty(m), lower_inc(m), upper_inc(m), lower_inf(m), upper_inf(m), range_merge(m), m @> 2.0, 3.0 <@ m FROM spans ORDER BY m, id;
SELECT a.id, b.id, a.m = b.m, a.m < b.m, a.m >= b.m, a.m && b.m, a.m @> b.m, a.m <@ b.m, a.m << b.m, a.m >> b.m, a.m &< b.m, a.m &> b.m, a.m -|- b.m,
    a.m + b.m, a.m - b.m, a.m * b.m
  FROM spans a, spans b ORDER BY 1, 2;
SELECT a.id, b.id, m && r, r && m, m @> r, r @> m, m <@ r, r <@ m, m << r, r << m, m >> r, r >> m, m &< r, r &< m, m &> r, r &> m, m -|- r, r -|- m
  FROM spans a, span b ORDER BY 1, 2;
SELECT range_agg(m), range_intersect_agg(m) FROM spans WHERE id IN (4, 6, 7);
SELECT id, unnest(m) FROM spans ORDER BY 1, 2;
SELECT * FROM unnest('{[1,2),[4,5)}'::int4multirange) WITH ORDINALITY;

-- Arrays, rows and JSON.
SELECT ARRAY[int4range(1, 2), 'empty', NULL], '{"[2024-01-01 10:00,)"}'::tstzrange[], ARRAY['{[1,2),[4,5)}'::int4multirange], ROW(tsrange('2024-01-01', NULL), 'empty'::numrange);
SELECT to_json(int4range(1, 2)), to_jsonb(ARRAY[tstzrange('2024-01-01', NULL)]), json_build_object(numrange(1, 2), '{[1,2)}'::int4multirange), int4range(1, 2) || '!';
SELECT * FROM jsonb_to_record('{"a": "[1,3]", "b": "{[1,2)}"}') AS (a int4range, b nummultirange);
SET datestyle = 'German';
SELECT daterange('2024-01-31', '2024-02-01'), tsrange('2024-01-31', NULL)::text;
RESET datestyle;
CREATE INDEX ON span ((tstzrange(NULL, to_timestamp(id))::text));

-- Keys and indexes.
CREATE TABLE keyed_span (r numrange PRIMARY KEY, m int4multirange UNIQUE, list daterange[] UNIQUE);
INSERT INTO keyed_span VALUES ('[1.0,2)', '{[1,2)}', '{empty}'), ('empty', '{}', '{}'), ('(,1.50]', '{[1,2),[3,4)}', NULL);
INSERT INTO keyed_span VALUES ('[1.00,2.0)');
INSERT INTO keyed_span VALUES ('[7,8)', '{[1,1]}');
SELECT * FROM keyed_span WHERE r > 'empty' ORDER BY r;
SELECT r FROM keyed_span WHERE r = '[1,2)' OR m = '{}' ORDER BY r;
CREATE TABLE stay (id int PRIMARY KEY, room int, nights int4range, price numrange, free int4multirange, arrival timestamptz, departure timestamptz);
CREATE EXTENSION btree_gist;
CREATE INDEX ON stay USING gist (room gist_int4_ops, nights);
CREATE INDEX ON stay USING spgist (price);
CREATE INDEX ON stay USING gist (free);
CREATE INDEX ON stay USING gist (tstzrange(arrival, departure, '[]'));
INSERT INTO stay SELECT g, g % 7, int4range(g - 500, g - 500 + g % 13), numrange(g / 100.0, g / 99.0), int4multirange(int4range(g, g + 1), int4range(g + 5, g + 6)),
  to_timestamp(g * 3600), to_timestamp(g * 3600 + g % 5 * 7000) FROM generate_series(1, 1000) g;
INSERT INTO stay VALUES (0, 3, '(,)', '[-1e40,NaN]', '{}'), (-1, 3, '(,-400)', 'empty', '{(,2)}');
SELECT id FROM stay WHERE nights && '[-2,2)' ORDER BY id;
SELECT id FROM stay WHERE room = 3 AND nights @> 0 ORDER BY id;
SELECT id FROM stay WHERE room IN (3, 4) AND nights -|- int4range(0, 9) ORDER BY id;
SELECT id FROM stay WHERE room = 3 AND nights <@ int4range(0, 30) ORDER BY id;
SELECT id FROM stay WHERE room = 3 AND nights = 'empty' ORDER BY id;
SELECT count(*) FROM stay WHERE room = 3 AND nights @> 'empty'::int4range;
SELECT id FROM stay WHERE 5.0 <@ price ORDER BY id;
SELECT id FROM stay WHERE price && '[1e50,)' ORDER BY id;
SELECT id FROM stay WHERE free @> 1 OR free && '{[700,701)}'::int4multirange ORDER BY id;
SELECT id FROM stay WHERE tstzrange(arrival, departure, '[]') @> to_timestamp(360000) ORDER BY id;
SELECT pg_get_indexdef(indexrelid) FROM pg_index WHERE indrelid = 'stay'::regclass ORDER BY 1;
SELECT column_name, data_type, udt_name FROM information_schema.columns WHERE table_name = 'stay' ORDER BY ordinal_position;
ALTER TABLE stay ALTER nights TYPE numrange USING nights::text::numrange, ALTER nights SET DEFAULT '[1,2]';
SELECT id FROM stay WHERE room = 3 AND nights @> 0.5 ORDER BY id;

-- Polymorphic routines.
CREATE FUNCTION extent(r anyrange) RETURNS anyelement LANGUAGE sql AS 'SELECT upper(r) - lower(r)';
CREATE FUNCTION gaps(m anymultirange, OUT missing anymultirange, OUT hull anyrange, OUT first anyelement) LANGUAGE plpgsql AS
  'BEGIN hull := range_merge(m); missing := multirange(hull) - m; first := lower(m); END';
CREATE AGGREGATE hull(anyrange) (sfunc = range_merge, stype = anyrange);
SELECT extent(int4range(1, 5)), extent(numrange(1, 2.5)), (gaps('{[1,2),[4,5)}'::int8multirange)).*, (SELECT hull(free_part) FROM stay, unnest(free) free_part WHERE id > 0);
SELECT extent(1);
CREATE FUNCTION undetermined(anyelement) RETURNS anyrange LANGUAGE sql AS 'SELECT NULL';
DROP AGGREGATE hull(anyrange);
DROP FUNCTION extent, gaps;
DROP TABLE span, spans, keyed_span, stay;
DROP EXTENSION btree_gist;
