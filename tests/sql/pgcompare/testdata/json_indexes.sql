-- Indexes over texts in jsonb change no answer, also where a document is too large to be looked into.
CREATE TABLE docs (id int PRIMARY KEY, j jsonb);
INSERT INTO docs SELECT g, jsonb_build_object('kind', 'k' || g % 100, 'who', jsonb_build_object('mail', 'U' || g || '@x'), 'tags', jsonb_build_array(g % 50, 'b')) FROM generate_series(1, 500) g;
INSERT INTO docs VALUES (501, NULL), (502, '7'), (503, '{"kind": null}'), (504, '{"kind": {"a": 1.50}, "who": {"mail": "Ü@x"}}'), (505, jsonb_build_object('kind', 'k7', 'more', repeat('x', 20000)));
CREATE INDEX docs_kind ON docs ((j->>'kind'));
CREATE INDEX docs_mail ON docs (lower(j->'who'->>'mail'));
CREATE INDEX docs_tag ON docs ((j#>>'{tags,0}'), id);
SELECT id FROM docs WHERE j->>'kind' = 'k7' ORDER BY id;
SELECT id FROM docs WHERE j->>'kind' IS NULL ORDER BY id;
SELECT id FROM docs WHERE j->>'kind' = '{"a": 1.50}';
SELECT id FROM docs WHERE j->>'other' = 'k7';
SELECT id FROM docs WHERE lower(j->'who'->>'mail') IN ('u7@x', 'u8@x') ORDER BY id;
SELECT id FROM docs WHERE j#>>'{tags,0}' = '3' AND id > 300 ORDER BY id;
SELECT j->>'kind', id FROM docs WHERE j->>'kind' >= 'k7' ORDER BY j->>'kind', id LIMIT 8;
UPDATE docs SET j = j - 'more' || '{"kind": "k8"}' WHERE id IN (7, 505);
UPDATE docs SET j = j || jsonb_build_object('more', repeat('y', 20000)) WHERE id = 8;
DELETE FROM docs WHERE j->>'kind' = 'k9';
SELECT j->>'kind', id FROM docs WHERE j->>'kind' IN ('k7', 'k8', 'k9') ORDER BY id;
DROP TABLE docs;
