-- A parameter of type void is not an argument. JDBC passes one for each result of a function.
CREATE FUNCTION plus(a int, b int) RETURNS int LANGUAGE sql AS 'SELECT a + b';
CREATE FUNCTION twice(a int) RETURNS SETOF int LANGUAGE sql AS 'VALUES (a), (a)';
PREPARE in_from (void, int) AS SELECT * FROM plus($1, $2, 2) AS result, twice($2, $1), generate_series($1, 1, 1), abs($1, -1);
EXECUTE in_from (NULL, 1);
PREPARE in_list (void, int) AS SELECT plus($1, b => $2, a => 2), twice($2, $1), generate_series($1, 1, 2), abs($1, -1);
EXECUTE in_list (NULL, 1);
PREPARE aggregated (void) AS SELECT sum($1, 1), rank($1) OVER ();
EXECUTE aggregated (NULL);
PREPARE missing (void) AS SELECT * FROM missing($1, 1);
PREPARE too_few (void) AS SELECT plus($1, 1);
-- Any other value of a pseudo-type is an argument.
SELECT * FROM json_to_record(NULL::void) AS t (a int);
SELECT * FROM jsonb_to_recordset(ROW(1)) AS t (a int);
DEALLOCATE ALL;
DROP FUNCTION plus(int, int), twice(int);
