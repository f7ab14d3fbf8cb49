-- Foreign keys between columns of different types.
CREATE EXTENSION IF NOT EXISTS citext;
CREATE TABLE ft_key (r real UNIQUE, d float8 UNIQUE, day date UNIQUE, at timestamp UNIQUE, z timestamptz UNIQUE, t text UNIQUE, c char(3) UNIQUE, ci citext UNIQUE, n numeric UNIQUE, i int UNIQUE);
INSERT INTO ft_key VALUES (1, 1, '2020-01-01', '2020-01-01', '2020-01-01', 'a', 'a', 'a', 1, 1), (0.1, 0.1, '2020-01-02', '2020-01-02 05:00', NULL, 'b ', 'b', 'b', 2, 2), (16777216, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
CREATE TABLE ft_refused (a text REFERENCES ft_key (ci));
CREATE TABLE ft_refused (a citext REFERENCES ft_key (c));
CREATE TABLE ft_refused (a float8 REFERENCES ft_key (n));
CREATE TABLE ft_refused (a numeric REFERENCES ft_key (i));
CREATE TABLE ft_refused (a time REFERENCES ft_key (at));
CREATE TABLE ft (id serial PRIMARY KEY,
  d_r float8 REFERENCES ft_key (r) ON UPDATE CASCADE, i_r bigint REFERENCES ft_key (r) ON DELETE SET NULL,
  r_d real REFERENCES ft_key (d), n_d numeric REFERENCES ft_key (d) DEFERRABLE,
  at_day timestamp REFERENCES ft_key (day) DEFERRABLE, day_at date REFERENCES ft_key (at) ON UPDATE CASCADE, day_z date REFERENCES ft_key (z),
  c_t char(5) REFERENCES ft_key (t) ON UPDATE CASCADE, ci_t citext REFERENCES ft_key (t), v_c varchar REFERENCES ft_key (c) ON DELETE CASCADE, t_c text REFERENCES ft_key (c));
CREATE INDEX ON ft (at_day);
CREATE INDEX ON ft (v_c);
INSERT INTO ft (d_r, r_d, n_d, at_day, day_at, day_z, c_t, ci_t, v_c, t_c) VALUES (1, 1, 1.0, '2020-01-01', '2020-01-01', '2020-01-01', 'a', 'a', 'a  ', 'a ');
INSERT INTO ft (i_r, n_d, v_c) VALUES (16777217, 0.1, 'b ');
INSERT INTO ft (d_r) VALUES (0.1);
INSERT INTO ft (d_r) VALUES (1e300);
INSERT INTO ft (r_d) VALUES (0.1);
INSERT INTO ft (at_day) VALUES ('2020-01-01 00:01');
INSERT INTO ft (day_at) VALUES ('2020-01-02');
INSERT INTO ft (day_at) VALUES ('300000-01-01');
INSERT INTO ft (c_t) VALUES ('b ');
INSERT INTO ft (ci_t) VALUES ('A');
UPDATE ft_key SET r = 2.5, at = '2021-01-01' WHERE i = 1;
UPDATE ft_key SET at = '2022-01-01 05:00' WHERE i = 1;
UPDATE ft_key SET day = NULL WHERE i = 1;
UPDATE ft_key SET z = NULL WHERE i = 1;
UPDATE ft_key SET t = 'x' WHERE i = 1;
UPDATE ft_key SET c = 'x' WHERE i = 1;
DELETE FROM ft_key WHERE i IS NULL;
BEGIN;
SET CONSTRAINTS ALL DEFERRED;
UPDATE ft_key SET day = NULL WHERE i = 1;
UPDATE ft_key SET day = day - 1;
INSERT INTO ft (n_d) VALUES (7.5);
INSERT INTO ft_key (d) VALUES (7.5);
COMMIT;
BEGIN;
SET CONSTRAINTS ALL DEFERRED;
DELETE FROM ft_key WHERE d = 7.5;
COMMIT;
SELECT * FROM ft ORDER BY id;
UPDATE ft SET n_d = NULL, at_day = NULL;
DELETE FROM ft_key WHERE i = 2;
SELECT id FROM ft ORDER BY id;
ALTER TABLE ft ADD FOREIGN KEY (id) REFERENCES ft_key (d);
ALTER TABLE ft ADD FOREIGN KEY (day_z) REFERENCES ft_key (at);
ALTER TABLE ft ADD FOREIGN KEY (ci_t) REFERENCES ft_key (t);
DROP TABLE ft, ft_key;
DROP EXTENSION citext;

-- A key that others refer to gets another type.
CREATE TABLE rt_parent (id int PRIMARY KEY, code varchar(9) UNIQUE, boss varchar(9) REFERENCES rt_parent (code));
CREATE TABLE rt_child (p int REFERENCES rt_parent ON DELETE CASCADE, code text REFERENCES rt_parent (code) DEFERRABLE);
INSERT INTO rt_parent VALUES (1, 'a', NULL), (2, 'b', 'a'), (3, 'c', 'b');
INSERT INTO rt_child VALUES (1, 'a'), (2, NULL);
ALTER TABLE rt_parent ALTER id TYPE text;
ALTER TABLE rt_parent ALTER id TYPE bigint USING id + 1;
ALTER TABLE rt_parent ALTER id TYPE numeric;
ALTER TABLE rt_parent ALTER id TYPE float8 USING 3 - id;
ALTER TABLE rt_parent ALTER code TYPE varchar(3);
ALTER TABLE rt_parent ALTER code TYPE text USING upper(code), ALTER boss TYPE text USING upper(boss);
ALTER TABLE rt_parent ALTER code TYPE text USING translate(code, 'b', 'x');
ALTER TABLE rt_parent ALTER code TYPE text USING translate(code, 'b', 'x'), ALTER boss TYPE text USING translate(boss, 'b', 'x');
BEGIN;
INSERT INTO rt_child VALUES (0, 'c');
ALTER TABLE rt_parent ALTER id TYPE float8 USING abs(id - 1) + id * 2 - 1;
ALTER TABLE rt_parent ALTER code TYPE text USING translate(code, 'c', 'y');
ROLLBACK;
INSERT INTO rt_child VALUES (3, 'a');
INSERT INTO rt_child VALUES (0, 'b');
INSERT INTO rt_child VALUES (0, 'x');
DELETE FROM rt_parent WHERE id = 0;
SELECT * FROM rt_parent ORDER BY id;
SELECT * FROM rt_child ORDER BY p;
DROP TABLE rt_child, rt_parent;
