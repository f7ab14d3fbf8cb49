-- What migrations do to a sequence leaves no gap, unless it changes which values there are.
CREATE TABLE member (id serial PRIMARY KEY, name text);
INSERT INTO member (name) VALUES ('first') RETURNING id;
ALTER SEQUENCE member_id_seq RENAME TO member_no;
INSERT INTO member (name) VALUES ('renamed') RETURNING id;
ALTER SEQUENCE member_no OWNED BY NONE;
INSERT INTO member (name) VALUES ('free') RETURNING id;
BEGIN;
ALTER SEQUENCE member_no OWNED BY member.id START 5;
INSERT INTO member (name) VALUES ('owned') RETURNING id;
COMMIT;
SELECT last_value FROM member_no;
CREATE SCHEMA club;
ALTER TABLE member SET SCHEMA club;
INSERT INTO club.member (name) VALUES ('moved') RETURNING id;
ALTER SEQUENCE club.member_no RESTART 100;
INSERT INTO club.member (name) VALUES ('restarted') RETURNING id;
TRUNCATE club.member RESTART IDENTITY;
INSERT INTO club.member (name) VALUES ('emptied') RETURNING id;
DROP SCHEMA club CASCADE;

-- Limits need not hold the value that a sequence has once begun with.
CREATE SEQUENCE far;
SELECT setval('far', 5000);
ALTER SEQUENCE far MINVALUE 1000 START 1000;
SELECT nextval('far');
DROP SEQUENCE far;

-- They have to hold where it stands.
CREATE SEQUENCE near;
ALTER SEQUENCE near MINVALUE 10 START 10;
SELECT nextval('near');
ALTER SEQUENCE near MINVALUE 10 START 10;
SELECT setval('near', 40000, false);
ALTER SEQUENCE near MAXVALUE 100;
ALTER SEQUENCE near AS smallint;
SELECT nextval('near');
ALTER SEQUENCE near MINVALUE 10 MAXVALUE 100 START 10 RESTART;
SELECT nextval('near');
DROP SEQUENCE near;
