-- A table is not changed under a cursor of the same session.
create table in_use (id int primary key, a int);
insert into in_use values (1, 1), (2, 2);
begin;
declare c cursor with hold for select * from in_use order by id;
savepoint s;
alter table in_use alter id type bigint using id + 1;
rollback to s;
create index on in_use (id, a);
rollback to s;
truncate in_use;
rollback to s;
drop table in_use;
rollback to s;
alter table in_use rename a to b;
create policy p on in_use using (true);
create table in_use_child (id int references in_use);
fetch c;
commit;
drop table in_use_child, in_use;
fetch c;
close c;

-- What is deferred is checked before ON COMMIT acts.
create temp table emptied (a int unique deferrable initially deferred) on commit delete rows;
begin;
insert into emptied values (1), (1);
commit;
begin;
create temp table gone (a int primary key, b int references gone initially deferred) on commit drop;
insert into gone values (1, 2);
commit;
drop table emptied;

-- The sequence of a default has to be there, unless the statement makes it, or its name is a text.
create table drawing (a int default nextval('missing'));
create table drawing (a int default nextval('drawing_id_seq'), id serial, b int default nextval('missing'::text));
alter table drawing alter a set default nextval('missing');
alter table drawing add c text default 'n' || currval('missing');
create domain drawn int default nextval('missing');
insert into drawing (b) values (0) returning a + id;
drop table drawing;

-- Rows that are written anew need not meet a condition that is NOT VALID.
create table unchecked (id int primary key, a int, b int);
insert into unchecked values (1, -1, 1);
alter table unchecked add constraint positive check (a > 0) not valid;
alter table unchecked alter b type text;
alter table unchecked add n serial;
alter table unchecked alter id type text, alter a type numeric, add check (a > 5) not valid;
select * from unchecked;
select conname, convalidated from pg_constraint where conrelid = 'unchecked'::regclass order by 1;
insert into unchecked values (2, 3);
alter table unchecked alter b type int using b::int, validate constraint positive;
begin;
alter table unchecked alter b type int using b::int;
update unchecked set b = 2;
rollback;
alter table unchecked drop constraint unchecked_pkey;
insert into unchecked values (2, 3);
drop table unchecked;

-- A column goes with a view that a policy of its table reads.
create table secured (id int, a int);
create view secured_a as select a from secured;
create policy p on secured using (id in (select a from secured_a));
alter table secured drop a cascade;
drop table secured;

-- A default cannot name what its own statement drops.
create table parting (id serial, n int generated always as identity, a int, b bigint);
create view parting_a as select a from parting;
set client_min_messages = warning; -- PostgreSQL tells what the drop cascades to before it fails; ssmr drops nothing
alter table parting alter b set default 'parting_a'::regclass::oid, drop a cascade;
reset client_min_messages;
alter table parting alter b set default nextval('parting_id_seq'), drop id;
alter table parting add c int default 1 + nextval('parting_id_seq'), drop id;
alter table parting alter b set default nextval('parting_n_seq'), alter n drop identity;
alter table parting alter b set default nextval('parting_id_seq'), drop n;
drop table parting cascade;

-- A table can be copied whose default has named a view that went with a column.
create table viewed (id int, a int);
create view viewed_a as select a from viewed;
create table naming (class regclass default 'viewed_a');
alter table viewed drop a cascade;
create table naming_too (like naming including defaults);
drop table viewed, naming, naming_too;
