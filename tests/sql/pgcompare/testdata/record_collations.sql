-- The fields of a record variable have the collations of the columns that they came from.
CREATE TABLE rc (w text COLLATE "en-US-x-icu", plain text);
INSERT INTO rc VALUES ('apple', 'apple');
CREATE FUNCTION rc_compare() RETURNS SETOF text LANGUAGE plpgsql AS $$
DECLARE r record; other record; c CURSOR FOR SELECT * FROM rc; query text; less bool;
BEGIN
  SELECT * INTO r FROM rc;
  RETURN NEXT concat_ws(' ', 'into', r.w < 'Zoo', r.plain < 'Zoo');
  other := r;
  other.w := 'fig';
  RETURN NEXT concat_ws(' ', 'copy', other.w < 'Zoo', other.plain < 'Zoo');
  FOR r IN SELECT plain, w FROM rc LOOP RETURN NEXT concat_ws(' ', 'loop', r.w < 'Zoo', r.plain < 'Zoo'); END LOOP;
  FOR row_of_cursor IN c LOOP RETURN NEXT concat_ws(' ', 'cursor', row_of_cursor.w < 'Zoo'); END LOOP;
  OPEN c;
  FETCH c INTO r;
  CLOSE c;
  RETURN NEXT concat_ws(' ', 'fetch', r.w < 'Zoo');
  UPDATE rc SET plain = plain RETURNING * INTO r;
  RETURN NEXT concat_ws(' ', 'returning', r.w < 'Zoo');
  EXECUTE 'SELECT plain COLLATE "en-US-x-icu" AS w FROM rc' INTO r;
  RETURN NEXT concat_ws(' ', 'execute', r.w < 'Zoo');
  SELECT ROW(w, plain) AS pair INTO r FROM rc;
  other := r.pair;
  RETURN NEXT concat_ws(' ', 'nested', other.f1 < 'Zoo', other.f2 < 'Zoo');
END $$;
SELECT rc_compare();
WITH changed AS (UPDATE rc SET plain = plain RETURNING *) SELECT w < 'Zoo', plain < 'Zoo' FROM changed;
DROP FUNCTION rc_compare;
DROP TABLE rc;
