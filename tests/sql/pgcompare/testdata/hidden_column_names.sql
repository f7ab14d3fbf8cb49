-- The names of ssmr's hidden columns remain free for arguments, variables and other columns.
CREATE TABLE hidden_doc (id int PRIMARY KEY, revision int, part int);
INSERT INTO hidden_doc VALUES (1, 10, 1), (2, 20, 2), (3, 30, 2);
CREATE FUNCTION hidden_prune(_revision int) RETURNS void LANGUAGE sql AS 'DELETE FROM hidden_doc WHERE revision < _revision';
CREATE FUNCTION hidden_set(_partition int) RETURNS int LANGUAGE sql
	BEGIN ATOMIC UPDATE hidden_doc SET part = _partition WHERE id = 2 RETURNING part; END;
CREATE FUNCTION hidden_find(_revision int) RETURNS int LANGUAGE plpgsql AS $$
	BEGIN RETURN (SELECT a.id FROM hidden_doc a JOIN hidden_doc b USING (id) WHERE a.revision = _revision); END$$;
CREATE FUNCTION hidden_count(_location_version int) RETURNS bigint LANGUAGE plpgsql AS $$
	#variable_conflict use_column
	BEGIN RETURN (SELECT count(*) FROM hidden_doc WHERE part = _location_version); END$$;
SELECT hidden_prune(15);
SELECT hidden_set(77), hidden_find(20), hidden_count(77);
SELECT * FROM hidden_doc ORDER BY id;
SELECT (SELECT id FROM hidden_doc WHERE revision = _revision) FROM (VALUES (20)) v (_revision);
SELECT d.id FROM hidden_doc d, (SELECT 77 AS _partition) x WHERE part = _partition;
SELECT revision / 100 AS _revision, count(*) FROM hidden_doc GROUP BY _revision;
SELECT -id AS _partition FROM hidden_doc ORDER BY _partition;
DROP FUNCTION hidden_prune, hidden_set, hidden_find, hidden_count;
DROP TABLE hidden_doc;
