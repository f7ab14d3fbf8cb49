-- Statements over tables.sql that make each rule of planner/plans/rule fire. {a|b} is one of the alternatives, and #9 is a number
-- from 0 to 9. In each outermost ORDER BY, and before each LIMIT, only rows that look the same may tie.

-- The binder
SELECT id, doubled(kind) FROM item WHERE {doubled(id)|doubled(kind)|kind + doubled(maker)} {=|<|>} #20;
SELECT i.id, s.day FROM item i {CROSS JOIN sales_of(i.id) s|LEFT JOIN sales_of(i.kind) s ON s.amount > #20} WHERE i.id {<|=} #12;
UPDATE draft SET n = n + 1 WHERE {id = #4|n > #4} RETURNING id, n;
SELECT id FROM item WHERE {id|kind|maker} {|NOT} IN ({VALUES (#9), (#9)|VALUES (#9), (NULL::int)|SELECT unnest(ARRAY[#9, #9])});
SELECT id FROM event WHERE {id > #36|id IN (#36, #36)|NOT id < #36|id < #10 OR shop = #9|id BETWEEN #20 AND #40};
UPDATE item SET {kind = kind + 1|maker = #9|code = concat('x', id)|id = id + 100} WHERE {id = #30|kind = #5|maker = #9|code = 'c#30'} RETURNING id, kind;
DELETE FROM {task WHERE project = #9|task WHERE id IN (#30, #30)|note WHERE task = #30|item WHERE price > #17 AND flag} RETURNING id;
INSERT INTO item (id, kind) VALUES (#40, 1), (41, 2) ON CONFLICT (id) DO UPDATE SET kind = item.kind + excluded.kind {|WHERE item.flag} RETURNING id, kind;
INSERT INTO draft VALUES (5 + #8, 1, NULL), (#100, 2, NULL) RETURNING n;
INSERT INTO ticket (n) VALUES (#9){|, (#9)} RETURNING n;
UPDATE task t SET due = {p.status|(SELECT max(size) FROM note n WHERE n.task = t.id)} FROM project p WHERE p.id = t.project AND {p.org = #5|p.code = 'p#9'|t.id = #30};
SELECT * FROM postpone(#9);
DELETE FROM item i WHERE {|NOT} EXISTS (SELECT FROM sale s WHERE s.item = i.id AND s.amount {>|=} #22) RETURNING id;

-- Conditions
SELECT id FROM item WHERE {NOT (kind > #5 AND maker IS NULL)|(flag IS NOT TRUE) = false|kind = #5 OR kind = #5|NOT (kind IN (#5, NULL))|(kind, maker) IN ((#5, #9), (#5, #9))|#5 IN (kind, maker)|NOT kind <> ALL (ARRAY[#5, #5])};
SELECT id FROM item WHERE {(#5 IS NULL OR kind = #5)|kind = coalesce(#5, kind)|kind IS NOT DISTINCT FROM {NULL::int|#5}|CASE WHEN #1 = 1 THEN kind ELSE maker END = #5|NOT (#1 = 1 AND kind > #5)};
SELECT id FROM item WHERE kind IS NOT DISTINCT FROM #5 ORDER BY CASE WHEN #1 = 0 THEN price END, id;
SELECT a.day FROM sale a {|LEFT} JOIN sale b ON a.ctid = b.ctid WHERE b.amount {>|=} #22;
SELECT a.id FROM shop a WHERE ctid {= (SELECT ctid FROM shop WHERE id = #12)|IN (SELECT ctid FROM shop WHERE boss = #4)|= ANY (ARRAY(SELECT ctid FROM shop WHERE boss > #4))};
SELECT i.id, s.day FROM item i {|LEFT} JOIN sale s ON s.item = i.id AND i.kind = #5 OR s.item = i.id AND s.amount > #22;
SELECT i.id, h.id FROM item i {, shop h WHERE|LEFT JOIN shop h ON h.id = i.maker WHERE} i.kind = #5 AND h.town = 'a' OR i.kind = #5 AND h.boss {= #4|IS NULL};
SELECT i.id, s.day FROM item i {|LEFT|RIGHT|FULL} JOIN sale s ON s.item = i.id WHERE {i.id|s.item} {=|<|>=} #26;
SELECT i.id, h.id FROM item i {LEFT|FULL} JOIN shop h ON h.id = i.maker WHERE {h.boss > #4|h.town IS NOT NULL|coalesce(h.boss, 0) < #4|h.boss > #4 OR i.flag};
SELECT {i.id|count(*)} FROM item i {|LEFT|FULL} JOIN shop h ON h.id = i.maker WHERE i.kind = #5 AND {i.kind > 3|i.kind IS NULL|i.kind <> #5};
SELECT i.id, h.id FROM item i {|LEFT} JOIN shop h ON h.id = i.maker {WHERE|AND} {current_user|session_user} {<>|=} 'nobody';
SELECT * FROM (SELECT {item, sum(amount) FROM sale GROUP BY item|DISTINCT ON (item) item, day FROM sale ORDER BY item, day DESC|item, rank() OVER (PARTITION BY item ORDER BY amount) FROM sale|item, count(*) FROM sale GROUP BY ROLLUP (item)|id, kind FROM item EXCEPT SELECT item, day FROM sale}) q (a, b) WHERE {a = #26|a < #26|b = #5|a IS NULL};
SELECT item, count(*) FROM sale GROUP BY {item|ROLLUP (item)|item, shop} HAVING item {>|=} #26 {|AND count(*) > #6|OR item IS NULL};
SELECT h.id, (SELECT {count(*)|max(amount)} FILTER (WHERE s.shop {=|<} h.id) FROM sale s) FROM shop h;
SELECT id, kind, boss FROM item FULL JOIN shop USING (id) WHERE id {=|<|>} #14;

-- Subqueries
WITH w AS {|NOT MATERIALIZED} (SELECT * FROM sale WHERE amount > #22) SELECT h.id, w.day FROM shop h {|LEFT} JOIN w ON w.shop = h.id {|WHERE h.id IN (SELECT day FROM w)};
SELECT id FROM item i WHERE {|NOT} EXISTS (SELECT FROM sale s WHERE s.item = i.id {|AND s.amount > #22|AND s.amount > i.price|AND s.day = #6} {LIMIT 1|});
SELECT id FROM item i WHERE flag OR {|NOT} EXISTS (SELECT FROM sale s WHERE s.{item|amount} = i.id);
SELECT id FROM item WHERE flag OR {id|kind} {|NOT} IN (SELECT amount FROM sale WHERE day = #6);
SELECT id FROM item i WHERE {kind = #5|id = #30|kind = #5 AND price > #17|kind IS NULL} OR {id IN (SELECT amount FROM sale WHERE item = #26)|kind IN (SELECT s.day FROM sale s JOIN shop h ON h.id = s.shop WHERE h.boss = #4)|EXISTS (SELECT FROM sale s WHERE s.item = #26 AND s.{amount|shop} = i.{id|kind})};
SELECT h.id, i.id FROM shop h {|LEFT} JOIN item i ON i.maker = h.id WHERE i.kind = #5 OR i.id IN (SELECT amount FROM sale WHERE day = #6) {|OR i.kind IS NULL};
DELETE FROM item i WHERE kind = #5 OR EXISTS (SELECT FROM sale s WHERE s.amount = i.id AND s.item = #26) RETURNING id;
SELECT id FROM item i WHERE {id|maker|kind} IN (SELECT {boss|id|boss + 1} FROM shop WHERE {town = 'a'|id = #12|id < #12});
SELECT item, day FROM sale s WHERE amount {>|=|<=} (SELECT {avg|max|min|count}(amount) FROM sale t WHERE t.{item = s.item|shop = s.shop|day = s.shop});
SELECT id, (SELECT {count(*)|sum(amount)|coalesce(max(day), -1)} FROM sale s WHERE s.shop = h.id {|AND amount > #22}) FROM shop h;
SELECT id, (SELECT {town|coalesce(town, 'none')|1} FROM shop h WHERE h.id = i.{maker|kind}) FROM item i;
SELECT h.id, x.* FROM shop h {|LEFT} JOIN LATERAL (SELECT count(*), max(amount) FROM sale s WHERE s.shop = h.{id|boss}) x ON true;
SELECT {a|a, b|count(*)} FROM (SELECT {item, max(amount), count(*) FROM sale GROUP BY item|item, day, row_number() OVER (ORDER BY item, day) FROM sale|DISTINCT item, shop, 1 FROM sale}) q (a, b, c);
SELECT i.id FROM item i LEFT JOIN {shop h ON h.id = i.maker|shop h ON h.boss = i.maker|(SELECT shop FROM sale GROUP BY shop) h ON h.shop = i.kind|item h ON h.code = i.code};
SELECT i.id FROM item i LEFT JOIN sale s ON s.item = i.id {|AND s.amount > #22} WHERE s.{item|day|amount} IS NULL;
SELECT o.id, (SELECT {sum(t.due)|count(DISTINCT t.status)} FROM project p JOIN task t ON t.project = p.id WHERE p.org = o.id AND t.due > {o.plan|#9}) FROM org o;
SELECT i.id, (SELECT {amount|day} FROM sale s WHERE s.item = i.{id|maker} {|AND s.amount > i.price} ORDER BY day {DESC|} LIMIT 1 {|OFFSET 1}) FROM item i;
SELECT i.id, x.day FROM item i LEFT JOIN LATERAL (SELECT day FROM sale s {|JOIN shop h ON h.id = s.shop} WHERE s.item = i.{kind|id} ORDER BY day {|DESC} LIMIT #4) x ON true;
SELECT h.id, ARRAY(SELECT (s.item, (SELECT i.code FROM item i WHERE i.id = s.item AND i.price > {s.day|#9} LIMIT 1)) FROM sale s WHERE s.amount = h.id ORDER BY 1)::text FROM shop h;

-- Access paths
SELECT * FROM sale WHERE {item = #26 AND day = #6|item IN (#26, #26) AND day > #6|(item, day) {>|<=} (#26, #6)|item < #26.5|item = #26 OR item > #26|item::float8 <= #26.5};
SELECT id FROM item WHERE {kind = #5 AND price > #17|kind IS NULL|(kind, price) > (#5, #17)|lower(code) = 'c#30'|code LIKE 'c#3%'|kind IN (#5, #5) AND price IS NOT NULL};
SELECT id FROM item WHERE {flag|flag IS TRUE|flag IS NOT FALSE|flag AND kind = #5} AND price {<|=} #17;
SELECT item, day FROM sale WHERE day = length(current_schema) - #5 AND amount {>|=|<} #22 {|ORDER BY amount, item LIMIT #4};
SELECT item, day FROM sale WHERE day {>|<} #6 AND {amount = #22|amount % 3 = 1|10 / (amount + 1) > 1} {|ORDER BY item, day LIMIT #4};
SELECT id FROM item WHERE tags {@>|&&|<@} ARRAY[#5{|, #7}];
SELECT id FROM item WHERE {maker = #9|maker IN (#9, #9)|code = 'c#30'|code = 'c#30' OR id = #30|maker IS NULL};
SELECT id FROM item WHERE maker = #9 AND id {IN (4, #30)|> #30} OR {maker|kind|id} = nullif(length(current_schema), {6|#9});
SELECT id FROM item WHERE kind = #5 OR {lower(code) = 'c#30'|id = #30|tags @> ARRAY[#7]};
SELECT * FROM sale WHERE item = #26 OR amount = #22 {|OR day = #6 AND amount > #22};
SELECT id FROM {task WHERE project = #9|task WHERE project IN (#9, #9)|note WHERE task = #30|task WHERE project = #9 AND id > #30};
SELECT m.id, p.id, t.id FROM member m {|LEFT} JOIN project p ON p.org = m.org AND p.status {>|=} m.role {LEFT|} JOIN task t ON t.project = p.id AND t.due > (SELECT #9) WHERE m.org = #5;
SELECT c.relname, a.attname FROM pg_class c JOIN pg_attribute a ON a.attrelid = c.oid WHERE c.relname {= 'shop'|IN ('org', 'sale')|LIKE 'event\_%'} AND c.relkind = 'r' AND a.attnum > 0;

-- Joins
SELECT i.id, s.day, h.id FROM item i JOIN sale s ON s.shop = i.maker JOIN shop h ON h.id = s.shop WHERE i.id {=|<} #9 AND h.{id = #10|town = 'a'};
SELECT a.id, b.id, c.id FROM shop a, item b, org c WHERE a.id = b.kind AND b.kind = c.id AND c.plan = #2;
SELECT i.id, s.day FROM item i {|LEFT} JOIN sale s ON s.item = i.id {|AND s.amount > i.price};
SELECT h.id, i.code FROM shop h {|LEFT} JOIN item i ON i.{id|kind|maker} = h.{boss|id} {WHERE h.town = 'a'|};
SELECT h.id, s.day FROM shop h {|LEFT} JOIN sale s ON s.{amount = h.id|item = h.id AND s.day = h.boss|day = h.boss AND s.amount > h.id};
SELECT h.id, (SELECT {max(day)|min(day) + max(day)} FROM sale s WHERE s.item = h.{id|boss}) FROM shop h;
SELECT i.id, s.item, s.day FROM item i {|LEFT} JOIN sale s ON s.shop = i.kind ORDER BY i.id {|DESC}, s.item, s.day LIMIT #9;
SELECT h.id, i.id FROM shop h {|LEFT} JOIN item i ON {i.id BETWEEN h.id AND h.id + #3|i.id IN (h.id, h.boss)|i.id = h.id OR i.kind = h.boss|i.tags @> ARRAY[h.id]|i.id = h.id + #3};
SELECT h.id, q.n FROM shop h {LEFT|} JOIN (SELECT {item, count(*) FROM sale GROUP BY item|item, day FROM sale UNION ALL SELECT id, kind FROM item|s.item, i.kind FROM sale s JOIN item i ON i.id = s.amount}) q (k, n) ON q.k = h.id {WHERE h.id < #12|};
WITH w AS MATERIALIZED (SELECT * FROM sale) SELECT h.id, w.day FROM shop h {|LEFT} JOIN w ON {w.item = h.id OR w.shop = h.boss|w.amount IN (h.id, h.boss)};
WITH w AS MATERIALIZED (SELECT * FROM sale) SELECT h.id, (SELECT day FROM w WHERE w.{shop = h.boss|amount IN (h.id, h.boss)} ORDER BY 1 LIMIT 1) FROM shop h;
SELECT t.id FROM task t WHERE {|NOT} EXISTS (SELECT FROM {sale s WHERE s.item = t.due|sale s WHERE s.amount = t.due|event e WHERE e.shop = t.due});
SELECT i.id FROM item i WHERE (SELECT {shop|amount} FROM sale s WHERE s.item = i.id ORDER BY day DESC LIMIT 1) IN (SELECT id FROM shop WHERE town = 'a');
SELECT i.id, h.id FROM item i {|LEFT|RIGHT} JOIN shop h ON h.{boss|id} = (SELECT {shop|day} FROM sale s WHERE s.item = i.id ORDER BY day LIMIT 1) AND h.town = 'b';
SELECT h.id FROM shop h WHERE town = 'a' AND {NOT|} EXISTS (SELECT FROM item i WHERE (SELECT shop FROM sale s WHERE s.item = i.id ORDER BY day DESC LIMIT 1) = h.id);
SELECT s.item, s.day, h.id FROM sale s {|RIGHT} JOIN shop h ON h.id = s.shop WHERE h.{town = 'a'|boss = #4};
SELECT h.id, q.n FROM shop h {LEFT|} JOIN (SELECT shop, {count(*)|max(day)} FROM sale GROUP BY shop) q (k, n) ON q.k = h.boss WHERE h.id < #12;
SELECT s.item, s.day, h.id FROM sale s JOIN shop h ON h.id {<|<>} s.shop WHERE s.shop + s.day > #12 AND h.id = #14;
SELECT {m.id, p.id|count(*), max(p.id)|DISTINCT m.role, p.status} FROM member m {|LEFT} JOIN project p ON p.org = m.org {|AND p.status = m.role|AND p.id = m.id} {|WHERE m.org = #5|WHERE p.status IS NULL};
SELECT p.id, t.id, s.open FROM project p {|LEFT} JOIN task t ON t.project = p.id {|LEFT} JOIN status s ON s.id = t.status {|WHERE p.org = #5|WHERE p.id = #10|WHERE p.code = 'p#10'};
SELECT p.id FROM project p WHERE {|NOT} EXISTS (SELECT FROM task t {|JOIN note n ON n.task = t.id} WHERE t.project = p.id AND t.due > #19) {|AND p.org = #5};
SELECT t.id, p.id FROM task t JOIN project p ON p.id = t.project WHERE {t.due > #19|p.org = #5|t.id = #30} ORDER BY t.id LIMIT #9 FOR {UPDATE|SHARE OF t|UPDATE OF t SKIP LOCKED};

-- Aggregation, order and limits
SELECT {shop, count(*), sum(amount) FROM sale GROUP BY shop|avg(amount), count(DISTINCT shop) FROM sale|day, bool_or(amount > 9) FROM sale WHERE item > #30 GROUP BY CUBE (day)};
SELECT {kind, count(*), max(shop)|kind, count(shop)} FROM event {|WHERE id > #36} GROUP BY kind;
SELECT DISTINCT {shop|day + shop|amount / 4} FROM sale {|ORDER BY 1 DESC LIMIT #9|WHERE item < #26};
SELECT item, day FROM sale {|WHERE item = #26|WHERE amount > #22} ORDER BY {item, day|item DESC, day DESC|item, day DESC|amount {|DESC|NULLS FIRST}, item, day|day DESC, amount, item} LIMIT #20 {|OFFSET #9};
SELECT * FROM {sale ORDER BY amount, item, day|sale WHERE amount > #22 ORDER BY item DESC, day|task ORDER BY due, id|item WHERE flag ORDER BY price NULLS FIRST, id} LIMIT {1|#4} OFFSET {600|2 + #9};
SELECT id FROM member WHERE org = #4 ORDER BY id {|DESC} LIMIT #4 OFFSET #4;
SELECT id FROM {task ORDER BY due {|DESC|NULLS FIRST}, id|task WHERE project = #9 ORDER BY due, id|project ORDER BY id DESC} LIMIT #20;
SELECT id FROM item WHERE kind {= #5|IN (#5, #5)|> #5} ORDER BY price {|DESC|DESC NULLS LAST}, id LIMIT #9;
SELECT {max(item) FROM sale|min(amount), max(amount) FROM sale|max(day) FROM sale WHERE item = #26|min(price) FROM item WHERE kind = #5|max(id) FROM event|max(due) FROM task WHERE project = #9};
SELECT {item, sum(amount) FROM sale GROUP BY item|DISTINCT item, 0 FROM sale|DISTINCT ON (item) item, item FROM sale|amount, count(*) FROM sale GROUP BY amount HAVING count(*) > #4} ORDER BY 1 {|DESC} LIMIT #6;
SELECT id, #9 AS c FROM shop ORDER BY c, id {|DESC} LIMIT #9;
SELECT id, (SELECT {count(*)|max(day)} FROM sale s WHERE s.item {=|<} i.id) FROM item i ORDER BY {price, id|id DESC} LIMIT #6 {|OFFSET #6};
SELECT * FROM (SELECT id, kind FROM item UNION {ALL|} SELECT id, boss FROM shop) q ORDER BY id {|DESC}, kind LIMIT #9 {|OFFSET #4};
SELECT id FROM event {|WHERE kind = #3} ORDER BY id {|DESC} LIMIT #20 {|OFFSET #9};
SELECT s.item, s.day, i.code FROM sale s {|LEFT} JOIN item i ON i.id = s.item {|WHERE i.flag} ORDER BY {s.item, s.day|s.amount {|DESC}, s.item, s.day|i.id, s.item, s.day} LIMIT #9 {|OFFSET #9};
SELECT t.id, p.code FROM task t JOIN project p ON p.id = t.project {|WHERE p.org = #5|WHERE p.status > #3} ORDER BY {t.id|t.due DESC, t.id|p.id, t.id} LIMIT #12;
SELECT amount FROM sale {|WHERE shop > (SELECT #9)} ORDER BY amount {|DESC} FETCH FIRST #9 ROWS WITH TIES;
SELECT i.id FROM item i, item last WHERE last.id = #30 AND {i.id > last.id|(i.kind, i.id) > (last.kind, last.id)} ORDER BY {i.id|i.kind, i.id} LIMIT #6;
SELECT q.id, h.town FROM (SELECT id, maker FROM item UNION ALL SELECT item, shop FROM sale) q LEFT JOIN shop h ON h.id = q.maker WHERE h.town IS DISTINCT FROM 'a' ORDER BY q.id {|DESC}, h.town LIMIT #6;
SELECT * FROM (SELECT id, {row_number()|rank()|dense_rank()} OVER (ORDER BY {id|kind, id|id DESC}) FROM item) q (id, n) WHERE n {<=|<|=} #9;

-- Guesses
SELECT * FROM {item WHERE id = #40|item WHERE code = 'c#40'|task WHERE id = #40} {|FOR UPDATE};
SELECT * FROM project WHERE {code = 'p#12'|id = #12|id IN (#12, #12)};
SELECT t.id, n.id FROM task t {|LEFT} JOIN note n ON n.task = t.id WHERE t.id {= #40|IN (#40, #40)};
SELECT i.code, h.town FROM item i {|LEFT} JOIN shop h ON h.id = i.maker WHERE i.id = #30;
SELECT code, (SELECT town FROM shop WHERE id = #12) FROM item WHERE id = #30;
