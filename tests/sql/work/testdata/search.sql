CREATE EXTENSION hstore;
CREATE EXTENSION ltree;
CREATE EXTENSION btree_gist;
CREATE TABLE product (id int PRIMARY KEY, attrs hstore NOT NULL);
CREATE TABLE node (id int PRIMARY KEY, path ltree NOT NULL);
CREATE TABLE booking (id int PRIMARY KEY, room int NOT NULL, during tstzrange NOT NULL);
CREATE TABLE block (id int PRIMARY KEY, addresses int8range NOT NULL, free int4multirange NOT NULL);

INSERT INTO product SELECT g, hstore(ARRAY['sku', 's' || g, 'color', 'c' || g % 10, 'rare' || g % 1000, 'yes']) FROM generate_series(1, 20000) g;
INSERT INTO node SELECT g, text2ltree('top.a' || g % 100 || '.b' || g / 100 % 10 || '.n' || g) FROM generate_series(1, 20000) g;
INSERT INTO booking SELECT g, g % 200, tstzrange(start, start + '2 hours')
  FROM (SELECT g, timestamptz '2020-01-01 00:00+00' + g * interval '1 hour' AS start FROM generate_series(1, 20000) g) s;
INSERT INTO block SELECT g, int8range(g * 100, g * 100 + 50), int4multirange(int4range(g * 100, g * 100 + 5), int4range(g * 100 + 20, g * 100 + 30))
  FROM generate_series(1, 20000) g;

CREATE INDEX ON product USING gin (attrs);
CREATE INDEX ON product ((attrs -> 'sku'));
CREATE INDEX ON node USING gist (path);
CREATE INDEX ON node (path);
CREATE INDEX ON booking USING gist (during);
CREATE INDEX ON block USING gist (free);
ALTER TABLE booking ADD EXCLUDE USING gist (room WITH =, during WITH &&);
ALTER TABLE block ADD EXCLUDE USING gist (addresses WITH &&);
VACUUM ANALYZE;
