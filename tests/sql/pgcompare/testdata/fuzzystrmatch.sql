-- The extension fuzzystrmatch.
CREATE EXTENSION fuzzystrmatch;
SELECT levenshtein('kitten', 'sitting'), public.levenshtein('Müller', 'Mueller', 2, 3, 4), levenshtein('', repeat('a', 300)), levenshtein(NULL, 'a');
SELECT levenshtein(repeat('é', 255), 'a'), levenshtein_less_equal('kitten', 'sitting', 1), levenshtein_less_equal('kitten', 'sitting', -1), levenshtein_less_equal('', 'abc', 1);
SELECT levenshtein(repeat('a', 256), 'a');
SELECT metaphone(repeat('a', 256), 4);
SELECT metaphone('a', 256);
SELECT metaphone('a', 0);
SELECT w, soundex(w), text_soundex(w), difference(w, 'Smyth'), difference(w, ''), metaphone(w, 3), dmetaphone(w), dmetaphone_alt(w) FROM unnest(ARRAY['', '12', 'a1b', 'Schmidt', ' Knight', 'Façade', 'Ñu', 'сыр', 'San Jose', 'Thumb', NULL]) w;
-- Words that consist of the fragments that the rules mention.
CREATE TABLE fz_word AS SELECT g, string_agg(p[1 + ('x' || left(md5(g || '.' || n), 7))::bit(28)::int % cardinality(p)], '' ORDER BY n) AS w FROM generate_series(1, 3000) g, generate_series(0, g % 5) n, string_to_array('a,b,c,d,e,f,g,h,i,j,k,l,m,n,o,p,q,r,s,t,u,v,w,x,y,z,A,E,I,O,U,C,G,H,S,T, ,-,ch,cc,gh,gn,gg,sch,th,ll,zz,cz,ia,io,er,es,ed,em,ey,ie,au,ough,van ,von,san,mc,ma,jose,umb,witz,wicz,ewski,sugar,caesar,bach,or,arch,it,id,aris,ym,danger,heim,olz,om,alle,illo,ucce,oo,uy', ',') p GROUP BY g;
SELECT w, soundex(w), metaphone(w, 8), dmetaphone(w), dmetaphone_alt(w) FROM fz_word ORDER BY g;
SELECT sum(levenshtein(a.w, b.w, 2, 3, 4)), sum(least(levenshtein_less_equal(a.w, b.w, 1, 2, 2, 5), 6)), sum(difference(a.w, b.w)) FROM fz_word a JOIN fz_word b ON b.g = a.g + 1;
DELETE FROM fz_word WHERE g > 100;
CREATE INDEX fz_sound ON fz_word (soundex(w));
SELECT count(*) FROM fz_word WHERE soundex(w) = soundex('a');
DROP TABLE fz_word;
DROP EXTENSION fuzzystrmatch;
