-- Where a recursive query can refer to itself.
create table y(a int); insert into y values (1),(2),(3);
with recursive x(n) as (select a from y where a = 1 union all select x.n+1 from y left join x on x.n = y.a where n < 10) select * from x;
with recursive x(n) as (select a from y where a = 1 union all select x.n+1 from x left join y on x.n = y.a where n < 5) select * from x;
with recursive x(n) as (select a from y where a = 1 union all select x.n+1 from x right join y on x.n = y.a where n < 5) select * from x;
with recursive x(n) as (select a from y where a = 1 union all select x.n+1 from x full join y on x.n = y.a where n < 5) select * from x;
with recursive foo(i) as (values (1) union all (select i+1 from foo where i < 10 union all select i+1 from foo where i < 5)) select * from foo;
with recursive foo(i) as (values (1) union all select * from (select i+1 from foo where i < 10 union all select i+1 from foo where i < 5) as t) select * from foo;
with recursive foo(i) as (values (1) union all (select i+1 from foo where i < 10 except select i+1 from foo where i < 5)) select * from foo;
with recursive foo(i) as (values (1) union all (select i+1 from foo where i < 10 except select a from y)) select * from foo;
with recursive foo(i) as (values (1) union all (select a from y except select i+1 from foo where i < 10)) select * from foo;
with recursive foo(i) as (values (1) union all (select i+1 from foo where i < 10 intersect select i+1 from foo where i < 5)) select * from foo;
with recursive foo(i) as (values (1) union all (select i+1 from foo where i < 10 intersect select a from y)) select * from foo;
with recursive x(n) as (select 1 union all select a.n+1 from x a, x b where a.n < 4) select * from x;
with recursive x(n) as (select 1 union all select n+1 from x where n < 4 and n not in (select n from x)) select * from x;
with recursive x(n) as (select 1 union all select n+1 from (select * from x) q where n < 4) select * from x;
with recursive x(n) as (select 1 union all select x.n+1 from y join (y y2 join x on x.n = y2.a) on y.a = y2.a) select * from x order by 1;
with recursive x(n) as (select 1 union all select x.n+1 from y left join (y y2 join x on x.n = y2.a) on y.a = y2.a) select * from x order by 1;
with recursive x(n) as (select 1 union all (with z as (select * from x) select n+1 from z where n < 3)) select * from x;
with recursive x(n) as (select 1 union all (with z as (select * from x) select z.n+1 from z, z z2 where z.n < 3)) select * from x;
drop table y;
-- With RECURSIVE a query can name those behind it.
WITH RECURSIVE a AS (SELECT x + 1 AS x FROM b), b AS (SELECT 1 AS x) SELECT * FROM a, b;
WITH RECURSIVE a (n) AS (SELECT 1 UNION ALL SELECT n + (SELECT max(m) FROM b) FROM a WHERE n < 9), b (m) AS (SELECT 1 UNION ALL SELECT m + 1 FROM b WHERE m < 3) SELECT * FROM a;
WITH RECURSIVE a (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM a LEFT JOIN b ON n = m WHERE m IS NOT NULL), b (m) AS (SELECT 1 UNION ALL SELECT m + 1 FROM b WHERE m < 3) SELECT * FROM a;
SELECT g, (WITH RECURSIVE a AS (SELECT (SELECT x FROM b) + 1 AS x), b AS (SELECT g AS x) SELECT (SELECT x FROM a)) FROM generate_series(1, 3) g;
WITH RECURSIVE a AS (SELECT * FROM b), b AS (SELECT * FROM a) SELECT * FROM a;
WITH RECURSIVE a (n) AS (SELECT 1 UNION SELECT n FROM a, b), b AS (SELECT n AS m FROM a) SELECT * FROM a;
