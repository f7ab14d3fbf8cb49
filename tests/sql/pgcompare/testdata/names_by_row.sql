-- Casts and functions that look up in the catalog what a row has.
CREATE TYPE rank AS ENUM ('low', 'high');
CREATE TABLE named (id int PRIMARY KEY, list text[], literal varchar(20), name text, class regclass);
INSERT INTO named VALUES (1, '{high,NULL,low}', '{low}', 'named', 'named'), (2, '[2:2][1:2]={{low,low}}', '{}', 'none', NULL), (3, NULL, NULL, NULL, NULL);
SELECT id, list::rank[], literal::rank[] FROM named ORDER BY id;
SELECT id FROM named WHERE literal::rank[] = '{low}';
SELECT id FROM named WHERE 'high' = ANY (list::rank[]);
SELECT ARRAY[name]::rank[] FROM named WHERE id = 1;
UPDATE named SET literal = (list::rank[])[1] WHERE id = 1 AND list::rank[] > '{low}' RETURNING literal;
SELECT class::text FROM named ORDER BY id;
SELECT id FROM named WHERE class::text = 'named';
SELECT id FROM named WHERE to_regclass(name) IS NOT NULL;
SELECT name::regclass, ARRAY[name]::regclass[] FROM named WHERE id = 1;
-- As migrations replace an enum that has lost a value.
ALTER TABLE named ALTER list TYPE rank[] USING list::rank[];
CREATE TYPE rank_new AS ENUM ('high');
ALTER TABLE named ALTER list TYPE rank_new[] USING list::text::rank_new[];
ALTER TYPE rank_new ADD VALUE 'low';
ALTER TABLE named ALTER list TYPE rank_new[] USING list::text::rank_new[];
SELECT id, list, enum_range(list[1], NULL), enum_last(list[1]) FROM named ORDER BY id;
DROP TABLE named;
DROP TYPE rank, rank_new;
