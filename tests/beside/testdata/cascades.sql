-- Rows follow their own parent, also where another one takes its key.
CREATE TABLE shift (id int PRIMARY KEY, u int UNIQUE);
CREATE TABLE shift_many (id int PRIMARY KEY, of int REFERENCES shift ON UPDATE CASCADE, u int REFERENCES shift (u) ON UPDATE CASCADE);
CREATE TABLE shift_one (of int PRIMARY KEY REFERENCES shift ON UPDATE CASCADE, was int);
CREATE TABLE shift_below (id int PRIMARY KEY, of int REFERENCES shift_one ON UPDATE CASCADE);
INSERT INTO shift SELECT n, -n FROM generate_series(1, 20) n;
INSERT INTO shift_many SELECT n, n, -n FROM generate_series(1, 20) n;
INSERT INTO shift_one SELECT n, n FROM generate_series(1, 20) n;
INSERT INTO shift_below SELECT n, n FROM generate_series(1, 20) n;
UPDATE shift SET id = id - 1, u = u + 1;
SELECT * FROM shift_many ORDER BY id;
SELECT * FROM shift_one ORDER BY was;
SELECT * FROM shift_below ORDER BY id;
UPDATE shift SET id = 3 - id WHERE id IN (1, 2);
UPDATE shift SET u = -3 - u WHERE id IN (1, 2);
SELECT * FROM shift_many ORDER BY id;

-- A row that goes by one foreign key is not in the way of another.
CREATE TABLE diamond (id int PRIMARY KEY);
CREATE TABLE diamond_orders (id int PRIMARY KEY, of int REFERENCES diamond ON DELETE CASCADE);
CREATE TABLE diamond_lines (id int PRIMARY KEY, of int REFERENCES diamond ON DELETE CASCADE, o int REFERENCES diamond_orders);
INSERT INTO diamond VALUES (1), (2);
INSERT INTO diamond_orders VALUES (1, 1), (2, 2);
INSERT INTO diamond_lines VALUES (1, 1, 1), (2, NULL, 2);
DELETE FROM diamond WHERE id = 1;
DELETE FROM diamond WHERE id = 2;
SELECT * FROM diamond_lines;

-- One that is deferred waits for all cascades, also without BEGIN.
ALTER TABLE diamond_lines DROP CONSTRAINT diamond_lines_of_fkey, DROP CONSTRAINT diamond_lines_o_fkey,
	ADD FOREIGN KEY (of) REFERENCES diamond INITIALLY DEFERRED, ADD FOREIGN KEY (o) REFERENCES diamond_orders ON DELETE CASCADE;
UPDATE diamond_lines SET of = 2;
INSERT INTO diamond_lines VALUES (3, 2, NULL);
DELETE FROM diamond;
DELETE FROM diamond_lines WHERE id = 3;
DELETE FROM diamond;
SELECT * FROM diamond_lines;

-- A list of any length.
CREATE TABLE linked (id int PRIMARY KEY, up int REFERENCES linked ON DELETE CASCADE ON UPDATE CASCADE);
CREATE INDEX ON linked (up);
INSERT INTO linked SELECT n, nullif(n - 1, 0) FROM generate_series(1, 600) n;
DELETE FROM linked WHERE id = 3;
-- What the row refers to is judged when it has followed its parent.
UPDATE linked SET id = 7, up = 2 WHERE id = 2;
SELECT * FROM linked ORDER BY id;

-- A key that is equal and looks different has changed.
CREATE TABLE scaled (id numeric PRIMARY KEY);
CREATE TABLE scaled_by (c numeric REFERENCES scaled ON UPDATE CASCADE, r numeric REFERENCES scaled ON UPDATE RESTRICT, n numeric REFERENCES scaled);
INSERT INTO scaled VALUES (1.0), (2.0), (3.0);
INSERT INTO scaled_by VALUES (1.0, 2.0, 3.0);
UPDATE scaled SET id = id * 1.0 WHERE id <> 2;
UPDATE scaled SET id = 2.00 WHERE id = 2;
UPDATE scaled SET id = 1.000 WHERE id = 1;
INSERT INTO scaled VALUES (3) ON CONFLICT (id) DO UPDATE SET id = excluded.id;
SELECT * FROM scaled ORDER BY id;
SELECT * FROM scaled_by;

-- A default of the session.
CREATE TABLE realm (id text PRIMARY KEY);
CREATE TABLE realm_of (id text DEFAULT current_setting('app.realm') REFERENCES realm ON DELETE SET DEFAULT);
SET app.realm = 'home';
INSERT INTO realm VALUES ('home'), ('away');
INSERT INTO realm_of VALUES ('away');
DELETE FROM realm WHERE id = 'away';
SELECT * FROM realm_of;
DROP TABLE shift, shift_many, shift_one, shift_below, diamond, diamond_orders, diamond_lines, linked, scaled, scaled_by, realm, realm_of;
