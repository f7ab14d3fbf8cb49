-- A collation of ICU converts case by the rules of its language.
CREATE TABLE cr (id int PRIMARY KEY, s text);
INSERT INTO cr VALUES (1, 'ISPARTA istanbul İzmir ılık'), (2, 'Straße ﬁn ǆungla'), (3, 'ΟΔΟΣ οδός ΣΑΣ. Μάιος'), (4, 'ijssel IJ Ì Į́'),
  (5, 'o''neil 1st a1b foo_bar _x a.b x-ray 3.5kg e.g. it''S a:b 中a'), (6, ''), (7, NULL);
SELECT lower(s), upper(s), initcap(s) FROM (SELECT id, s COLLATE "en-US-x-icu" FROM cr) c ORDER BY id;
SELECT lower(s), upper(s), initcap(s) FROM (SELECT id, s COLLATE "tr-x-icu" FROM cr) c ORDER BY id;
SELECT lower(s), upper(s), initcap(s) FROM (SELECT id, s COLLATE "el-x-icu" FROM cr) c ORDER BY id;
SELECT lower(s), upper(s), initcap(s) FROM (SELECT id, s COLLATE "lt-x-icu" FROM cr) c ORDER BY id;
SELECT lower(s), upper(s), initcap(s) FROM (SELECT id, s COLLATE "nl-x-icu" FROM cr) c ORDER BY id;
SELECT md5(lower(s)), md5(upper(s)), md5(initcap(s)) FROM (SELECT repeat('ΑΣΑΣ ßx', 30000) COLLATE "de-x-icu") c (s);
SELECT 'ISPARTA' ILIKE 'ısp%' COLLATE "tr-x-icu", 'ISPARTA' NOT ILIKE 'isp%' COLLATE "tr-x-icu", 'ΟΔΟΣ' ILIKE 'οδος' COLLATE "el-x-icu";
SELECT 'I' COLLATE "tr-x-icu" ILIKE ANY ('{x,ı}'), 'É' COLLATE "C" ILIKE ANY ('{x,é}'), 'É' COLLATE "C" ~* ANY ('{x,é}');

CREATE COLLATION cr_turkish (provider = icu, locale = 'tr-TR');
CREATE TABLE cr_city (name text COLLATE cr_turkish, street text COLLATE "de-x-icu", loud text GENERATED ALWAYS AS (upper(street)) STORED);
CREATE UNIQUE INDEX ON cr_city (lower(name));
CREATE INDEX ON cr_city (upper(street));
INSERT INTO cr_city VALUES ('ISPARTA', 'Straße'), ('isparta', 'Weg');
INSERT INTO cr_city VALUES ('ısparta');
INSERT INTO cr_city VALUES ('İSPARTA') ON CONFLICT (lower(name)) DO NOTHING;
SELECT * FROM cr_city WHERE lower(name) = 'ısparta';
SELECT * FROM cr_city WHERE upper(street) = 'STRASSE';
SELECT pg_get_indexdef(indexrelid) FROM pg_index WHERE indrelid = 'cr_city'::regclass ORDER BY 1;
CREATE VIEW cr_view AS SELECT upper(street) AS street, lower('I' COLLATE "tr-x-icu") AS i FROM cr_city;
SELECT * FROM cr_view ORDER BY 1;

-- LC_CTYPE is independent of the order.
CREATE COLLATION cr_ascii (lc_collate = 'C.UTF-8', lc_ctype = 'C');
CREATE COLLATION cr_unicode (lc_collate = 'C', lc_ctype = 'C.UTF-8');
SELECT upper('é' COLLATE cr_ascii), upper('é' COLLATE cr_unicode);
SELECT collname, collcollate, collctype FROM pg_collation WHERE collname IN ('cr_ascii', 'cr_unicode') ORDER BY 1;
DROP TABLE cr, cr_city CASCADE;
DROP COLLATION cr_turkish, cr_ascii, cr_unicode;
