-- A join key that is a correlated subquery is computed below the join. It is no column of the scanned table, which is large
-- enough here for a Bloom filter.
CREATE TABLE sk_parcel (id int PRIMARY KEY, route int);
CREATE TABLE sk_scan (id int PRIMARY KEY, parcel int, depot int);
CREATE INDEX ON sk_scan (parcel);
CREATE TABLE sk_depot (id int PRIMARY KEY, abroad boolean);
INSERT INTO sk_parcel SELECT g, g % 5 FROM generate_series(1, 2500) g;
INSERT INTO sk_scan SELECT g, 1 + g % 2500, 50 + g % 25 FROM generate_series(1, 5000) g;
INSERT INTO sk_depot SELECT g, g = 57 FROM generate_series(50, 74) g;
ANALYZE sk_parcel, sk_scan, sk_depot;
SELECT count(*) FROM sk_parcel p WHERE (SELECT depot FROM sk_scan s WHERE s.parcel = p.id ORDER BY s.id DESC LIMIT 1) IN (SELECT id FROM sk_depot WHERE abroad);
SELECT count(*) FROM sk_parcel p JOIN sk_depot d ON d.id = (SELECT depot FROM sk_scan s WHERE s.parcel = p.id ORDER BY s.id DESC LIMIT 1) WHERE d.abroad;
SELECT count(p.id) FROM sk_depot d LEFT JOIN sk_parcel p ON d.id = (SELECT depot FROM sk_scan s WHERE s.parcel = p.id ORDER BY s.id DESC LIMIT 1) WHERE d.abroad;
DELETE FROM sk_depot d WHERE abroad AND NOT EXISTS (SELECT FROM sk_parcel p WHERE (SELECT depot FROM sk_scan s WHERE s.parcel = p.id ORDER BY s.id DESC LIMIT 1) = d.id);
