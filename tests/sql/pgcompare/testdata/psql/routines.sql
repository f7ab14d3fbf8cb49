CREATE SCHEMA listed;
CREATE FUNCTION listed.add(a int, b int DEFAULT 1) RETURNS int LANGUAGE sql IMMUTABLE AS 'SELECT a + b';
CREATE FUNCTION listed.stamp() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  RETURN NEW;
END
$$;
CREATE PROCEDURE listed.run(INOUT n bigint) LANGUAGE sql AS 'SELECT n';
CREATE AGGREGATE listed.total(int) (SFUNC = listed.add, STYPE = int);
CREATE OPERATOR listed.<+> (LEFTARG = int, RIGHTARG = int, FUNCTION = listed.add);
COMMENT ON FUNCTION listed.add IS 'adds';
\df listed.*
\dft listed.*
\dfp listed.*
\da listed.*
\do listed.*
\do+ listed.*
\sf listed.add
\sf+ listed.stamp()
\sf listed.run(bigint)
DROP SCHEMA listed CASCADE;
