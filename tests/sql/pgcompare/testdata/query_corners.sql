-- DISTINCT and ORDER BY of an argument that the aggregate takes as another type.
create table corner (id int primary key, v varchar(9), c char(3), n int);
insert into corner values (1, 'b', 'x', 1), (2, 'a', 'x', 1), (3, 'b', 'w', null), (4, null, null, 2);
select string_agg(distinct v, ',' order by v), string_agg(distinct c, ',' order by c desc), regr_count(distinct n, n order by n) from corner;
select string_agg(distinct v::text, ',' order by v) from corner;
select string_agg(distinct v, ',' order by id) from corner;
-- The query that has the recursive reference has no aggregates.
with recursive t(n) as (select 1 union all select max(n) + 1 from t having max(n) < 3) select * from t;
with recursive t(n) as (select 1 union all select max(id) + 1 from (t join corner c on id = t.n) j(k) group by k) select * from t;
with recursive t(n) as (select 1 union all select m + 1 from (select max(n) m from t) x where m < 3) select * from t;
with recursive t(n) as (select 1 union all select max(n) + 1 from (select * from t where n < 3) x group by n) select max(n) from t;
with recursive t(n) as (select 1 union all select n + (select min(id) from corner) from t where n < 3 group by n) select * from t;
-- What is volatile is computed once, also with NOT MATERIALIZED.
create sequence corners;
with x as not materialized (select nextval('corners') r) select a.r, b.r from x a, x b;
with x as not materialized (select * from (select nextval('corners') r) y) select a.r, b.r from x a, x b;
with x as not materialized (select nextval('corners') r union all select 0 where false) select a.r, b.r from x a, x b;
with recursive x(n) as not materialized (select 1 union all select n + 1 from x where n < 2) select * from x a, x b order by 1, 2;
drop sequence corners;
-- GROUPING of an outer query.
select n, (select grouping(n)), (select count(*) from corner i where i.id > grouping(o.n)) from corner o group by rollup (n) order by 1, 2;
select n, (select (select grouping(n, v))) from corner group by cube (n, v) having exists (select where grouping(v) = 1) order by 1, 2;
select (select grouping(id)) from corner group by n;
select 1 from corner where exists (select grouping(n)) group by n;
select sum(grouping(n)) from corner group by n;
select sum((select grouping(n))) from corner group by n;
-- Rows within rows are NULL as values, not by their fields.
select row(1, row(null)) is not null, row(row(null)) is null, row(null, null::record) is null;
select id, row(c.*) is null, row(c.*) is not null, row(c) is not null, row(c.*, 1) is not null from corner c order by id;
-- A row keeps its fields beside NULL.
select (case when id = 1 then c end).v, (coalesce(null, c)).id from corner c order by id;
select (r).v from (select c r from corner c union all select null) x order by 1;
-- Several columns are set by a star, and by a query as single ones are.
update corner set (v, n) = row(d.*) from (select 'five'::text, 5) d where id = 1 returning corner.*;
update corner set (c, v, n) = row('y', (d.r).*) from (select row('six'::text, 6) r) d where id = 1 returning corner.*;
update corner set (v, n) = row(d.*) from (select 'five'::text) d;
create table computed (id int generated always as identity, a int, twice int generated always as (a * 2) stored);
insert into computed (a) values (1);
update computed set (a, twice) = (select 2, 5);
update computed set (id, a) = (select 7, 3);
table computed;
-- A view that shows a column twice.
create view twice as select id, v, id as again from corner;
insert into twice values (8, 'x', 9);
insert into twice values (8, 'x');
select * from twice order by id;
drop view twice;
drop table corner, computed;

-- One expression under two names in grouping sets.
CREATE TABLE twice_grouped AS SELECT generate_series(7, 8) AS a;
SELECT a AS x, a AS y, count(*) FROM twice_grouped GROUP BY x, ROLLUP (y) ORDER BY 1, 2;
SELECT g::text FROM (SELECT a + 1 AS x, a + 1 AS y FROM twice_grouped GROUP BY CUBE (2, 1)) g ORDER BY x + 0, y + 0;
SELECT a AS x, a AS y FROM twice_grouped GROUP BY ROLLUP (y) ORDER BY 2;
SELECT a AS x, a AS y, grouping(a) FROM twice_grouped GROUP BY GROUPING SETS (a, y) ORDER BY 1, 2;
SELECT count(y) FROM (SELECT a AS x, a AS y FROM twice_grouped GROUP BY x, ROLLUP (y)) g;
SELECT x, y FROM (SELECT a AS x, a AS y FROM twice_grouped) s GROUP BY x, ROLLUP (y) ORDER BY 1, 2;
DROP TABLE twice_grouped;
