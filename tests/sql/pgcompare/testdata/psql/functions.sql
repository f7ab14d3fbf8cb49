-- The functions of an extension are listed where it was created.
\df
CREATE SCHEMA tools;
CREATE EXTENSION pgcrypto SCHEMA tools;
CREATE EXTENSION pg_trgm;
\df digest
\df tools.digest
\df tools.gen_salt
\df similarity
SELECT pg_describe_object(classid, objid, 0) FROM pg_depend JOIN pg_proc p ON p.oid = objid WHERE deptype = 'e' AND proname IN ('crypt', 'show_trgm') ORDER BY 1;
DROP EXTENSION pgcrypto, pg_trgm;
DROP SCHEMA tools;
\df
\sf lower(text)
\sf+ now
\sf count()
