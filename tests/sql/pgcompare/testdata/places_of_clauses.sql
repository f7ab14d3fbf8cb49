-- Where clauses stand in a statement, and what follows from it.
create table places (id int primary key, tags text[], grid int[]);
insert into places values (1, '{a,b}', '{{1,2,3},{4,5,6}}'), (2, '{b,c}', '{{7,8,9}}');
-- Slices without a lower or an upper bound, of columns.
select id, tags[:1], tags[2:], tags[:], grid[:1][2:], grid[2:][:2] from places order by id;
update places set tags = tags[2:] where id = 2 returning tags;
-- INTO belongs to a SELECT that is the statement.
insert into places select 3 into elsewhere;
update places set id = (select 4 into elsewhere);
-- Rows of a function that a query groups by.
select unnest(tags) as tag, count(*) from places group by tag order by tag;
select unnest(tags) as tag, id, sum(id) from places group by 1, 2 order by 1, 2;
-- What returns one value for each row cannot return several.
select id, case when id > 0 then generate_series(1, 3) else 0 end from places;
select id, coalesce(generate_series(1, 3), 0) from places;
select min(generate_series(1, 3)) over () from places;
-- An aggregate is of the query whose rows it reads, also in FILTER and ORDER BY.
select (select count(*) filter (where o > 2) from (values (1)) i(x)) from (values (2), (3), (4)) v(o);
select (select count(*) filter (where o > x) from (values (1), (3)) i(x)) from (values (2), (4)) v(o) order by o;
select (select string_agg('x', ',' order by o) from (values (1), (3)) i(x)) from (values (2), (4)) v(o);
-- Frames whose ends are infinitely far away.
select x, first_value(x) over w, last_value(x) over w from (values (1.5::float8), ('nan'), ('inf'), ('-inf')) v(x)
  window w as (order by x range between 'inf' preceding and 'inf' following) order by x;
select x, first_value(x) over w, last_value(x) over w from (values (1.5::numeric), ('nan'), ('inf'), ('-inf')) v(x)
  window w as (order by x range between 'inf' following and 'inf' following) order by x;
select x, first_value(x) over w from (values (1.5::numeric)) v(x) window w as (order by x range between 1 preceding and 'nan' following);
-- A recursive query refers to itself in FROM, not in an expression.
with recursive r(n) as (select 1 union all select n + 1 from r where n in (select * from r)) select * from r;
with recursive r(n) as (select 1 union all select n + 1 from (select * from r) x where n < 3) select * from r order by 1;
-- Two changes of columns in one statement: the second one reads what the first one makes.
create table retyped (id int primary key, d int);
insert into retyped values (1, 101);
alter table retyped alter column d type float8, add column y float8 generated always as (d * 4) stored;
alter table retyped alter column d type text using 'n' || d, add column z int generated always as (length(d)) stored;
select id, d, y from retyped;
drop table places, retyped;
-- The alias of USING is one of a relation like others.
select x.i from (values (1)) a(i) join (values (1)) b(i) using (i) as x;
select * from (values (1)) a(i) join (values (1)) b(i) using (i) as a;
-- Who may read what has passwords.
create role reads_little;
select has_table_privilege('reads_little', 'pg_authid', 'select'), has_table_privilege('reads_little', 'pg_shadow', 'select'), has_table_privilege('reads_little', 'pg_class', 'select');
drop role reads_little;
