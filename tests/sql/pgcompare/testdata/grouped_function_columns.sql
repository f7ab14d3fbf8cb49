-- A subquery may read a column of a function in FROM if GROUP BY lists that column.
CREATE TABLE visit (id int PRIMARY KEY, site int, seconds int);
INSERT INTO visit VALUES (1, 1, 10), (2, 1, 20), (3, 2, 30), (4, NULL, 40);
CREATE FUNCTION longer(int) RETURNS SETOF visit LANGUAGE plpgsql AS $$ BEGIN RETURN QUERY SELECT * FROM visit WHERE seconds > $1; END $$;
SELECT v.site, (SELECT v.site) FROM longer(0) v GROUP BY v.site ORDER BY 1;
SELECT v.site, sum(v.seconds) FROM longer(10) v GROUP BY v.site HAVING sum(v.seconds) < (SELECT sum(seconds) FROM visit WHERE site = v.site);
SELECT v.site, (SELECT (SELECT count(*) FROM visit WHERE site = v.site AND id >= v.site)) FROM longer(0) v GROUP BY ROLLUP (v.site) ORDER BY 1, 2;
SELECT v.site, (SELECT sum(v.seconds) + v.site) FROM longer(0) v GROUP BY v.site ORDER BY 1;
SELECT v.site, (SELECT v.seconds) FROM longer(0) v GROUP BY v.site;
SELECT v.site, (SELECT v::text) FROM longer(0) v GROUP BY v.site;
SELECT e.key, (SELECT count(*) FROM visit WHERE site = e.key::int) FROM jsonb_each('{"1": 5, "2": 6}') e GROUP BY e.key ORDER BY 1;
-- Each column has its own value in the subquery, also in a lateral one.
SELECT v.id, (SELECT v.site + v.seconds + v.site), (SELECT v::text || v.id) FROM longer(0) v ORDER BY 1;
SELECT v.id, w.id FROM longer(0) v, LATERAL (SELECT id FROM visit WHERE site = v.site AND seconds <> v.seconds) w ORDER BY 1;
SELECT v.id, w.id FROM longer(0) v LEFT JOIN LATERAL (SELECT id FROM visit WHERE site = v.site ORDER BY id LIMIT 1) w ON true ORDER BY 1;
SELECT v.id FROM longer(0) v WHERE EXISTS (SELECT FROM visit WHERE site = v.site AND id <> v.id) ORDER BY 1;
SELECT v.id FROM longer(0) v WHERE v.id NOT IN (SELECT max(id) FROM visit WHERE site = v.site) ORDER BY 1;
