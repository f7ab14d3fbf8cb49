-- A condition fixes the key of a global index and the primary key, and its other branches match nothing.
create table part (id int primary key, maker int, n int);
create index on part (maker) /*ssmr with (scope = 'global') ssmr*/;
insert into part select g, g % 9, 0 from generate_series(1, 30) g;
prepare one_or_list(int[]) as select id from part where maker = 1 and id = 10 or maker = any($1) order by id;
execute one_or_list('{}');
execute one_or_list('{2}');
prepare one_or_maker(int) as update part set n = n + 1 where maker = 1 and id in (10, 19) or maker = $1;
execute one_or_maker(null);
begin isolation level serializable;
execute one_or_list(null);
execute one_or_maker(null);
commit;
delete from part where maker = 1 and id = 28 or maker = nullif(length(current_schema), length(current_schema)) returning id;
select id, n from part where maker = 1 order by id;
