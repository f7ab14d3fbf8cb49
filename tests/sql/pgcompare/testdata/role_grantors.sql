-- A predefined role has its own privileges.
CREATE TABLE grantor_note (id int PRIMARY KEY);
SET ROLE pg_write_all_data;
INSERT INTO grantor_note VALUES (1);
SELECT * FROM grantor_note;
SET ROLE pg_read_all_data;
SELECT * FROM grantor_note;
DELETE FROM grantor_note;
RESET ROLE;
SELECT has_table_privilege('pg_read_all_data', 'grantor_note', 'SELECT'), has_table_privilege('pg_write_all_data', 'grantor_note', 'SELECT');
DROP TABLE grantor_note;

-- Only a superuser grants a membership in the name of another role.
CREATE ROLE grantor_team;
CREATE ROLE grantor_lead;
CREATE ROLE grantor_member;
GRANT grantor_team TO grantor_lead GRANTED BY grantor_missing;
GRANT grantor_team TO grantor_lead WITH ADMIN OPTION GRANTED BY grantor_member;
SET ROLE grantor_lead;
GRANT grantor_team TO grantor_member GRANTED BY grantor_member;
GRANT grantor_team TO grantor_member GRANTED BY CURRENT_USER;
REVOKE grantor_team FROM grantor_member GRANTED BY grantor_member;
RESET ROLE;
SELECT pg_has_role('grantor_member', 'grantor_team', 'MEMBER');
DROP ROLE grantor_team, grantor_lead, grantor_member;
