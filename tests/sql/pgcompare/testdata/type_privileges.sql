-- What information_schema says of privileges on types and functions, to their owner and to others.
CREATE ROLE typed_owner;
CREATE ROLE typed_other;
CREATE SCHEMA typed AUTHORIZATION typed_owner;
SET ROLE typed_owner;
CREATE DOMAIN typed.small AS int;
CREATE TYPE typed.mood AS ENUM ('sad');
CREATE TABLE typed.t (id serial PRIMARY KEY);
CREATE VIEW typed.v AS SELECT 1 AS one;
CREATE MATERIALIZED VIEW typed.m AS SELECT 1 AS one;
GRANT SELECT ON typed.t TO PUBLIC;
GRANT USAGE ON typed.t_id_seq TO PUBLIC;
GRANT INSERT ON typed.t TO typed_other;
RESET ROLE;
CREATE VIEW typed_grants AS
  SELECT 'udt' AS source, grantor::text, grantee::text, udt_name::text AS name, privilege_type::text, is_grantable::text
    FROM information_schema.udt_privileges WHERE udt_schema = 'typed'
  UNION ALL SELECT 'role udt', grantor, grantee, udt_name, privilege_type, is_grantable FROM information_schema.role_udt_grants WHERE udt_schema = 'typed'
  UNION ALL SELECT object_type, grantor, grantee, object_name, privilege_type, is_grantable FROM information_schema.usage_privileges
    WHERE object_schema = 'typed' OR object_name = 'C'
  UNION ALL SELECT 'role ' || object_type, grantor, grantee, object_name, privilege_type, is_grantable FROM information_schema.role_usage_grants
    WHERE object_schema = 'typed' OR object_name = 'C'
  UNION ALL SELECT 'routine', grantor, grantee, routine_name, privilege_type, is_grantable FROM information_schema.routine_privileges WHERE routine_name = 'pi'
  UNION ALL SELECT 'role routine', grantor, grantee, routine_name, privilege_type, is_grantable FROM information_schema.role_routine_grants WHERE routine_name = 'pi'
  UNION ALL SELECT 'role table', grantor, grantee, table_name, privilege_type, is_grantable FROM information_schema.role_table_grants
    WHERE table_schema = 'typed' AND grantee <> grantor;
GRANT SELECT ON typed_grants TO PUBLIC;
SELECT * FROM typed_grants ORDER BY source COLLATE "C", name COLLATE "C", grantee COLLATE "C";
SET ROLE typed_owner;
SELECT * FROM typed_grants ORDER BY source COLLATE "C", name COLLATE "C", grantee COLLATE "C";
SET ROLE typed_other;
SELECT * FROM typed_grants ORDER BY source COLLATE "C", name COLLATE "C", grantee COLLATE "C";
RESET ROLE;
DROP VIEW typed_grants;
DROP SCHEMA typed CASCADE;
DROP ROLE typed_owner, typed_other;
